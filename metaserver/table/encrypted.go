package table

import (
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/table/tablefile"
)

// encryptedFS encrypts the content of all files (package tablefile). Pebble sees only plaintext sizes and offsets. The
// type disk wraps encryptedFS, so a write that disk retries continues the same file.
type encryptedFS struct {
	vfs.FS
	key *atrest.Key
}

// encryptFS wraps a file system with encryption. If key is nil, it returns real unchanged.
func encryptFS(real vfs.FS, key *atrest.Key) vfs.FS {
	if key == nil {
		return real
	}
	return encryptedFS{real, key}
}

var errAppendOnly = errors.New("an encrypted file of the metadata table must be either read, or written once sequentially")

// Create implements vfs.FS.
func (e encryptedFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := e.FS.Create(name, c)
	if err != nil {
		return nil, err
	}
	return &encryptedFile{File: f, key: e.key, writer: tablefile.NewWriter(f, e.key)}, nil
}

// Open implements vfs.FS.
func (e encryptedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := e.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	r, err := tablefile.NewReader(f, e.key)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", name, err), f.Close())
	}
	return &encryptedFile{File: f, key: e.key, reader: r}, nil
}

// OpenReadWrite implements vfs.FS. Pebble needs it only for a cache of remote storage.
func (e encryptedFS) OpenReadWrite(string, vfs.DiskWriteCategory, ...vfs.OpenOption) (vfs.File, error) {
	return nil, errAppendOnly
}

// Stat implements vfs.FS.
func (e encryptedFS) Stat(name string) (vfs.FileInfo, error) {
	info, err := e.FS.Stat(name)
	if err != nil || info.IsDir() {
		return info, err
	}
	return contentInfo{info, tablefile.ContentSize(e.key, info.Size())}, nil
}

// Unwrap implements vfs.FS.
func (e encryptedFS) Unwrap() vfs.FS { return e.FS }

type contentInfo struct {
	vfs.FileInfo
	size int64
}

func (i contentInfo) Size() int64 { return i.size }

// encryptedFile has either a writer or a reader. Pebble uses the descriptor of the real file only for advice to the system.
type encryptedFile struct {
	vfs.File
	key    *atrest.Key
	writer *tablefile.Writer
	reader *tablefile.Reader
	// next is the offset of the next Read.
	next int64
}

func (f *encryptedFile) Write(p []byte) (int, error) {
	if f.writer == nil {
		return 0, errAppendOnly
	}
	return f.writer.Write(p)
}

func (f *encryptedFile) WriteAt([]byte, int64) (int, error) { return 0, errAppendOnly }

func (f *encryptedFile) ReadAt(p []byte, offset int64) (int, error) {
	if f.reader == nil {
		return 0, errAppendOnly
	}
	return f.reader.ReadAt(p, offset)
}

func (f *encryptedFile) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.next)
	if f.next += int64(n); n > 0 && errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

func (f *encryptedFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	switch {
	case err != nil:
		return nil, err
	case f.reader != nil && f.reader.IsEmpty():
		return contentInfo{info, 0}, nil
	}
	return contentInfo{info, tablefile.ContentSize(f.key, info.Size())}, nil
}

func (f *encryptedFile) Preallocate(offset, length int64) error {
	return f.File.Preallocate(offset, length+tablefile.HeaderSize)
}

func (f *encryptedFile) Prefetch(offset, length int64) error {
	return f.File.Prefetch(offset+tablefile.HeaderSize, length)
}

func (f *encryptedFile) SyncTo(length int64) (bool, error) {
	return f.File.SyncTo(length + tablefile.HeaderSize)
}
