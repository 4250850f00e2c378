package movein

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/disk/syncfs"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A committed plan is executed in one way, during the move and after it: awaitBackup, and then deleteOriginals. Both can be
// repeated.

const (
	// backupTimeout bounds the wait for a backup of the metadata.
	backupTimeout = time.Hour
	// downloadPause is the interval between two looks at the downloads that keep originals.
	downloadPause = 250 * time.Millisecond
)

// awaitBackup returns when a backup of the metadata has the copies and the plan's commit, so that a restore loses no freed object.
// It does not wait if the cluster makes no backups, or if the disks are too full for one, which only freeing can change.
func (f Free) awaitBackup(ctx context.Context) error {
	request := &pb.WorkBackupRequest{}
	for begun := time.Now(); ; {
		answer, err := admin.New(f.Client).Backup(ctx, request)
		switch failure := answer.GetFailure(); {
		case protocol.KindOf(err) == protocol.PreconditionFailed, answer.GetBackup() != nil:
			return nil
		case err != nil:
			return err
		case failure != "" && f.hasFullDisk():
			return nil
		case failure != "":
			return fmt.Errorf("%w: the metadata cannot be backed up: %s", errUnsafeToFree, failure)
		case time.Since(begun) > backupTimeout:
			return fmt.Errorf("%w: the backup of the metadata does not end", errUnsafeToFree)
		case !sleep.For(ctx, statusPause):
			return context.Cause(ctx)
		}
		request.Asked = answer.GetAsked()
	}
}

func (f Free) hasFullDisk() bool {
	for _, s := range measureVolume(f.Source.Folders, reserveOf, noCredit) {
		if s.free <= 0 {
			return true
		}
	}
	return false
}

// deleteOriginals executes a committed plan with this number. It leaves all files of the objects that clients are reading, and
// returns them by BUCKET/NAME.
func (f Free) deleteOriginals(ctx context.Context, store *miniofolder.Store, plan string, number int64) (left map[string][]planEntry, err error) {
	drives := f.Source.Folders
	if err := markFreed(drives, number); err != nil {
		return nil, err
	}
	left, outcome := executePlan(ctx, drives, plan, store.CheckStopped, f.AskServer(ctx, movestatus.Order{}))
	if outcome != nil && !errors.Is(outcome, errPlanOutdated) {
		return nil, outcome
	}
	// Only the plan knows the files of a half-deleted object, so it must outlast them.
	if err := syncDrives(drives); err != nil {
		return nil, err
	}
	return left, outcome
}

func syncDrives(drives []string) error {
	for _, drive := range drives {
		if err := syncDrive(drive); err != nil {
			return err
		}
	}
	return nil
}

func syncDrive(path string) error {
	folder, err := os.Open(path)
	if err != nil {
		return err
	}
	defer folder.Close()
	if err := syncfs.Sync(folder); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil // A power cut can then leave files behind, which loses nothing.
}

// postponed has the originals that freeing on the way has left to their downloads. If the server stops first, they stay for
// `ashlar minio free`.
type postponed struct {
	mu      sync.Mutex
	objects []postponedObject
}

type postponedObject struct {
	name   string
	store  *miniofolder.Store
	drives []string
	files  []planEntry
}

// add returns the size of the files.
func (p *postponed) add(v *verifier, left map[string][]planEntry) (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, files := range left {
		p.objects = append(p.objects, postponedObject{name, v.store, v.Source.Folders, files})
		for _, e := range files {
			bytes += e.Size
		}
	}
	return bytes
}

func (p *postponed) takeUnread(move *moving.Move) (unread []postponedObject) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.objects) == 0 {
		return nil
	}
	read := move.ListRead()
	p.objects = slices.DeleteFunc(p.objects, func(o postponedObject) bool {
		_, isRead := slices.BinarySearch(read, o.name)
		if !isRead {
			unread = append(unread, o)
		}
		return !isRead
	})
	return unread
}

func (p *postponed) deleteWhenUnread(ctx context.Context, move *moving.Move, log *slog.Logger) {
	for sleep.For(ctx, downloadPause) {
		for _, o := range p.takeUnread(move) {
			if err := o.delete(); err != nil {
				log.Warn("an original stays in MinIO's files", "item", o.name, "why", err)
			}
		}
	}
}

func (o postponedObject) delete() error {
	if err := o.store.CheckStopped(); err != nil {
		return err
	}
	for _, e := range o.files {
		if err := e.remove(o.drives); err != nil {
			return err
		}
	}
	return nil
}
