package export

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"
)

// A catalog is a B-tree of immutable pages, each of which is stored twice. A reader verifies a page in memory before it
// uses a line, and a change rewrites only the pages from its entry up to the root.

// maxHeight is far above the height of a catalog of a billion versions, which is 5.
const maxHeight = 30

// catalog has the entries of one bucket, in the order of Entry.key and Entry.From.
type catalog struct {
	// Run has written the catalog, at Time.
	Run  int64     `json:"run"`
	Time time.Time `json:"time"`
	// Pages has the root. In a catalog of format 1, it has all pages, without summaries.
	Pages []page `json:"pages,omitempty"`
	Gaps  []gap  `json:"gaps,omitempty"`
	// Verified is the name after which the next run continues to verify files.
	Verified string `json:"verified,omitempty"`
	// Incremental counts the runs since the last full comparison.
	Incremental int `json:"incremental,omitempty"`
	// LostIn is the last run that has found a file which it could not replace.
	LostIn int64 `json:"lost_in,omitempty"`
}

func (c catalog) isTree() bool { return len(c.Pages) == 1 && c.Pages[0].hasSummary() }

// total needs a catalog for which isTree holds.
func (c catalog) total() summary { return c.Pages[0].Summary }

type page struct {
	Ref
	// Last is the name of the last entry.
	Last string `json:"last"`
	// Height is 0 if the lines are entries. Otherwise the page is an index, whose lines are pages of the next lower height.
	Height  int     `json:"height,omitempty"`
	Summary summary `json:"summary,omitzero"`
}

func (p page) hasSummary() bool { return p.Summary.First != "" }

func (p page) check() error {
	if p.Height < 0 || p.Height > maxHeight {
		return fmt.Errorf("the height of a page must be from 0 to %d, not %d", maxHeight, p.Height)
	}
	return checkPath(p.File, metadataFolder)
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

func (r *Reader) readPage(ctx context.Context, p page) ([]byte, error) {
	return r.readEitherCopy(ctx, p.Ref)
}

// entries iterates over a catalog from a name on, and may end after the names with a prefix. It includes entries whose
// runs have expired since it was written.
func (r *Reader) entries(ctx context.Context, bucket, from, prefix string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		emit := func(e Entry, err error) error {
			if (err != nil || e.Name >= from) && !yield(e, err) {
				return errStopWalk
			}
			return nil
		}
		err := r.walk(ctx, bucket, walker{
			read: r.readPage,
			enters: func(p page) bool {
				return p.Last >= from && (p.Summary.First < prefix || strings.HasPrefix(p.Summary.First, prefix))
			},
			entry:   func(e Entry) error { return emit(e, nil) },
			damaged: func(err error) error { return emit(Entry{}, err) },
		})
		if err != nil {
			yield(Entry{}, err)
		}
	}
}

// entriesOfIncompleteNames is like entries, but may leave out the names none of whose entries lacks its content.
func (r *Reader) entriesOfIncompleteNames(ctx context.Context, bucket string) iter.Seq2[Entry, error] {
	if !r.manifest.Catalogs[bucket].isTree() {
		return r.entries(ctx, bucket, "", "")
	}
	return func(yield func(Entry, error) bool) {
		var done string
		// The first and the last name of a page may continue in its neighbors.
		emitNames := func(p page) error {
			if p.Height > 0 {
				return nil
			}
			for e, err := range r.entries(ctx, bucket, max(p.Summary.First, done+"\x00"), "") {
				if e.Name > p.Last {
					break
				}
				if !yield(e, err) {
					return errStopWalk
				}
			}
			done = p.Last
			return nil
		}
		if err := r.walk(ctx, bucket, walker{read: r.readPage, enters: func(p page) bool { return p.Summary.Incomplete }, visited: emitNames}); err != nil {
			yield(Entry{}, err)
		}
	}
}

// distinctFiles recognizes the entries of a catalog that share a file with an earlier one. They have the same name.
type distinctFiles struct {
	name string
	seen map[string]bool
}

func (d *distinctFiles) add(e Entry) (isNew bool) {
	if e.Name != d.name {
		d.name, d.seen = e.Name, map[string]bool{}
	}
	isNew = !d.seen[e.File]
	d.seen[e.File] = true
	return isNew
}
