package export

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"io/fs"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
)

// Nothing is pruned before a commit, and a commit needs space. So a file holds that space back.
const (
	// reserveMargin covers the large clusters of exFAT. A target with little space gets minReserveMargin.
	reserveMargin, minReserveMargin = 1 << 20, 32 << 10
	// reservePerBucket covers a bucket's line in both copies of a run's list, without its settings.
	reservePerBucket = 1 << 10
)

// fillReserve returns target.ErrFull if the target has no space for another commit.
func (w *writer) fillReserve(ctx context.Context) error {
	body, err := json.Marshal([]any{w.manifest, w.catalogs})
	if err != nil {
		return err
	}
	needed := int64(2 * len(body))
	for _, b := range w.buckets {
		needed += int64(reservePerBucket + 2*len(b.Settings))
	}
	held, err := w.Target.Stat(ctx, target.ReserveFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, margin := range []int64{reserveMargin, minReserveMargin} {
		if held.Size >= needed+margin/2 {
			return nil
		}
		size := needed + margin
		// Random bytes take their space on a file system that compresses, too.
		err = w.Target.Put(ctx, target.File{Name: target.ReserveFile, Size: size}, io.LimitReader(rand.Reader, size))
		if !errors.Is(err, target.ErrFull) {
			break
		}
	}
	return err
}

// withReserve repeats write in the reserved space if the target is full.
func (w *writer) withReserve(ctx context.Context, write func(context.Context) error) error {
	err := write(ctx)
	if !errors.Is(err, target.ErrFull) {
		return err
	}
	if err := w.Target.Remove(ctx, target.ReserveFile); err != nil {
		return err
	}
	return write(ctx)
}

// removeRunCopies makes space in a full target without a reserve, such as one of release 0.5. It deletes the second
// copies of the runs' files, if the first is intact.
func (w *writer) removeRunCopies(ctx context.Context) error {
	for _, ref := range w.manifest.Runs.refs() {
		data, err := w.readFile(ctx, ref.File)
		if err != nil || checksum(data) != ref.SHA256 {
			continue
		}
		if err := w.files.Remove(ctx, copyOf(ref.File)); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) restoreRunCopies(ctx context.Context) error {
	for _, ref := range w.manifest.Runs.refs() {
		data, err := w.readRef(ctx, ref)
		if err == nil {
			err = w.putMetadata(ctx, copyOf(ref.File), data, true)
		}
		if err != nil && !isDamage(err) {
			return err
		}
	}
	return nil
}

func ignoreFull(err error) error {
	if errors.Is(err, target.ErrFull) {
		return nil
	}
	return err
}
