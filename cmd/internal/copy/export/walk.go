package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
)

// parallelPages is the number of catalog files that are read or written at once.
const parallelPages = 8

// errStopWalk lets a callback end a walk early.
var errStopWalk = errors.New("the walk has ended")

type pageReader func(context.Context, page) ([]byte, error)

// walker visits the pages of one catalog in order. Only read is required.
type walker struct {
	read pageReader
	// enters chooses the pages to visit, by default all. It is called ahead of the other functions.
	enters func(page) bool
	// skipped gets the other pages. visited gets an intact page after everything below it.
	skipped, visited func(page) error
	// entry may be nil. Only index pages are parsed then, and the others are read only with readsAll.
	entry    func(Entry) error
	readsAll bool
	// damaged gets the error of a page without an intact copy. By default, that ends the walk.
	damaged func(error) error

	export *Reader
	check  func(Entry) error
}

func (r *Reader) walk(ctx context.Context, bucket string, w walker) error {
	w.export, w.check = r, catalogChecker(bucket)
	if err := w.walk(ctx, r.manifest.Catalogs[bucket].Pages); !errors.Is(err, errStopWalk) {
		return err
	}
	return nil
}

func (w *walker) walk(ctx context.Context, pages []page) error {
	entered := make([]bool, len(pages))
	ahead := readAhead{read: w.read}
	for i, p := range pages {
		entered[i] = w.enters == nil || w.enters(p)
		if entered[i] && w.reads(p) {
			ahead.pages = append(ahead.pages, p)
		}
	}
	for i, p := range pages {
		err := context.Cause(ctx)
		switch {
		case err != nil:
		case entered[i]:
			err = w.visit(ctx, p, &ahead)
		case w.skipped != nil:
			err = w.skipped(p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *walker) reads(p page) bool { return p.Height > 0 || w.entry != nil || w.readsAll }

func (w *walker) visit(ctx context.Context, p page, ahead *readAhead) (err error) {
	var data []byte
	var children []page
	if w.reads(p) {
		data, err = ahead.next(ctx)
	}
	if err == nil && p.Height > 0 {
		children, err = w.export.parseIndex(p, data)
	}
	if p.Height > 0 || w.entry == nil {
		data = nil
	}
	if err != nil {
		return w.fail(err)
	}
	for e, err := range parseLines(data, w.check) {
		if err != nil {
			return w.fail(w.export.damaged(p.File, err))
		}
		if err := w.entry(e); err != nil {
			return err
		}
	}
	if err := w.walk(ctx, children); err != nil || w.visited == nil {
		return err
	}
	return w.visited(p)
}

func (w *walker) fail(err error) error {
	if w.damaged != nil && isDamage(err) {
		return w.damaged(err)
	}
	return err
}

func (r *Reader) parseIndex(index page, data []byte) (children []page, err error) {
	check := func(p page) error {
		if p.Height != index.Height-1 {
			return fmt.Errorf("the height must be %d, not %d", index.Height-1, p.Height)
		}
		return p.check()
	}
	for p, err := range parseLines(data, check) {
		if err != nil {
			return nil, r.damaged(index.File, err)
		}
		children = append(children, p)
	}
	if len(children) == 0 {
		return nil, r.damaged(index.File, errors.New("an index must not be empty"))
	}
	return children, nil
}

// readAhead hides the latency of the target. Its batches grow, so that the lookup of one name reads one page.
type readAhead struct {
	read  pageReader
	pages []page
	batch int
	ready []pageData
}

type pageData struct {
	data []byte
	err  error
}

func (a *readAhead) next(ctx context.Context) ([]byte, error) {
	if len(a.ready) == 0 {
		a.batch = min(cmp.Or(2*a.batch, 1), parallelPages, len(a.pages))
		a.ready = make([]pageData, a.batch)
		var reads sync.WaitGroup
		for i, p := range a.pages[:a.batch] {
			reads.Go(func() { a.ready[i].data, a.ready[i].err = a.read(ctx, p) })
		}
		reads.Wait()
		a.pages = a.pages[a.batch:]
	}
	first := a.ready[0]
	a.ready[0] = pageData{}
	a.ready = a.ready[1:]
	return first.data, first.err
}
