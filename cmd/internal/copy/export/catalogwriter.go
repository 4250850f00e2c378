package export

import (
	"bytes"
	"fmt"
	"slices"
)

// pageSize has the usual number of lines of a page. A page is split when it has grown to twice that.
type pageSize struct {
	entries, index int
	// maxBytes also ends a page. Nothing else spreads the entries of one name over several.
	maxBytes int
}

// A change rewrites one page of each height, so small pages make runs cheap.
var treePages = pageSize{entries: 64, index: 32, maxBytes: 1 << 20}

// catalogWriter builds a catalog from entries and unchanged pages, which it must get in order.
type catalogWriter struct {
	size      pageSize
	store     func(height int, data []byte) (Ref, error)
	summarize func(Entry) summary
	check     func(Entry) error

	// pending has the lines that wait for a page of each height, and entryBytes the size of those of height 0.
	pending    [maxHeight + 2][]pendingLine
	entryBytes int
	total      summary
}

// pendingLine is a page, or an entry with its text.
type pendingLine struct {
	page
	text []byte
}

func (w *catalogWriter) add(e Entry) error {
	if err := w.check(e); err != nil { // A catalog that no reader accepts must never be committed.
		return fmt.Errorf("cannot add %s to the catalog: %w", e.describe(), err)
	}
	var text bytes.Buffer
	if err := appendLine(&text, e); err != nil {
		return err
	}
	s := w.summarize(e)
	w.total.add(s)
	w.entryBytes += text.Len()
	w.pending[0] = append(w.pending[0], pendingLine{page{Last: e.Name, Summary: s}, text.Bytes()})
	lines, isFull := w.pending[0], w.entryBytes >= w.size.maxBytes
	if len(lines) < 2*w.size.entries && !isFull {
		return nil
	}
	name := lines[min(w.size.entries, (len(lines)+1)/2)-1].Last
	switch {
	case name != e.Name:
		return w.flush(0, slices.IndexFunc(lines, func(l pendingLine) bool { return l.Last > name }))
	case isFull:
		return w.flush(0, len(lines))
	}
	return nil
}

// addPage takes over a page of the previous catalog, with everything below it.
func (w *catalogWriter) addPage(p page) error {
	w.total.add(p.Summary)
	if err := w.flushThrough(p.Height); err != nil {
		return err
	}
	return w.push(p)
}

// endPage ends a page where the previous catalog did, so that a change does not shift the pages after it. A page that
// has shrunk joins the next one.
func (w *catalogWriter) endPage(height int) error {
	usual := w.size.index
	if height == 0 {
		usual = w.size.entries
	}
	if 4*len(w.pending[height]) < usual && 4*w.entryBytes < w.size.maxBytes {
		return nil
	}
	return w.flushThrough(height)
}

func (w *catalogWriter) push(p page) error {
	above := p.Height + 1
	w.pending[above] = append(w.pending[above], pendingLine{page: p})
	if len(w.pending[above]) == 2*w.size.index {
		return w.flush(above, w.size.index)
	}
	return nil
}

func (w *catalogWriter) flushThrough(top int) error {
	for height := range top + 1 {
		if err := w.flush(height, len(w.pending[height])); err != nil {
			return err
		}
	}
	return nil
}

// flush stores the first pending lines of a height as a page.
func (w *catalogWriter) flush(height, count int) (err error) {
	if count == 0 {
		return nil
	}
	var data bytes.Buffer
	p := page{Height: height}
	for _, line := range w.pending[height][:count] {
		p.Last = line.Last
		p.Summary.add(line.Summary)
		if height == 0 {
			data.Write(line.text)
			w.entryBytes -= len(line.text)
		} else if err := appendLine(&data, line.page); err != nil {
			return err
		}
	}
	w.pending[height] = slices.Delete(w.pending[height], 0, count)
	if p.Ref, err = w.store(height, data.Bytes()); err != nil {
		return err
	}
	if err := p.check(); err != nil {
		return err
	}
	return w.push(p)
}

// finish returns the pages for the manifest.
func (w *catalogWriter) finish() (pages []page, err error) {
	for height := 0; ; height++ {
		if err := w.flushThrough(height); err != nil {
			return nil, err
		}
		rest := slices.Concat(w.pending[:]...)
		if len(rest) > 1 {
			continue
		}
		for _, line := range rest {
			pages = append(pages, line.page)
		}
		return pages, nil
	}
}
