package table

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/protocol"
)

// health records whether a table has failed. It is also pebble's logger. It stores the
// first failure and reports it once. From then on every method of the table fails
// (*poison*). disk.go notices a failed disk before pebble does. When pebble itself cannot
// continue, it calls Fatalf and expects that to end the process. A library must not do
// that, so Fatalf returns, and pebble may panic on a goroutine of its own.
type health struct {
	dir     string
	log     *slog.Logger
	onFatal func(error)
	once    sync.Once
	failed  atomic.Pointer[error]
	// told is when the last warning about a full disk was logged, in Unix seconds.
	told atomic.Int64
}

// recordFailure stores the first failure, logs it and calls onFatal. It returns the first
// failure.
func (h *health) recordFailure(what string, err error) error {
	h.once.Do(func() {
		if pebble.IsCorruptionError(err) || protocol.KindOf(err) == protocol.Corrupt {
			err = metadamage.Classify(metadamage.Table, h.dir, err)
		}
		err := fmt.Errorf("metadata table: %s: %w", what, err)
		h.failed.Store(&err)
		h.log.Error("the metadata table failed and no longer responds", "error", err.Error())
		if h.onFatal != nil {
			go h.onFatal(err)
		}
	})
	return h.failure()
}

func (h *health) noteCorruption(i pebble.DataCorruptionInfo) {
	_ = h.recordFailure("read", metadamage.New(metadamage.Table, i.Path, i.Details))
}

func (h *health) failure() error {
	if p := h.failed.Load(); p != nil {
		return *p
	}
	return nil
}

// secondsBetweenWarnings is how many seconds pass between two warnings about a disk that
// stays full.
const secondsBetweenWarnings = 10

// noteBackgroundError handles pebble's failure to write an SSTable. A full disk is only logged, because pebble retries.
// Any other failure disables the table.
func (h *health) noteBackgroundError(err error) {
	if !IsOutOfSpace(err) {
		_ = h.recordFailure("background", err)
		return
	}
	now, last := time.Now().Unix(), h.told.Load()
	if now-last > secondsBetweenWarnings && h.told.CompareAndSwap(last, now) {
		h.log.Warn("the disk under the metadata table is full; it tries again", "error", err.Error())
	}
}

// logSlowDisk logs a disk operation that takes long. The table continues.
func (h *health) logSlowDisk(i vfs.DiskSlowInfo) {
	h.log.Warn("the disk under the metadata table is slow", "what", i.String())
}

// Infof implements pebble.Logger.
func (h *health) Infof(f string, args ...any) { h.log.Debug(fmt.Sprintf(f, args...), "part", "pebble") }

// Errorf implements pebble.Logger.
func (h *health) Errorf(f string, args ...any) {
	h.log.Warn(fmt.Sprintf(f, args...), "part", "pebble")
}

// Fatalf implements pebble.Logger. It records the failure and returns.
func (h *health) Fatalf(f string, args ...any) { _ = h.recordFailure("pebble", fmt.Errorf(f, args...)) }
