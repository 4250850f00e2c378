package export

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
)

// An incremental run works only on the names that have changed. A full comparison looks up every version and lists the
// target, so it depends neither on fingerprints nor on earlier runs.
const (
	fullComparisonEvery = 60
	// An export of up to maxSmallExport versions is always compared in full, which takes about a second.
	maxSmallExport = 1000
	// More than maxSuspects bad files in the verified share suggest that the rest has many too.
	maxSuspects = 10
)

// tuning lets tests reach with a few objects what otherwise takes many thousands.
type tuning struct {
	pageSize           pageSize
	prefersIncremental bool
}

var errMostlyChanged = errors.New("most names have changed")

func (b *bucketRun) isFullComparisonDue() bool {
	switch c := b.previous; {
	case !c.isTree() || b.RebuildCatalog || b.verified.hasDamagedPage:
		return true
	case b.source == nil && (c.total().Versions > 0 || c.total().hasExpired(b.runs)):
		return true
	case b.compareAll || c.Run < b.manifest.ContinuedAt:
		return true
	case b.tuning.prefersIncremental:
		return false
	}
	return b.previous.Incremental+1 >= fullComparisonEvery || b.verifyPercent() >= 100 || b.verified.suspects > maxSuspects ||
		b.measureExport().Versions <= maxSmallExport
}

// chooseNames sets b.full, or fills b.changed and b.touched.
func (b *bucketRun) chooseNames(ctx context.Context) error {
	b.full = b.full || b.isFullComparisonDue()
	if b.full {
		return nil
	}
	err := b.findChangedNames(ctx)
	if err == nil {
		var last [maxHeight + 1]Ref
		err = b.changed.scan(func(d difference) error { return b.touchPages(ctx, b.previous.Pages, d.Name, &last) })
	}
	_, ofCluster := errors.AsType[bucketError](err)
	switch {
	case ofCluster && protocol.KindOf(err) == protocol.Unauthorized:
		b.warnf(b.name, "this key may not ask what has changed, so the run compares everything; export with an operator's login")
	case ofCluster || !isDamage(err) && !errors.Is(err, errMostlyChanged):
		return err
	}
	b.full = true
	return nil
}

func (b *bucketRun) findChangedNames(ctx context.Context) error {
	err := b.suspectsOf(b.name).scan(func(name string) error {
		b.changed.put(name, difference{Name: name})
		return nil
	})
	if err == nil { // A lost file may be back.
		err = b.findUnacceptedLosses(ctx, b.name, func(e Entry) { b.changed.put(e.Name, difference{Name: e.Name}) })
	}
	if err != nil || b.source == nil {
		return err
	}
	// Beyond this, listing the target is cheaper than asking for each file.
	left := b.previous.total().Versions / 2
	c := comparison{writer: b.writer, bucket: b.name, pages: b.pages, found: func(d difference) error {
		left--
		if left < 0 && !b.tuning.prefersIncremental {
			return errMostlyChanged
		}
		b.changed.put(d.Name, d)
		return nil
	}}
	if b.source.hasSnapshot() {
		c.at = pbversion.To(b.source.snapshot.At)
	}
	return c.run(ctx)
}

// touchPages marks the pages that have the entries of a name, or will get them. last has the latest one of each height.
func (b *bucketRun) touchPages(ctx context.Context, pages []page, name string, last *[maxHeight + 1]Ref) error {
	first, _ := slices.BinarySearchFunc(pages, name, func(p page, name string) int { return cmp.Compare(p.Last, name) })
	for i, p := range pages[min(first, len(pages)-1):] {
		if i > 0 && p.Summary.First != name {
			break
		}
		if last[p.Height] != p.Ref {
			last[p.Height] = p.Ref
			b.touched.put(p.File, true)
		}
		if p.Height == 0 {
			continue
		}
		children, err := b.pages.children(ctx, p)
		if err == nil {
			err = b.touchPages(ctx, children, name, last)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *bucketRun) coversName(name string) bool { return b.full || b.changed.has(name) }

func (b *bucketRun) coversPage(p page) bool { return b.full || b.touched.has(p.File) }

// listSource calls emit for the versions of the names that the run covers.
func (b *bucketRun) listSource(ctx context.Context, emit func(Entry) error) error {
	if b.full {
		return b.source.list(ctx, nameRange{}, emit)
	}
	var rest nameRange
	listRest := func() error {
		if rest.count == 0 {
			return nil
		}
		return b.source.list(ctx, rest, func(e Entry) error {
			if !b.coversName(e.Name) {
				return nil
			}
			return emit(e)
		})
	}
	err := b.changed.scan(func(d difference) error {
		switch {
		case d.Absent:
			return nil
		case d.Follows && rest.after != "":
			rest.through = d.Name
			rest.count++
			return nil
		}
		if err := listRest(); err != nil {
			return err
		}
		rest = nameRange{after: d.Name}
		return b.source.list(ctx, nameRange{prefix: d.Name, through: d.Name, count: 1}, emit)
	})
	if err != nil {
		return err
	}
	return listRest()
}
