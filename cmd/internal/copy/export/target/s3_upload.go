package target

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/s3/remote"
)

const (
	// uploadsFolder has an object with the name of each running multipart upload. MinIO lists uploads only by exact
	// name, and the uploads of other programs must not be aborted.
	uploadsFolder = WorkFolder + "/uploads"
	// minPartSize and maxParts are S3's limits.
	minPartSize, maxParts = 5 << 20, 10_000
	// The part size of a stream of unknown length doubles after this many parts.
	partsPerSize = 1200
	// spareParts is how many parts of minPartSize all puts together may buffer beyond S3Config.Parallel.
	spareParts = 6
	// copyPartSize keeps each server-side copy within the idle timeout.
	copyPartSize = 512 << 20
)

type partBuffer [minPartSize]byte

var partBuffers = sync.Pool{New: func() any { return new(partBuffer) }}

// readPart buffers a part, so that its request can be retried. The last part is shorter than the others, or empty.
func readPart(content *checkedReader, number int) (part []byte, err error) {
	total := content.file.Size
	size := max(minPartSize, total/maxParts+1)
	if total < 0 {
		size <<= number / partsPerSize
	} else if total < minPartSize/8 {
		size = total + 1
	}
	if size == minPartSize {
		part = partBuffers.Get().(*partBuffer)[:]
	} else {
		part = make([]byte, size)
	}
	n, _ := io.ReadFull(content, part) // ReadFull drops an error that comes with the last byte.
	if content.hasFailed() {
		return nil, content.err
	}
	return part[:n], nil
}

func releasePart(part []byte) {
	if cap(part) == minPartSize {
		partBuffers.Put((*partBuffer)(part[:minPartSize]))
	}
}

func (s *store) Put(ctx context.Context, file File, r io.Reader) error {
	err := checkNames(ctx, file.Name)
	if err == nil && file.Durable {
		err = s.Sync(ctx)
	}
	if err != nil {
		return err
	}
	content := &checkedReader{ctx: ctx, r: r, file: file}
	part, err := readPart(content, 1)
	own := int64(cap(part))
	s.buffered.Add(own)
	defer s.buffered.Add(-own)
	switch {
	case err != nil:
	case content.err == io.EOF:
		defer releasePart(part)
		err = s.writer.Put(ctx, s.prefix+file.Name, formatMtime(file.Modified), part)
	default:
		err = s.upload(ctx, file, func(u *remote.Upload) error { return s.sendParts(ctx, u, part, content) })
	}
	if content.hasFailed() {
		return content.err
	}
	return s.explain(file.Name, err)
}

// tryBuffer counts n more bytes as buffered, if they fit.
func (s *store) tryBuffer(n int64) bool {
	if s.buffered.Add(n) > int64(max(s.cfg.Parallel, 1)+spareParts)*minPartSize {
		s.buffered.Add(-n)
		return false
	}
	return true
}

// sendParts never waits for memory: one put may be fed by the progress of others, as that of a catalog is.
func (s *store) sendParts(ctx context.Context, u *remote.Upload, next []byte, content *checkedReader) (err error) {
	group, ctx := errgroup.WithContext(ctx)
	for number := 1; len(next) > 0 && err == nil; number++ {
		part := next
		send := func() error {
			defer releasePart(part)
			return u.PutPart(ctx, number, part)
		}
		if s.tryBuffer(int64(cap(part))) {
			group.Go(func() error {
				defer s.buffered.Add(-int64(cap(part)))
				return send()
			})
		} else {
			err = send()
		}
		if err = cmp.Or(err, context.Cause(ctx)); err != nil || content.err == io.EOF {
			break
		}
		next, err = readPart(content, number+1)
	}
	return cmp.Or(group.Wait(), err)
}

func (s *store) copy(ctx context.Context, from File, to string) error {
	if from.Size <= s.copyPartSize {
		return s.writer.Copy(ctx, s.prefix+from.Name, s.prefix+to)
	}
	err := s.copyInParts(ctx, from, to)
	// Google Cloud Storage copies no parts, but whole objects of any size.
	if status := remote.StatusOf(err); status == http.StatusNotImplemented || status == http.StatusBadRequest {
		return s.writer.Copy(ctx, s.prefix+from.Name, s.prefix+to)
	}
	return err
}

func (s *store) copyInParts(ctx context.Context, from File, to string) error {
	size := max(s.copyPartSize, from.Size/maxParts+1)
	return s.upload(ctx, File{Name: to, Modified: from.Modified}, func(u *remote.Upload) (err error) {
		for offset := int64(0); offset < from.Size && err == nil; offset += size {
			err = u.CopyPart(ctx, int(offset/size)+1, s.prefix+from.Name, offset, min(size, from.Size-offset))
		}
		return err
	})
}

// upload completes a multipart upload if addParts succeeds, and aborts it otherwise.
func (s *store) upload(ctx context.Context, file File, addParts func(*remote.Upload) error) error {
	record := uploadsFolder + "/" + rand.Text()
	if err := s.writer.Put(ctx, s.prefix+record, "", []byte(file.Name)); err != nil {
		return err
	}
	u, err := s.writer.BeginUpload(ctx, s.prefix+file.Name, formatMtime(file.Modified))
	if err != nil {
		if remote.IsRefusal(err) {
			_ = s.remove(ctx, record) // Otherwise the next Lock removes it.
		}
		return err
	}
	if err = addParts(u); err == nil {
		err = u.Complete(ctx)
	}
	ctx, cancel := sleep.WithGrace(ctx, cleanupTimeout)
	defer cancel()
	if err == nil || u.Abort(ctx) == nil {
		_ = s.remove(ctx, record) // Likewise.
	}
	return err
}

// abortAbandonedUploads frees the parts that killed runs have left.
func (s *store) abortAbandonedUploads(ctx context.Context) error {
	for record, err := range s.List(ctx, uploadsFolder) {
		if err != nil {
			return err
		}
		name, err := s.readWorkFile(ctx, record.Name)
		if err == nil && checkNames(ctx, name) == nil {
			err = s.explain(name, s.writer.AbortUploads(ctx, s.prefix+name))
		}
		if err == nil {
			err = s.remove(ctx, record.Name)
		}
		if err != nil {
			return fmt.Errorf("listing and aborting the multipart uploads of an interrupted run: %w", err)
		}
	}
	return nil
}
