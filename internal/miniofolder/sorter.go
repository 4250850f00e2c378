package miniofolder

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"os"
	"slices"
)

// sorter sorts any number of strings and drops duplicates. Full batches go to a temporary file as sorted runs.
type sorter struct {
	batchSize int

	batch []string
	file  *os.File
	size  int64
	// levels[n] has the runs that were merged n times.
	levels [][]span
	// err is the first failure. The result is incomplete if it is set.
	err error
}

func (s *sorter) add(text string) {
	s.batch = append(s.batch, text)
	if len(s.batch) == s.batchSize {
		s.writeRun(0, s.takeBatch())
	}
}

func (s *sorter) takeBatch() iter.Seq[string] {
	batch := s.batch
	s.batch = nil
	slices.Sort(batch)
	return slices.Values(slices.Compact(batch))
}

func (s *sorter) writeRun(level int, texts iter.Seq[string]) {
	if s.file == nil && s.err == nil {
		s.file, s.err = os.CreateTemp("", "ashlar-sort-")
		if s.err == nil {
			_ = os.Remove(s.file.Name()) // A kill then leaves nothing behind. Windows refuses this until close.
		}
	}
	if s.err != nil {
		return
	}
	start := s.size
	w := bufio.NewWriter(s.file)
	for text := range texts {
		n, _ := w.Write(append(binary.AppendUvarint(w.AvailableBuffer(), uint64(len(text))), text...)) // Flush returns the error.
		s.size += int64(n)
	}
	s.err = cmp.Or(s.err, w.Flush())
	if level == len(s.levels) {
		s.levels = append(s.levels, nil)
	}
	s.levels[level] = append(s.levels[level], span{start, s.size - start})
	if runs := s.levels[level]; len(runs) == maxRuns {
		s.levels[level] = nil
		s.writeRun(level+1, s.merge(runs))
	}
}

// sorted may be called once, after the last add.
func (s *sorter) sorted() iter.Seq[string] {
	if s.file == nil && s.err == nil {
		return s.takeBatch()
	}
	s.writeRun(0, s.takeBatch())
	return s.merge(slices.Concat(s.levels...))
}

type cursor struct {
	text string
	rest *bufio.Reader
}

func (s *sorter) merge(runs []span) iter.Seq[string] {
	return func(yield func(string) bool) {
		var cursors []cursor
		for _, run := range runs {
			cursors = s.advance(cursors, bufio.NewReader(io.NewSectionReader(s.file, run.start, run.size)))
		}
		for len(cursors) > 0 && s.err == nil {
			least := cursors[0]
			cursors = s.advance(slices.Delete(cursors, 0, 1), least.rest)
			comesAgain := len(cursors) > 0 && cursors[0].text == least.text
			if !comesAgain && !yield(least.text) {
				return
			}
		}
	}
}

// advance inserts the next string of a run among the sorted cursors.
func (s *sorter) advance(cursors []cursor, run *bufio.Reader) []cursor {
	size, err := binary.ReadUvarint(run)
	if errors.Is(err, io.EOF) {
		return cursors
	}
	text := make([]byte, min(size, maxName))
	_, readErr := io.ReadFull(run, text)
	s.err = cmp.Or(s.err, err, readErr)
	next := cursor{string(text), run}
	at, _ := slices.BinarySearchFunc(cursors, next, func(x, y cursor) int { return cmp.Compare(x.text, y.text) })
	return slices.Insert(cursors, at, next)
}

func (s *sorter) close() {
	if s.file != nil {
		_ = s.file.Close() // Its content is no longer needed.
		_ = os.Remove(s.file.Name())
	}
}
