package miniofolder

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
)

// candidate is a version on which some drives agree.
type candidate struct {
	stored
	votes int
	// firmVotes leaves out the drives that were healing.
	firmVotes int
	err       error
}

// ballot has what the drives of one set say about one name.
type ballot struct {
	drives     set
	candidates []*candidate
	files      []string
	// answers counts the complete drives that have a readable xl.meta, or none.
	answers int
	// failures counts the drives whose xl.meta cannot be read. failure is the reason of one.
	failures int
	failure  error
	// hasGone is set if a drive has disappeared.
	hasGone bool
}

func (p *metaParser) read(folder string) ([]record, error) {
	f, size, err := openFile(filepath.Join(folder, metaFile))
	if isAbsent(err) && isFile(filepath.Join(folder, "xl.json")) {
		return nil, errLegacy
	} else if err != nil {
		return nil, cmp.Or(checkLink(folder), err)
	}
	defer f.Close()
	return p.parse(f, size)
}

// collectVotes asks the drives of a set. If isBrief is set, it stops once most of them agree, which decides the vote. The ballot
// then lacks the files and the inline shards of the others.
func collectVotes(drives set, path string, isBrief bool) *ballot {
	b := &ballot{drives: drives}
	bySignature := map[string]*candidate{}
	// A drive that has only missed a change of tags still has a good shard.
	inlines := map[string][]span{}
	var parser metaParser
	var contents, signatures []string
	for position, d := range drives {
		if d.folder == "" {
			continue
		}
		if isBrief && b.isUnanimous() {
			break
		}
		forms := parser.forms
		records, err := parser.read(filepath.Join(d.folder, path))
		if parser.forms != forms {
			contents, signatures = signRecords(records)
		}
		if err != nil && d.isGone() {
			b.hasGone = true
			continue
		}
		if !isAbsent(err) {
			b.files = append(b.files, filepath.Join(d.folder, path, metaFile))
		}
		if err != nil && !isAbsent(err) {
			b.failures++
			b.failure = asFailure(err)
			continue
		}
		if d.isComplete() {
			b.answers++
		}
		for i, r := range records {
			content, signature := contents[i], signatures[i]
			if inlines[content] == nil {
				inlines[content] = make([]span, len(drives))
			}
			inlines[content][position] = r.inline
			c := bySignature[signature]
			if c == nil {
				c = &candidate{stored: stored{record: r, drives: drives, path: path, inlines: inlines[content]}}
				bySignature[signature] = c
				b.candidates = append(b.candidates, c)
			}
			c.votes++
			if d.isComplete() {
				c.firmVotes++
			}
		}
	}
	return b
}

// signRecords returns texts that are equal for equal content, and for equal versions.
func signRecords(records []record) (contents, signatures []string) {
	for _, r := range records {
		content := fmt.Sprintln(r.id, r.modified, r.dataFolder, r.coding, r.parts)
		contents, signatures = append(contents, content), append(signatures, fmt.Sprintf("%s%q", content, r.user))
	}
	return contents, signatures
}

// isUnanimous reports whether a majority of the set has answered, and all alike.
func (b *ballot) isUnanimous() bool {
	isDisputed := func(c *candidate) bool { return c.firmVotes != b.answers }
	return b.drives.isMajority(b.answers) && b.failures == 0 && !slices.ContainsFunc(b.candidates, isDisputed)
}

// decide returns the versions that exist. One that too few drives have, but that is not outvoted, may be lost data, so it
// is returned with an error.
func (b *ballot) decide() (winners []*candidate, err error) {
	if b.hasGone && !b.drives.isEnough(b.answers+b.failures) {
		return nil, errGone
	}
	if b.failures > 0 && (!b.drives.isEnough(b.answers) || b.candidates == nil && !b.drives.outvotes(b.failures, b.answers)) {
		return nil, b.failure
	}
	seen := map[string]bool{}
	for _, c := range b.candidates {
		switch {
		case b.drives.outvotes(c.votes, b.answers-c.firmVotes):
			continue
		case seen[c.id] || c.marker && !b.drives.isEnough(c.votes):
			return nil, fail(ErrDamaged, "the drives disagree about version %s, and there is no majority; name all drives, or %s", c.id, importOnline)
		case c.marker:
		case len(c.coding.shards) != len(b.drives):
			c.err = damaged("it was written to %d drives, but its erasure set has %d", len(c.coding.shards), len(b.drives))
		case !b.drives.isEnough(c.votes):
			c.err = damaged("only %d of %d drives have this version", c.votes, len(b.drives))
		}
		seen[c.id] = true
		winners = append(winners, c)
	}
	return winners, nil
}
