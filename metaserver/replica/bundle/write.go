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
	out := &hashed{w: bufio.NewWriterSize(w, bufferSize), all: protocol.NewHasher()}
	if err := out.writeHashed(h.append(nil)); err != nil {
		return err
	}
	for _, f := range files {
		if err := out.writeFile(d, f); err != nil {
			return err
		}
	}
	if err := out.writeHashed([]byte(trailerMagic)); err != nil {
		return err
	}
	if _, err := out.w.Write(sumOf(out.all)); err != nil {
		return err
	}
	return out.w.Flush()
}

// hashed hashes the bytes that are written through it.
type hashed struct {
	w   *bufio.Writer
	all *protocol.Hasher
	one *protocol.Hasher
}

func (o *hashed) Write(p []byte) (int, error) { return len(p), o.writeHashed(p) }

func (o *hashed) writeHashed(p []byte) error {
	_, _ = o.all.Write(p)
	if o.one != nil {
		_, _ = o.one.Write(p)
	}
	_, err := o.w.Write(p)
	return err
}

func (o *hashed) writeFile(d Folder, f file) error {
	in, err := os.Open(filepath.Join(d.Dir, f.name))
	if err != nil {
		return err
	}
	defer in.Close()
	content, err := readContent(in, d.Key, f.size)
	if err != nil {
		return err
	}
	o.one = protocol.NewHasher()
	fields := binary.BigEndian.AppendUint16(nil, uint16(len(f.name)))
	fields = binary.BigEndian.AppendUint64(fields, uint64(f.size))
	if err := o.writeHashed(append(fields, f.name...)); err != nil {
		return err
	}
	n, err := io.CopyBuffer(o, content, make([]byte, bufferSize))
	if err != nil {
		return err
	}
	if n != f.size {
		return corruptStream("%q changed while it was read", f.name)
	}
	sum := sumOf(o.one)
	o.one = nil
	return o.writeHashed(sum)
}
