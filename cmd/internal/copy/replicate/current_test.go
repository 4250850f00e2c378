package replicate

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
)

func testUndoneUploads(s *sites) {
	cfg := Config{Trash: DefaultTrash}
	for _, dir := range []string{"followed/", "listed/"} {
		s.put(s.source, dir+"page", "good")
		bad, withdrawn := s.put(s.source, dir+"page", "bad"), s.put(s.source, dir+"withdrawn", "bad")
		below := s.put(s.source, dir+"own", "theirs")
		s.replicate(cfg)
		s.put(s.target, dir+"own", "local")
		for _, o := range []client.Object{bad, withdrawn, below} {
			s.deleteByID(s.source, o.Name, o.VersionID)
		}
		if dir == "listed/" {
			s.expireFeed()
		}
		if r := s.replicate(Config{DryRun: true}); r.Deletes != 1 {
			s.Errorf("%s: a dry run plans %+v", dir, r)
		}
		s.expect(s.target, dir+"page", "bad")
		for _, compares := range []bool{false, true} {
			s.replicate(Config{Compare: compares})
			s.expect(s.target, dir+"page", "good")
			s.expect(s.target, dir+"withdrawn", "")
			s.expect(s.target, dir+"own", "local")
		}
		s.requireKept(bad)
		s.requireKept(withdrawn)
	}
}

func testKilledComparison(s *sites) {
	for _, name := range []string{"finished", "withdrawn"} {
		s.put(s.source, name, "outdated")
	}
	s.put(s.source, "finished", "current")
	withdrawn := s.put(s.source, "withdrawn", "current")
	b := s.planned()
	batch, err := b.planComparison(s.Context())
	s.must(err)
	older := slices.DeleteFunc(batch.steps, func(st step) bool { return st.endsName })
	s.must(b.runSteps(s.Context(), older))
	s.check(s.target.Stat(s.Context(), s.bucket, withdrawn.Name, client.WithVersionID(older[1].ID)))
	s.expect(s.target, "finished", "")
	s.expect(s.target, "withdrawn", "")
	s.deleteByID(s.source, withdrawn.Name, withdrawn.VersionID)
	s.replicate(Config{})
	s.requireEqual()
}

func testImportAtSource(s *sites) {
	s.replicate(Config{})
	s.put(s.source, "a", "outdated", client.Importing(client.Import{VersionID: "1", Modified: time.UnixMilli(1000), Noncurrent: true}))
	for _, compares := range []bool{false, true} {
		s.replicate(Config{Compare: compares})
		s.expect(s.target, "a", "")
		s.requireEqual()
	}
	s.put(s.source, "a", "current", client.Importing(client.Import{VersionID: "2", Modified: time.UnixMilli(2000)}))
	s.replicate(Config{})
	s.requireEqual()
}

// testPassDuringImport: the import continues between the start of the pass and its listing.
func testPassDuringImport(s *sites) {
	importVersion := func(name string, number int64, isNoncurrent bool) client.Object {
		id := fmt.Sprint(number)
		return s.put(s.source, name, id, client.Importing(client.Import{VersionID: id, Modified: time.UnixMilli(1000 * number), Noncurrent: isNoncurrent}))
	}
	imported := []string{"finished", "unfinished", "withdrawn"}
	for _, name := range imported {
		importVersion(name, 1, true)
	}
	s.put(s.source, "overwritten", "1")
	b := s.planned()
	importVersion("finished", 2, false)
	importVersion("unfinished", 2, true)
	withdrawn := importVersion("withdrawn", 2, false)
	s.put(s.source, "overwritten", "2")
	for b.head.GetComparing() {
		s.check(b.takeTurn(s.Context()))
	}
	for _, name := range imported {
		s.expect(s.target, name, "")
	}
	s.expect(s.target, "overwritten", "") // The listing does not show that "1" was current when the pass began.

	s.deleteByID(s.source, withdrawn.Name, withdrawn.VersionID)
	s.replicate(Config{})
	for name, want := range map[string]string{"finished": "2", "unfinished": "", "withdrawn": "1", "overwritten": "2"} {
		s.expect(s.target, name, want)
	}
	s.requireEqual()
}

