package target

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

// Not every store honors conditional writes. So each run puts a lock object with a random name, and then lists all lock
// objects. Of two concurrent runs at least one sees the other, and gives up.
//
// A run first writes that name into a local file, on which it holds a file lock. The next process that gets the file
// lock has the kernel's proof that the run has ended, and may remove its lock object.

const locksFolder = WorkFolder + "/locks"

func (s *store) Lock(ctx context.Context) (err error) {
	if s.lockName != "" {
		return lockedError(s)
	}
	defer func() {
		if err != nil {
			_ = s.unlock() // The first error says more.
		}
	}()
	host, _ := os.Hostname()
	ended, err := s.lockLocally(host)
	if err != nil {
		return err
	}
	for lock, err := range s.List(ctx, locksFolder) {
		switch {
		case err != nil:
		case lock.Name == ended || s.cfg.BreakLock:
			err = s.remove(ctx, lock.Name)
		default:
			err = s.describeLock(ctx, lock.Name)
		}
		if err != nil {
			return err
		}
	}
	s.lockName, s.lockContext = locksFolder+"/"+rand.Text(), ctx
	if f := s.localLock; f != nil {
		_, err := f.WriteAt([]byte(s.lockName), 0)
		if err = cmp.Or(err, f.Truncate(int64(len(s.lockName))), f.Sync(), durablefile.SyncDir(s.cfg.StateFolder)); err != nil {
			return protocol.Errorf(protocol.Disk, "saving the name of the lock on %s: %v", s.name, err)
		}
	}
	holder := fmt.Appendf(nil, "process %d on %s, since %s", os.Getpid(), host, time.Now().UTC().Format(time.RFC3339))
	if err := s.writer.Put(ctx, s.prefix+s.lockName, "", holder); err != nil {
		return s.explain(s.lockName, err)
	}
	if err := s.checkOnlyLock(ctx); err != nil {
		return err
	}
	return s.abortAbandonedUploads(ctx)
}

// lockLocally returns the name of the lock object of this machine's previous run. It returns none if there is no usable
// state folder, as in a read-only container. The lock object alone then excludes other runs.
func (s *store) lockLocally(host string) (ended string, err error) {
	if s.cfg.StateFolder == "" || os.MkdirAll(s.cfg.StateFolder, folderMode) != nil {
		return "", nil
	}
	// Machines may share a home folder without sharing file locks.
	name := fmt.Sprintf("%x", sha256.Sum256([]byte(host+" "+s.name)))
	file, err := os.OpenFile(filepath.Join(s.cfg.StateFolder, name), os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return "", nil
	}
	if err := lockFile(file); err != nil {
		if file.Close(); isAny(err, lockHeldErrors...) {
			return "", lockedError(s)
		}
		return "", nil
	}
	s.localLock = file
	text, err := io.ReadAll(io.LimitReader(file, maxKey))
	return string(text), err
}

func (s *store) checkOnlyLock(ctx context.Context) error {
	result := error(protocol.Errorf(protocol.Unsupported,
		"%s does not list an object that it has just stored; an export needs a store with strongly consistent listings", s.name))
	for lock, err := range s.List(ctx, locksFolder) {
		if err != nil {
			return err
		}
		if lock.Name != s.lockName {
			return s.describeLock(ctx, lock.Name)
		}
		result = nil
	}
	return result
}

func (s *store) describeLock(ctx context.Context, name string) error {
	holder, err := s.readWorkFile(ctx, name)
	if err != nil {
		return lockedError(s)
	}
	return failf(ErrLocked,
		"another export has locked %s: %.200q; wait for its end. If it was killed, run the command again there as the same user, or here with --break-lock",
		s.name, holder)
}

// Sync only checks the lock, because S3 acknowledges a change when it is durable.
func (s *store) Sync(ctx context.Context) error {
	if s.lockName == "" {
		return nil
	}
	_, found, err := s.client.Current(ctx, s.bucket, s.prefix+s.lockName)
	if err == nil && !found {
		return lostLockError(s)
	}
	return s.explain(s.lockName, err)
}

func (s *store) unlock() (err error) {
	if s.lockName != "" {
		ctx, cancel := sleep.WithGrace(s.lockContext, cleanupTimeout)
		defer cancel()
		err = s.remove(ctx, s.lockName)
	}
	if s.localLock != nil {
		err = errors.Join(err, s.localLock.Close())
	}
	s.lockName, s.localLock = "", nil
	return err
}
