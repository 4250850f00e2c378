// Package backupparts carries the parts of a metadata backup from the member that has the table files to the leader,
// which stores them.
//
// The leader sends a [Request]. The response is a stream of parts:
//
//	the names of all table files, one in each line
//	the head of the backup
//	for each table file that Request.Stored lacks: its bytes as the backup has them, and then its hash
//	the tail of the backup, without the cluster's secrets
//
// A part is a sequence of chunks, and ends with an empty one. A chunk is its length as a big-endian uint32, and that
// many bytes. A member that fails ends the stream early, so it never confirms a damaged file with a hash.
package backupparts

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// MaxList bounds a Request and the list of table files, in bytes. That is enough for half a million files.
const MaxList = 64 << 20

// Request asks a member for a snapshot of its table.
type Request struct {
	// Member is the id of that member.
	Member string `json:"member"`
	// Version is the least version of the metadata that the snapshot must have.
	Version protocol.Version `json:"version"`
	// Stored has the hashes of the table files that the leader does not need, by their names.
	Stored map[string]protocol.Hash `json:"stored"`
}

// Snapshot writes the parts of a backup, as bundle.Parts does.
type Snapshot interface {
	WriteHead(w io.Writer) error
	WriteTable(w io.Writer, index int) (protocol.Hash, error)
	WriteTail(w io.Writer, hashes []protocol.Hash) error
}

// Write writes the response to q. files has a name for each table file of s, which must identify its content.
func Write(w io.Writer, q Request, files []string, s Snapshot) error {
	out := chunkWriter{w}
	if err := out.writePart([]byte(strings.Join(files, "\n"))); err != nil {
		return err
	}
	if err := out.endPart(s.WriteHead(out)); err != nil {
		return err
	}
	hashes := make([]protocol.Hash, len(files))
	for i, file := range files {
		hash, isStored := q.Stored[file]
		if !isStored {
			var err error
			hash, err = s.WriteTable(out, i)
			if err := out.endPart(err); err != nil {
				return err
			}
			if err := out.writePart(hash[:]); err != nil {
				return err
			}
		}
		hashes[i] = hash
	}
	return out.endPart(s.WriteTail(out, hashes))
}

type chunkWriter struct{ w io.Writer }

// Write implements io.Writer.
func (c chunkWriter) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if err := binary.Write(c.w, binary.BigEndian, uint32(len(p))); err != nil {
		return 0, err
	}
	return c.w.Write(p)
}

// endPart ends a part, unless writing it has failed with err.
func (c chunkWriter) endPart(err error) error {
	if err != nil {
		return err
	}
	return binary.Write(c.w, binary.BigEndian, uint32(0))
}

func (c chunkWriter) writePart(p []byte) error {
	_, err := c.Write(p)
	return c.endPart(err)
}

// Reader reads a response. Its methods must be called in the order of the parts.
type Reader struct {
	// Files has the names of all table files.
	Files []string
	// IsBroken is set once the stream has failed or ended early.
	IsBroken bool

	from   io.ReadCloser
	buffer []byte
}

const bufferSize = 256 << 10

// Open reads the list of table files. It closes from after an error.
func Open(from io.ReadCloser) (*Reader, error) {
	r := &Reader{from: from, buffer: make([]byte, bufferSize)}
	var list bytes.Buffer
	if err := r.copyAtMost(&list, MaxList); err != nil {
		return nil, errors.Join(err, from.Close())
	}
	r.Files = strings.Fields(list.String())
	return r, nil
}

// CopyPart copies the head or the tail to w.
func (r *Reader) CopyPart(w io.Writer) error { return r.copyAtMost(w, 1<<62) }

// CopyTable copies the next table file to w, and returns its hash.
func (r *Reader) CopyTable(w io.Writer) (protocol.Hash, error) {
	if err := r.CopyPart(w); err != nil {
		return protocol.Hash{}, err
	}
	var hash bytes.Buffer
	if err := r.copyAtMost(&hash, protocol.HashSize); err != nil {
		return protocol.Hash{}, err
	}
	return protocol.HashFromBytes(hash.Bytes())
}

func (r *Reader) copyAtMost(w io.Writer, limit int64) error {
	for {
		if err := r.fill(r.buffer[:4]); err != nil {
			return err
		}
		left := int64(binary.BigEndian.Uint32(r.buffer))
		if left == 0 {
			return nil
		}
		if left > limit {
			r.IsBroken = true
			return protocol.Errorf(protocol.Corrupt, "a part of the snapshot for a backup is %d bytes too long", left-limit)
		}
		limit -= left
		for left > 0 {
			piece := r.buffer[:min(left, bufferSize)]
			if err := r.fill(piece); err != nil {
				return err
			}
			if _, err := w.Write(piece); err != nil {
				return err
			}
			left -= int64(len(piece))
		}
	}
}

// fill never returns io.EOF, which a reader of the part would take for its end.
func (r *Reader) fill(p []byte) error {
	_, err := io.ReadFull(r.from, p)
	if err == io.EOF || err == io.ErrUnexpectedEOF { // An error that only wraps one of them names its own cause.
		err = protocol.Errorf(protocol.Unavailable, "the metaserver with the table files has stopped sending them; its log says why")
	}
	r.IsBroken = r.IsBroken || err != nil
	return err
}

// Close ends the stream, and lets the member delete its snapshot.
func (r *Reader) Close() error { return r.from.Close() }