// testPurgedDuringPass: the version that was current when the pass began is replaced and purged before the listing.
func testPurgedDuringPass(s *sites) {
	s.put(s.source, "a", "outdated")
	purged := s.put(s.source, "a", "current at first")
	b := s.planned()
	s.put(s.source, "a", "newest")
	s.deleteByID(s.source, "a", purged.VersionID)
	for b.head.GetComparing() {
		s.check(b.takeTurn(s.Context()))
	}
	if o, err := s.target.Stat(s.Context(), s.bucket, "a"); !errors.Is(err, client.ErrIncomplete) {
		s.Fatalf("before the feed is read, the target has %+v, %v", o, err)
	}
	s.replicate(Config{})
	s.expect(s.target, "a", "newest")
}

func testUndoneWithoutTrash(s *sites) {
	s.put(s.source, "page", "good")
	bad := s.put(s.source, "page", "bad")
	s.replicate(Config{})
	s.deleteByID(s.source, "page", bad.VersionID)
	if r := s.try(Config{}); r.Failures != 1 || !strings.Contains(s.status(s.target).LeftOut[0].Why, "no trash") {
		s.Fatalf("%+v", r)
	}
	s.expect(s.target, "page", "")
	s.check(s.target.SetBucket(s.Context(), s.bucket, client.BucketChange{TrashKeep: new(time.Hour)}))
	s.replicate(Config{Compare: true})
	s.requireEqual()
	s.requireKept(bad)
}

func testLostCurrent(s *sites) {
	outdated, lost := s.put(s.source, "a", "outdated"), s.random(8<<10)
	s.replicate(Config{Trash: DefaultTrash})
	s.put(s.source, "a", lost)
	s.loseBlock(lost)
	for _, cfg := range []Config{{}, {Compare: true}} {
		if r := s.try(cfg); r.Failures != 1 {
			s.Fatalf("%+v", r)
		}
		s.expect(s.target, "a", "")
	}
	s.requireKept(outdated)
	s.put(s.source, "a", "written again")
	s.try(Config{})
	s.expect(s.target, "a", "written again")
}

func testLastReadableCopy(s *sites, trash time.Duration, wantServed, wantReport string) {
	s.put(s.source, "a", "outdated")
	s.replicate(Config{Trash: trash})
	lost := s.random(8 << 10)
	s.put(s.source, "a", lost)
	s.loseBlock(lost)
	for _, cfg := range []Config{{}, {Compare: true}} {
		r := s.try(cfg)
		if leftOut := s.status(s.target).LeftOut; r.Failures != 1 || !strings.Contains(leftOut[0].Why, wantReport) {
			s.Fatalf("%+v, %+v", r, leftOut)
		}
		s.expect(s.target, "a", wantServed)
	}
	if trash > 0 {
		s.check(s.target.Undelete(s.Context(), s.bucket, "a"))
		s.expect(s.target, "a", "outdated")
		return
	}
	s.try(Config{Compare: true, Purge: true})
	s.expect(s.target, "a", "")
}

// requireKept fails unless the target has a version in its bucket or its trash.
func (s *sites) requireKept(o client.Object) {
	s.Helper()
	if kept, err := s.target.Stat(s.Context(), s.bucket, o.Name, client.WithVersionID(o.VersionID)); err == nil && kept.Digest == o.Digest {
		return
	}
	for d, err := range s.target.ListDeleted(s.Context(), s.bucket, client.WithPrefix(o.Name)) {
		if s.must(err); d.Name == o.Name && d.Digest == o.Digest {
			return
		}
	}
	s.Fatalf("the target has lost version %s of %s", o.VersionID, o.Name)
}

// currentModel changes a few objects at random, and compares what clients read at both sites after each run.
type currentModel struct {
	*sites
	// mayBeHidden has the names that have had a locked or an unreadable version.
	mayBeHidden map[string]bool
}

