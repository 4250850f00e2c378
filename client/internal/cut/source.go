package cut

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// maxEmptyReads bounds consecutive reads that return neither bytes nor an error.
const maxEmptyReads = 100

// errMisread reports a reader that breaks the contract of io.Reader.
var errMisread = errors.New("the reader returned a byte count outside its buffer")

// Source reads a stream of the caller and never mistakes an interruption for the end.
//
// Only io.EOF ends the stream: a source can fail with io.ErrUnexpectedEOF, as the body of
// an interrupted HTTP request does. Source keeps the first error and returns it on every
// later Read, because few sources repeat it. It returns io.ErrNoProgress for a source
// that keeps returning nothing, and an error for a file that is truncated while it is
// read.
type Source struct {
	r    io.Reader
	read int64
	err  error
	// file is set if r is a regular file. Then whole is the file's size at the start, and
	// left is how many bytes were still to be read at that time.
	file        interface{ Stat() (fs.FileInfo, error) }
	whole, left int64
}

// NewSource reads r from its current position.
func NewSource(r io.Reader) *Source {
	if s, ok := r.(*Source); ok {
		return s
	}
	s := &Source{r: r}
	if f, ok := r.(interface{ Stat() (fs.FileInfo, error) }); ok {
		if info, err := f.Stat(); err == nil && info != nil && info.Mode().IsRegular() {
			s.file, s.whole, s.left = f, info.Size(), info.Size()-position(r)
		}
	}
	return s
}

func position(r io.Reader) int64 {
	if seeker, ok := r.(io.Seeker); ok {
		if at, err := seeker.Seek(0, io.SeekCurrent); err == nil {
			return at
		}
	}
	return 0
}

// Read returns bytes or an error, never both.
func (s *Source) Read(p []byte) (int, error) {
	if s.err != nil || len(p) == 0 {
		return 0, s.err
	}
	for range maxEmptyReads {
		n, err := s.r.Read(p)
		if n < 0 || n > len(p) {
			n, err = 0, errMisread
		}
		s.read += int64(n)
		switch {
		case err == io.EOF:
			s.err = s.checkEnd()
		case err != nil:
			s.err = sourceError{err}
		}
		if n > 0 {
			return n, nil
		}
		if s.err != nil {
			return 0, s.err
		}
	}
	s.err = sourceError{io.ErrNoProgress}
	return 0, s.err
}

// checkEnd returns io.EOF, or an error if the file was truncated before its end was read.
// Reading fewer bytes than the file's size is no error by itself, because files in /proc
// and /sys always return fewer.
func (s *Source) checkEnd() error {
	if s.file == nil {
		return io.EOF
	}
	if info, err := s.file.Stat(); err == nil && s.read < s.left && info.Size() < s.whole {
		return sourceError{fmt.Errorf("the file shrank from %d to %d bytes while it was read", s.whole, info.Size())}
	}
	return io.EOF
}

// sourceError wraps an error of the caller's reader, so that it differs from the io.EOF
// and io.ErrUnexpectedEOF that package io returns for a short read. errors.Is still finds
// the original.
type sourceError struct{ error }

// Unwrap returns the reader's own error.
func (b sourceError) Unwrap() error { return b.error }

// ReadFull reads until buf is full. r is a Source or reads from one. The error is io.EOF
// if the stream ends before buf is full.
func ReadFull(r io.Reader, buf []byte) (int, error) {
	n, err := io.ReadFull(r, buf)
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return n, err
}
