package localfs

import (
	"bytes"
	"io"
	"os"
)

// hole is the minimum size and the alignment of a hole in a sparse file. It is the block size of most file systems.
const hole = 4 << 10

var zeros [hole]byte

// holeWriter writes a file from the beginning and leaves holes where all bytes are zero.
type holeWriter struct {
	file *os.File
	at   int64
}

// Write writes the parts of p that lie between holes.
func (w *holeWriter) Write(p []byte) (int, error) {
	done := 0
	for done < len(p) {
		n := w.bytesBeforeHole(p[done:])
		if n > 0 {
			wrote, err := w.file.WriteAt(p[done:done+n], w.at)
			w.at += int64(wrote)
			done += wrote
			if err != nil {
				return done, err
			}
			continue
		}
		w.at += hole
		done += hole
	}
	return done, nil
}

// bytesBeforeHole returns how many bytes of p come before the next hole; 0 if p begins
// with one.
func (w *holeWriter) bytesBeforeHole(p []byte) int {
	// next is the offset in p of the next file system block boundary.
	next := int((hole - w.at%hole) % hole)
	for ; next+hole <= len(p); next += hole {
		if bytes.Equal(p[next:next+hole], zeros[:]) {
			return next
		}
	}
	return len(p)
}

// finish sets the length of the file, because a hole at the end does not change it.
func (w *holeWriter) finish() error { return w.file.Truncate(w.at) }

// writeContent calls write for the file. If holes is set, long runs of zeros become
// holes.
func writeContent(f *os.File, holes bool, write func(io.Writer) error) error {
	if !holes {
		return write(f)
	}
	w := &holeWriter{file: f}
	if err := write(w); err != nil {
		return err
	}
	return w.finish()
}
