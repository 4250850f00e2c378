package bundle

import (
	"bufio"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/protocol"
)

const bufferSize = 256 << 10

// Pack writes the files to w as one stream. They must not change meanwhile.
func (d Folder) Pack(w io.Writer, h Header) error {
	files, err := d.listFiles()
	if err != nil {
		return err
	}
	h.files = uint32(len(files))
	out := &hashed{w: bufio.NewWriterSize(w, bufferSize), hashes: hashes{all: protocol.NewHasher()}}
	if err := out.writeHashed(h.append(nil)); err != nil {
		return err
	}
	return out.finish(d, files)
}

// hashed hashes the bytes that are written through it.
type hashed struct {
	w *bufio.Writer
	hashes
}

func (o *hashed) Write(p []byte) (int, error) { return len(p), o.writeHashed(p) }

func (o *hashed) writeHashed(p []byte) error {
	o.add(p)
	_, err := o.w.Write(p)
	return err
}

// finish writes the remaining files and the trailer.
func (o *hashed) finish(d Folder, files []file) error {
	for _, f := range files {
		if _, err := o.writeFile(d, f); err != nil {
			return err
		}
	}
	if err := o.writeHashed([]byte(trailerMagic)); err != nil {
		return err
	}
	if _, err := o.w.Write(sumOf(o.all)); err != nil {
		return err
	}
	return o.w.Flush()
}

func (o *hashed) writeFile(d Folder, f file) (sum protocol.Hash, err error) {
	in, err := os.Open(filepath.Join(d.Dir, f.name))
	if err != nil {
		return sum, err
	}
	defer in.Close()
	content, err := readContent(in, d.Key, f.size)
	if err != nil {
		return sum, err
	}
	o.one = protocol.NewHasher()
	fields := binary.BigEndian.AppendUint16(nil, uint16(len(f.name)))
	fields = binary.BigEndian.AppendUint64(fields, uint64(f.size))
	if err := o.writeHashed(append(fields, f.name...)); err != nil {
		return sum, err
	}
	n, err := io.CopyBuffer(o, content, make([]byte, bufferSize))
	if err != nil {
		return sum, err
	}
	if n != f.size {
		return sum, corruptStream("%q changed while it was read", f.name)
	}
	sum = o.one.Sum()
	o.one = nil
	return sum, o.writeHashed(sum[:])
}
