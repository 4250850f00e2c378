package export

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/internal/backup/fingerprint"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// comparison finds the names in which a catalog differs from the cluster, or whose entries need work for another reason.
// It compares the fingerprints of pages, and reads only the pages that differ.
type comparison struct {
	*writer
	bucket string
	// at is the version of the run's snapshot, or nil.
	at    *pb.Version
	runs  runList
	pages *pageCache
	found func(difference) error
	// follows is difference.Follows for the next name.
	follows bool
}

type difference struct {
	Name string
	// Absent means that the cluster has no version of the name.
	Absent bool `json:",omitempty"`
	// Follows means that the cluster's previous name differs too, so that one listing can read both.
	Follows bool `json:",omitempty"`
	// entries come from one page. A name that spans several pages may be reported for each.
	entries []Entry
}

// run fails with a bucketError if the cluster does not return fingerprints.
func (c *comparison) run(ctx context.Context) error {
	c.runs = c.manifest.runsOf(c.bucket)
	return c.comparePages(ctx, c.manifest.Catalogs[c.bucket].Pages, "", "")
}

// comparePages covers the names above after, through end. An empty end is the end of the bucket.
func (c *comparison) comparePages(ctx context.Context, pages []page, after, end string) error {
	bounds := []string{after}
	for _, p := range pages {
		bounds = append(bounds, p.Last)
	}
	bounds[len(pages)] = end
	differs, err := c.choosePages(ctx, pages, bounds)
	if err != nil {
		return err
	}
	ahead := readAhead{read: c.pages.read}
	for i, p := range pages {
		if differs[i] {
			ahead.pages = append(ahead.pages, p)
		}
	}
	for i, p := range pages {
		if !differs[i] {
			c.follows = false
			continue
		}
		data, err := ahead.next(ctx)
		if err == nil {
			err = c.comparePage(ctx, p, data, bounds[i], bounds[i+1])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) choosePages(ctx context.Context, pages []page, bounds []string) (differs []bool, err error) {
	// Higher pages are few and nearly always differ, and each height would make the metaserver scan the bucket again.
	if pages[0].Height > 1 {
		return slices.Repeat([]bool{true}, len(pages)), nil
	}
	sums := make([]fingerprint.Sum, len(pages))
	err = c.ask(ctx, &pb.FingerprintRequest{After: bounds[0], Ends: bounds[1:]}, func(ans *pb.FingerprintAnswer) error {
		remaining := sums[len(sums)-len(ans.GetFingerprints()):]
		for i, sum := range ans.GetFingerprints() {
			remaining[i].Add(fingerprint.Sum(sum))
		}
		return nil
	})
	for i, p := range pages {
		differs = append(differs, sums[i] != p.Summary.Fingerprint || p.Summary.Retry || p.Summary.hasExpired(c.runs))
	}
	return differs, err
}

func (c *comparison) comparePage(ctx context.Context, p page, data []byte, after, end string) error {
	if p.Height > 0 {
		children, err := c.parseIndex(p, data)
		if err != nil {
			return err
		}
		return c.comparePages(ctx, children, after, end)
	}
	var entries []Entry
	for e, err := range parseLines(data, catalogChecker(c.bucket)) {
		if err != nil {
			return c.damaged(p.File, err)
		}
		entries = append(entries, e)
	}
	return c.compareEntries(ctx, entries, after, end)
}

func (c *comparison) compareEntries(ctx context.Context, entries []Entry, after, end string) error {
	compareNext := func(name string, sum fingerprint.Sum) error {
		count := 0
		for count < len(entries) && entries[count].Name == name {
			count++
		}
		d := difference{Name: name, Absent: sum == fingerprint.Sum{} && name != after, Follows: c.follows, entries: entries[:count]}
		entries = entries[count:]
		return c.compareName(d, sum)
	}
	compareAbsent := func(before string) (err error) {
		for err == nil && len(entries) > 0 && (before == "" || entries[0].Name < before) {
			err = compareNext(entries[0].Name, fingerprint.Sum{})
		}
		return err
	}
	err := c.ask(ctx, &pb.FingerprintRequest{After: after, Ends: []string{end}, EachName: true}, func(ans *pb.FingerprintAnswer) error {
		for i, name := range ans.GetNames() {
			if err := compareAbsent(name); err != nil {
				return err
			}
			if err := compareNext(name, fingerprint.Sum(ans.GetFingerprints()[i])); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return compareAbsent("")
}

func (c *comparison) compareName(d difference, inCluster fingerprint.Sum) error {
	var sum fingerprint.Sum
	needsWork := false
	for _, e := range d.entries {
		if e.Until == 0 {
			sum.Add(e.fingerprint())
		}
		needsWork = needsWork || c.needsRetry(e) || !c.runs.need(e)
	}
	differs := needsWork || sum != inCluster
	if !d.Absent {
		c.follows = differs
	}
	if !differs {
		return nil
	}
	return c.found(d)
}

// ask calls use for each page of the response. Later pages leave out the ranges that are complete.
func (c *comparison) ask(ctx context.Context, q *pb.FingerprintRequest, use func(*pb.FingerprintAnswer) error) error {
	q.Bucket, q.At = c.bucket, c.at
	for {
		var ans pb.FingerprintAnswer
		if err := c.Client.Ask(ctx, protocol.PathFingerprints, q, &ans); err != nil {
			return bucketError{err}
		}
		want := len(q.GetEnds())
		if q.GetEachName() {
			want = len(ans.GetNames())
		}
		hasBadSize := slices.ContainsFunc(ans.GetFingerprints(), func(sum []byte) bool { return len(sum) != fingerprint.Size })
		if len(ans.GetFingerprints()) != want || hasBadSize || ans.GetNext() != "" && ans.GetNext() <= q.GetAfter() {
			return bucketError{protocol.Errorf(protocol.Internal, "a metaserver's fingerprints after %s are malformed", protocol.Quote(q.GetAfter()))}
		}
		if err := use(&ans); err != nil || ans.GetNext() == "" {
			return err
		}
		q.After = ans.GetNext()
		for len(q.Ends) > 1 && q.Ends[0] <= q.After {
			q.Ends = q.Ends[1:]
		}
	}
}
