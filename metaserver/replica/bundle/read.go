package bundle

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// Check examines the header of a stream before any file is written.
type Check func(Header) error

// Unpack unpacks a snapshot stream into the folder, which must be empty. It returns no error only if all files are
// complete, verified and durable, and the stream ends after the trailer. After an error, the folder's content must be
// discarded.
func (d Folder) Unpack(r io.Reader, check Check) (Header, error) {
	in := &verified{r: bufio.NewReaderSize(r, bufferSize), hashes: hashes{all: protocol.NewHasher()}, key: d.Key}
	h, err := in.readHeader()
	if err != nil {
		return Header{}, err
	}
	if err := check(h); err != nil {
		return Header{}, err
	}
	root, err := os.OpenRoot(d.Dir)
	if err != nil {
		return Header{}, err
	}
	defer root.Close()
	previous := ""
	for range h.files {
		previous, err = in.readFile(root, previous)
		if err == nil && d.Resume != nil && d.Resume.Verified != nil {
			err = d.Resume.Verified(previous)
		}
		if err != nil {
			return Header{}, err
		}
	}
	if err := in.readTrailer(); err != nil {
		return Header{}, err
	}
	if _, err := in.r.ReadByte(); !errors.Is(err, io.EOF) {
		return Header{}, corruptStream("has trailing data")
	}
	return h, durablefile.SyncDir(d.Dir)
}

// Verify reads a stream without storing it. It returns the length of the stream, and a reader of what follows.
func Verify(r io.Reader) (h Header, size int64, rest io.Reader, err error) {
	in := &verified{r: bufio.NewReaderSize(r, bufferSize), hashes: hashes{all: protocol.NewHasher()}}
	if h, err = in.readHeader(); err != nil {
		return h, 0, nil, err
	}
	previous := ""
	for range h.files {
		if previous, err = in.readFile(nil, previous); err != nil {
			return h, 0, nil, err
		}
	}
	err = in.readTrailer()
	return h, in.size, in.r, err
}

// verified hashes the bytes that are read through it.
type verified struct {
	r *bufio.Reader
	hashes
	// size is how many bytes were read.
	size int64
	// key encrypts the files that are unpacked.
	key *atrest.Key
}

func (v *verified) Read(p []byte) (int, error) {
	n, err := v.r.Read(p)
	v.size += int64(n)
	v.add(p[:n])
	return n, err
}

func (v *verified) readHeader() (Header, error) {
	h, err := ReadHeader(v)
	v.inParts = h.inParts
	return h, err
}

// follows reports whether a file may come after the one called previous, which is empty at first.
func (v *verified) follows(name, previous string) bool {
	if v.inParts && previous != "" && isTable(name) != isTable(previous) {
		return isTable(previous)
	}
	return name > previous
}

func (v *verified) readBytes(n int) ([]byte, error) {
	b := make([]byte, n)
	if _, err := io.ReadFull(v, b); err != nil {
		return nil, corruptStream("ends early: %w", err)
	}
	return b, nil
}

// readFile reads the next file and returns its name, which must come after previous. It
// unpacks the file into root, unless root is nil.
func (v *verified) readFile(root *os.Root, previous string) (string, error) {
	v.one = protocol.NewHasher()
	fields, err := v.readBytes(fieldsSize)
	if err != nil {
		return "", err
	}
	length, size := binary.BigEndian.Uint16(fields), binary.BigEndian.Uint64(fields[2:])
	if length > MaxName || size > 1<<62 {
		return "", corruptStream("impossible file")
	}
	b, err := v.readBytes(int(length))
	if err != nil {
		return "", err
	}
	name := string(b)
	if err := checkName(name); err != nil {
		return "", err
	}
	if !v.follows(name, previous) {
		return "", corruptStream("%q after %q", name, previous)
	}
	if err := v.unpackFile(root, name, int64(size)); err != nil {
		return "", err
	}
	sum := sumOf(v.one)
	v.one = nil
	if said, err := v.readBytes(hashSize); err != nil {
		return "", err
	} else if !bytes.Equal(said, sum) {
		return "", corruptStream("%q does not match its hash", name)
	}
	return name, nil
}

func (v *verified) unpackFile(root *os.Root, name string, size int64) (err error) {
	if root == nil {
		return v.skipFile(name, size)
	}
	out, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	n, err := io.CopyBuffer(writeContent(out, v.key), io.LimitReader(v, size), make([]byte, bufferSize))
	if err != nil {
		return err
	}
	if n != size {
		return corruptStream("%q ends early", name)
	}
	return out.Sync()
}

// skipFile reads a file's bytes without storing them.
func (v *verified) skipFile(name string, size int64) error {
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, io.LimitReader(v, size), make([]byte, bufferSize))
	if err == nil && n != size {
		err = corruptStream("%q ends early", name)
	}
	return err
}

func (v *verified) readTrailer() error {
	b, err := v.readBytes(len(trailerMagic))
	if err != nil {
		return err
	}
	sum := sumOf(v.all)
	said, err := v.readBytes(hashSize)
	if err != nil {
		return err
	}
	if string(b) != trailerMagic || !bytes.Equal(said, sum) {
		return corruptStream("the stream does not match its hash")
	}
	return nil
}
