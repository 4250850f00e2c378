// Package target is the storage under an export: a folder or a prefix in an S3 store, optionally encrypted with age.
// It stores named files, and knows neither buckets nor catalogs.
//
// Invariants:
//
//   - A put is atomic for a killed process. After a power cut, only changes that a Sync has covered can be trusted.
//   - No name and no symbolic link leads out of the target.
//   - A lock is taken over only if the kernel proves that its holder has ended, if the store proves that it refuses the
//     holder's requests, or on the operator's order.
package target

import (
	"context"
	"io"
	"io/fs"
	"iter"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// WorkFolder holds the lock and temporary files.
	WorkFolder = ".ashlar-work"
	// ReserveFile holds space back for a commit. It is the only name in WorkFolder that callers may use.
	ReserveFile = WorkFolder + "/reserve"
	// UnknownSize is the File.Size of a stream whose length is not known in advance.
	UnknownSize = -1
	// maxSegment is the limit of common file systems, and of S3 stores that keep objects in them.
	maxSegment = 255
)

// Target stores files under relative names with slashes. Its methods are safe for concurrent use, except Lock and Close.
type Target interface {
	// Name returns the absolute path or the URL. It has no secret.
	Name() string
	// Put stores r up to io.EOF, and replaces any file of that name. If r fails or has another size, nothing changes.
	Put(ctx context.Context, f File, r io.Reader) error
	// Open, Stat and Move return fs.ErrNotExist unless the name is that of a regular file.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	Stat(ctx context.Context, name string) (File, error)
	// Move keeps the date, and replaces any file. In an S3 store, an interrupted move can leave both names.
	Move(ctx context.Context, from, to string) error
	// Copy is like a Put of the file from, but sends no content. A folder makes a hard link, and an S3 store keeps the
	// date of from. The error is errors.ErrUnsupported if the target can do neither.
	Copy(ctx context.Context, from string, to File) error
	// Remove accepts a missing file. Like Move, it also removes folders that become empty.
	Remove(ctx context.Context, name string) error
	// List returns the files in a folder and below, in no order, and without WorkFolder. The top folder is "". It
	// includes links and special files. An S3 store gives the time of the upload as the date.
	List(ctx context.Context, folder string) iter.Seq2[File, error]
	// FindParent returns the nearest folder or URL above the target that has one of these files, or "". It skips those
	// that it cannot read.
	FindParent(ctx context.Context, names []string) string
	// Sync makes all finished changes durable. It fails if the lock was lost.
	Sync(ctx context.Context) error
	// Lock excludes other writers until Close, and removes the temporary data of killed runs. It does not wait.
	Lock(ctx context.Context) error
	Limits() Limits
	Close() error
}

// File describes a file in a target.
type File struct {
	Name string
	Size int64
	// Modified may be zero in a put, which means now.
	Modified time.Time
	// Durable makes a put atomic also for a power cut, and durable when it returns.
	Durable bool
}

// Limits says which names a target can hold.
type Limits struct {
	// Folder is false for an S3 store.
	Folder bool
	// MaxName bounds a whole name, and MaxSegment each part between slashes, in bytes.
	MaxName, MaxSegment int
}

func checkNames(ctx context.Context, names ...string) error {
	for _, name := range names {
		if !fs.ValidPath(name) || name == "." || isWorkFile(name) && name != ReserveFile {
			return failf(ErrBadName, "file name %s must be a clean relative path outside %s", protocol.Quote(name), WorkFolder)
		}
	}
	return context.Cause(ctx)
}

func isWorkFile(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	return strings.EqualFold(top, WorkFolder)
}

// checkedReader enforces the size of a stream. It keeps the stream's error, which must not be taken for one of the target.
type checkedReader struct {
	ctx  context.Context
	r    io.Reader
	file File
	done int64
	err  error
}

func (c *checkedReader) Read(p []byte) (int, error) {
	if c.err == nil {
		c.err = context.Cause(c.ctx)
	}
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.r.Read(p)
	if c.done += int64(n); c.file.Size >= 0 && (c.done > c.file.Size || err == io.EOF && c.done < c.file.Size) {
		err = protocol.Errorf(protocol.ShortBody, "the content of %s must have %d bytes, but %d were read",
			protocol.Quote(c.file.Name), c.file.Size, c.done)
	}
	c.err = err
	return n, err
}

func (c *checkedReader) hasFailed() bool { return c.err != nil && c.err != io.EOF }
