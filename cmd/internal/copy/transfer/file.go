package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/internal/pacing/bwlimit"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxReadings limits how many times a file is read if it keeps changing during the upload.
	maxReadings = 4
	// changePause is the pause before the second reading; each further pause is twice as
	// long.
	changePause = 100 * time.Millisecond
	// timeTick exceeds the timestamp granularity of file systems. A file that changed more recently could change again
	// without a new mtime.
	timeTick = 20 * time.Millisecond
)

var (
	// ErrChanging means that the file changed during every reading.
	ErrChanging = errors.New("the file changes while it is read")
	// ErrGrowing means that the file became longer during every reading, while its
	// earlier bytes stayed the same.
	ErrGrowing = errors.New("the file grows while it is read")
)

// File is one file to put.
type File struct {
	Path         string
	Bucket, Name string
	// Once allows only one attempt. With a precondition, a second attempt after an
	// unknown outcome could fail because the first one succeeded.
	Once bool
	// Options returns the put options for the file's current attributes, which may have changed since it was listed.
	Options func(localfs.Item) []client.Option
	// Limit may be nil.
	Limit *bwlimit.Limiter
}

// PutFile stores a consistent copy of a file. If the file changes while it is read, nothing is stored, and it is read
// again. If it also changes during the last read, there are two outcomes. If the file has only grown, PutFile stores
// what it contained when it was last opened, and returns the object with ErrGrowing. Otherwise it stores nothing and
// returns ErrChanging. A failed attempt is repeated unless f.Once forbids it.
func PutFile(ctx context.Context, c *client.Client, p *terminal.Progress, f File) (client.Object, error) {
	done := p.CountPart()
	backoff := sleep.Backoff{First: changePause}
	for n := 1; ; n++ {
		last := n == maxReadings
		object, err := f.putOnce(ctx, c, done, last)
		switch {
		case !errors.Is(err, ErrChanging):
			return object, err
		case last:
			return object, fmt.Errorf("%w: it was read %d times, and nothing of that was stored; copy it when nobody writes to it", ErrChanging, n)
		}
		if !backoff.Wait(ctx, n-1) {
			return object, context.Cause(ctx)
		}
	}
}

func (f File) putOnce(ctx context.Context, c *client.Client, done func(int64), mayGrow bool) (client.Object, error) {
	file, err := openSteady(ctx, f.Path, mayGrow)
	if err != nil {
		return client.Object{}, err
	}
	defer file.Close()
	opts := append(f.Options(localfs.ItemOf(f.Path, file.before)), client.WithProgress(done))
	var object client.Object
	try := func() (client.Object, error) {
		if err := file.rewind(); err != nil {
			return client.Object{}, err
		}
		return c.Put(ctx, f.Bucket, f.Name, limitedFile{file, func(n int) error { return f.Limit.Wait(ctx, n) }}, opts...)
	}
	if f.Once {
		object, err = try()
	} else {
		object, err = storeOnce(ctx, c, f.Bucket, f.Name, try, file.isStoredAs)
	}
	if err == nil && file.grew {
		err = fmt.Errorf("%w: the %d bytes that it had when it was opened are stored", ErrGrowing, object.Size)
	}
	return object, err
}

// steadyFile is a file whose Read returns ErrChanging if the file has changed since it was
// opened.
type steadyFile struct {
	*os.File
	before fs.FileInfo
	// first hashes the bytes read, and is set only if the file is allowed to grow. The upload then stops at the size
	// that the file had when opened, and the hash verifies that those bytes have not changed.
	first *protocol.Hasher
	left  int64
	grew  bool
}

func openSteady(ctx context.Context, path string, mayGrow bool) (*steadyFile, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	before, err := f.Stat()
	if err == nil && time.Since(before.ModTime()).Abs() < timeTick {
		sleep.For(ctx, timeTick)
		if err = context.Cause(ctx); err == nil {
			before, err = f.Stat()
		}
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	s := &steadyFile{File: f, before: before}
	if mayGrow && before.Size() > 0 {
		s.first = protocol.NewHasher()
	}
	return s, nil
}

func (s *steadyFile) isStoredAs(o client.Object) bool {
	digest, err := localfs.HashReader(io.NewSectionReader(s.File, 0, s.before.Size()))
	return err == nil && digest == o.Digest
}

func (s *steadyFile) rewind() error {
	if s.first != nil {
		s.first, s.left = protocol.NewHasher(), s.before.Size()
	}
	_, err := s.Seek(0, io.SeekStart)
	return err
}

// Read checks after each part whether the file has changed. So it does not read the rest
// of a large file in vain.
func (s *steadyFile) Read(p []byte) (int, error) {
	if s.first != nil {
		return s.readGrowing(p)
	}
	n, err := s.File.Read(p)
	if err != nil && err != io.EOF {
		return n, err
	}
	now, failed := s.Stat()
	switch {
	case failed != nil:
		return n, failed
	case hasChanged(s.before, now):
		return n, ErrChanging
	}
	if err == io.EOF {
		// The path may have been replaced by a different file during the read.
		there, failed := os.Stat(s.Name())
		if failed == nil && !os.SameFile(there, s.before) {
			return n, ErrChanging
		}
	}
	return n, err
}

func hasChanged(before, now fs.FileInfo) bool {
	return now.Size() != before.Size() || !now.ModTime().Equal(before.ModTime())
}

func (s *steadyFile) readGrowing(p []byte) (int, error) {
	if s.left == 0 {
		return 0, s.endGrowing()
	}
	n, err := s.File.Read(p[:min(int64(len(p)), s.left)])
	s.first.Write(p[:n])
	s.left -= int64(n)
	if err == io.EOF && s.left > 0 {
		err = ErrChanging
	}
	return n, err
}

// endGrowing returns io.EOF if the file has not changed, or if bytes were only added at its
// end. Then the bytes that were read are the whole file at the moment when it was opened.
func (s *steadyFile) endGrowing() error {
	now, err := s.Stat()
	if err != nil {
		return err
	}
	if !hasChanged(s.before, now) {
		return io.EOF
	}
	if now.Size() <= s.before.Size() {
		return ErrChanging
	}
	again, err := localfs.HashReader(io.NewSectionReader(s.File, 0, s.before.Size()))
	if err != nil {
		return err
	}
	if again != s.first.Sum() {
		return ErrChanging
	}
	s.grew = true
	return io.EOF
}

// limitedFile is a file whose Read waits for a limiter.
type limitedFile struct {
	*steadyFile
	wait func(n int) error
}

func (f limitedFile) Read(p []byte) (int, error) {
	n, err := f.steadyFile.Read(p)
	if stopped := f.wait(n); stopped != nil {
		return n, stopped
	}
	return n, err
}
