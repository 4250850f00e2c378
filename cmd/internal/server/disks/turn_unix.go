//go:build unix

package disks

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// turnTimeout outlasts an examination, and ends before a start takes the disk for one that hangs.
const turnTimeout = BriefTimeout + time.Second

// turnEvery is the pause between two attempts to lock a folder.
const turnEvery = 100 * time.Millisecond

// AwaitTurn locks the folder itself, which needs no file and no write access. `ashlar doctor` holds this lock for as
// long as it has the disk's. Safety rests on the disk's lock alone, so errors are ignored.
func AwaitTurn(path string) (end func()) {
	dir, err := os.Open(path)
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(context.Background(), turnTimeout)
	defer cancel()
	for {
		err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) || !sleep.For(ctx, turnEvery) {
			return func() { _ = dir.Close() }
		}
	}
}
