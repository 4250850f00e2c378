package export

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"sync"
	"syscall"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// isDamage reports whether a metadata file of the export is damaged or missing.
func isDamage(err error) bool {
	return protocol.KindOf(err) == protocol.Corrupt || protocol.KindOf(err) == protocol.NotFound || errors.Is(err, syscall.EIO)
}

// isUnavailable reports whether the target keeps failing for one file while it serves others. MinIO does so for bit rot,
// but also while a disk is away. So the file may be intact.
func isUnavailable(err error) bool {
	return protocol.KindOf(err) == protocol.Unavailable && !errors.Is(err, outage.ErrGaveUp)
}

// isDamagedRead reports whether a read may have failed because of the file's content.
func isDamagedRead(err error) bool {
	return isUndecryptable(err) || errors.Is(err, syscall.EIO) || isUnavailable(err)
}

// isUnreadable reports whether an error may concern only one file, so that another copy is worth trying.
func isUnreadable(err error) bool {
	kind := protocol.KindOf(err)
	isRefused := kind == protocol.Unauthorized || kind == protocol.ReadOnly || kind == protocol.Disk && !errors.Is(err, target.ErrUnmounted)
	return isDamage(err) || isDamagedRead(err) || isRefused
}

type hashBuffer [128 << 10]byte

var hashBuffers = sync.Pool{New: func() any { return new(hashBuffer) }}

// hashFile returns "" for a file that cannot be read. That does not prove that its content is wrong.
func (r *Reader) hashFile(ctx context.Context, file string) (string, error) {
	hash := sha256.New()
	f, err := r.files.Open(ctx, file)
	if err == nil {
		defer f.Close()
		buffer := hashBuffers.Get().(*hashBuffer)
		defer hashBuffers.Put(buffer)
		_, err = io.CopyBuffer(hash, f, buffer[:])
	}
	switch {
	case isDamagedRead(err):
		return "", context.Cause(ctx)
	case err != nil:
		return "", err
	}
	return hex.EncodeToString(hash.Sum(nil)), nil
}

func (w *writer) countDamage() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.DamagedFiles++
}
