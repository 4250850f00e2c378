package export

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"time"

	"github.com/cespare/xxhash/v2"
)

// A catalog is split into pages, so that a reader can verify each one in memory before it uses a line. The entries
// decide where pages end, as in content-defined chunking, so a change rewrites only its own page.
const (
	averagePageNames = 2048
	// A page also ends with the line that brings it to maxPageBytes.
	maxPageBytes = 4 << 20
)

// catalog lists the files with the entries of one bucket, in the order of Entry.key and Entry.From.
type catalog struct {
	// Run has written the catalog, at Time.
	Run   int64     `json:"run"`
	Time  time.Time `json:"time"`
	Pages []page    `json:"pages,omitempty"`
	Gaps  []gap     `json:"gaps,omitempty"`
}

type page struct {
	Ref
	// Last is the name in the last line.
	Last string `json:"last"`
}

// parseLines decodes JSON Lines. An error ends the iteration.
func parseLines[T any](data []byte, check func(T) error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		number := 0
		for line := range bytes.Lines(data) {
			var v T
			err := json.Unmarshal(line, &v)
			if number++; err == nil {
				err = check(v)
			}
			if err != nil {
				yield(v, fmt.Errorf("line %d: %w", number, err))
				return
			}
			if !yield(v, nil) {
				return
			}
		}
	}
}

func appendLine(to *bytes.Buffer, v any) error {
	encoder := json.NewEncoder(to)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(v)
}

// catalogChecker returns a function that validates the entries of one catalog, and their order.
func catalogChecker(bucket string) func(Entry) error {
	var lastKey string
	var lastUntil int64
	return func(e Entry) error {
		if err := e.check(bucket); err != nil {
			return err
		}
		key := e.key()
		if key < lastKey || key == lastKey && (lastUntil == 0 || e.From < lastUntil) {
			return fmt.Errorf("%s is repeated or out of order", e.describe())
		}
		lastKey, lastUntil = key, e.Until
		return nil
	}
}

// entries iterates over a catalog from a name on. It includes entries whose runs have expired since it was written.
func (r *Reader) entries(ctx context.Context, bucket, from string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		check := catalogChecker(bucket)
		for _, p := range r.manifest.Catalogs[bucket].Pages {
			if p.Last < from {
				continue
			}
			data, err := r.readRef(ctx, p.Ref)
			if err != nil && (!yield(Entry{}, err) || !isDamage(err)) {
				return
			}
			for e, err := range parseLines(data, check) {
				if err != nil {
					e, err = Entry{}, r.damaged(p.File, err)
				}
				if (err != nil || e.Name >= from) && !yield(e, err) {
					return
				}
			}
		}
	}
}

// catalogWriter stores sorted entries as pages.
type catalogWriter struct {
	store func(data []byte) (Ref, error)
	check func(Entry) error
	pages []page
	lines bytes.Buffer
	last  Entry
}

func (w *catalogWriter) add(e Entry) error {
	if err := w.check(e); err != nil { // A catalog that no reader accepts must never be committed.
		return fmt.Errorf("cannot add %s to the catalog: %w", e.describe(), err)
	}
	if w.lines.Len() >= maxPageBytes || e.Name != w.last.Name && xxhash.Sum64String(e.Name)%averagePageNames == 0 {
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.last = e
	return appendLine(&w.lines, e)
}

func (w *catalogWriter) flush() error {
	if w.lines.Len() == 0 {
		return nil
	}
	ref, err := w.store(w.lines.Bytes())
	w.pages = append(w.pages, page{ref, w.last.Name})
	w.lines = bytes.Buffer{}
	return err
}