const modelNames = 6

func testCurrentAtRandom(s *sites, cfg Config) {
	if wrong := findWrongCurrent(s, cfg, tier.Sample(25, 200, 2000)); wrong != "" {
		s.Fatal(wrong)
	}
}

func testCurrentMutant(s *sites) {
	wrong := findWrongCurrent(s, Config{Trash: DefaultTrash, ignoresCurrent: true}, 500)
	if wrong == "" {
		s.Fatal("the model does not notice a replication that ignores the source's current version")
	}
	s.Log(wrong)
}

func findWrongCurrent(s *sites, cfg Config, rounds int) (wrong string) {
	m := currentModel{s, map[string]bool{}}
	s.check(s.source.SetBucket(s.Context(), s.bucket, client.BucketChange{TrashKeep: new(time.Hour)}))
	for round := range rounds {
		for range s.rng.IntN(8) {
			m.change()
		}
		if s.rng.IntN(8) == 0 {
			s.expireFeed()
		}
		cfg.Compare = s.rng.IntN(8) == 0
		if wrong := m.compare(s.try(cfg)); wrong != "" {
			return fmt.Sprintf("round %d: %s", round, wrong)
		}
	}
	return ""
}

func (m currentModel) change() {
	ctx, number := m.Context(), m.rng.IntN(modelNames)
	name, isTroubled := fmt.Sprint(number), number < modelNames/2
	var err error
	switch choice := m.rng.IntN(16); {
	case choice < 2:
		m.mark(name)
	case choice < 8:
		for e, failed := range m.source.ListVersions(ctx, m.bucket, client.WithPrefix(name)) {
			if m.must(failed); m.rng.IntN(4) > 0 {
				err = m.source.Delete(ctx, m.bucket, name, client.WithVersionID(e.VersionID), client.BypassingGovernance())
				break
			}
		}
	case choice == 8:
		_, err = m.source.Undelete(ctx, m.bucket, name, client.KeepingID())
	case choice < 11 && isTroubled:
		retention := &client.Retention{Mode: client.Governance, Until: time.Now().Add(time.Hour)}
		m.put(m.source, name, m.random(8), client.WithLock(client.LockChange{Retention: retention}))
		m.mayBeHidden[name] = true
	case choice == 11 && isTroubled:
		lost := m.random(8 << 10)
		m.put(m.source, name, lost)
		m.loseBlock(lost)
		m.mayBeHidden[name] = true
	default:
		m.put(m.source, name, m.random(8))
	}
	if !errors.Is(err, client.ErrNotFound) {
		m.must(err)
	}
}

// compare accepts an object that the target hides only if it has a cause, and the run reports a failure.
func (m currentModel) compare(r Result) (wrong string) {
	theirs, ours := m.listCurrent(m.source), m.listCurrent(m.target)
	for number := range modelNames {
		name := fmt.Sprint(number)
		got, err := m.read(m.target, name)
		if !errors.Is(err, client.ErrNotFound) {
			m.must(err)
		}
		if err != nil && m.mayBeHidden[name] && r.Failures > 0 {
			delete(theirs, name)
			continue
		}
		if want, _ := m.read(m.source, name); got != want {
			return fmt.Sprintf("%s reads %.20q, and %.20q at the source, after %+v", name, got, want, r)
		}
	}
	if !maps.Equal(theirs, ours) {
		return fmt.Sprintf("the target lists %v, and the source %v, after %+v", ours, theirs, r)
	}
	return ""
}

func (m currentModel) listCurrent(c *client.Client) map[string]client.Hash {
	digests := map[string]client.Hash{}
	for e, err := range c.List(m.Context(), m.bucket) {
		m.must(err)
		digests[e.Name] = e.Digest
	}
	return digests
}

func (m currentModel) read(c *client.Client, name string) (string, error) {
	r, err := c.Get(m.Context(), m.bucket, name)
	if err != nil {
		return "", err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	return string(content), err
}
