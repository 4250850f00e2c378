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
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

// Not every store honors conditional writes. So each run puts a lock object with a random name, and then lists all lock
// objects. Of two concurrent runs at least one sees the other, and gives up.
//
// Another run may remove a lock object only with one of two proofs that its holder cannot write any more:
//
//   - The run first writes the random name into a local file, on which it holds a file lock. The next process that gets
//     the file lock has the kernel's proof that the run has ended.
//   - The object's name ends in a date, and the run signs all its requests with that date. If the store refuses a
//     signature with this date as too old, it has fenced the run. To get a newer date, a run puts another lock object,
//     and checks that the former one is still there.

const (
	locksFolder = WorkFolder + "/locks"
	// signatureLifetime is how long S3 accepts a signature.
	signatureLifetime = 15 * time.Minute
	renewLockAfter    = 2 * time.Minute
)

// lock is the lock of one run on an S3 target.
type lock struct {
	// plain is the same target, but its requests have the present date.
	plain *store
	now   func() time.Time
	local *os.File
	// ctx lets Close wait out an outage, like the run that has taken the lock.
	ctx          context.Context
	stopRenewing func()

	mu sync.Mutex
	// id begins the names of this run's lock objects. It is empty if the run has none.
	id, holder string
	// confirmed is the lock object that was last seen to be the only one. It is empty before that.
	confirmed string
	// objects has the lock objects that may exist.
	objects []string
}

// dateOfLock returns the date in the name of a lock object. Those of releases before 0.10 have none.
func dateOfLock(name string) (time.Time, bool) {
	seconds, err := strconv.ParseInt(strings.TrimPrefix(filepath.Ext(name), "."), 10, 64)
	return time.Unix(seconds, 0), err == nil
}

func (s *store) Lock(ctx context.Context) error {
	l := s.lock
	if l.ctx != nil {
		return lockedError(s)
	}
	l.ctx = ctx
	err := l.take(ctx)
	if err == nil {
		l.keepRenewing()
		err = s.abortAbandonedUploads(ctx)
	}
	if err != nil {
		_ = l.release() // The first error says more.
	}
	return err
}

func (l *lock) take(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.plain
	host, _ := os.Hostname()
	ended, err := l.lockLocally(host)
	if err != nil {
		return err
	}
	for other, err := range s.List(ctx, locksFolder) {
		if err != nil {
			return err
		}
		hasEnded := s.cfg.BreakLock || ended != "" && strings.HasPrefix(other.Name, ended)
		if !hasEnded && !l.isFenced(ctx, other.Name) {
			return l.describe(ctx, other.Name)
		}
		if err := s.remove(ctx, other.Name); err != nil {
			return err
		}
	}
	l.id = locksFolder + "/" + rand.Text()
	l.holder = fmt.Sprintf("process %d on %s, since %s", os.Getpid(), host, l.now().UTC().Format(time.RFC3339))
	if f := l.local; f != nil {
		_, err := f.WriteAt([]byte(l.id), 0)
		if err = cmp.Or(err, f.Truncate(int64(len(l.id))), f.Sync(), durablefile.SyncDir(s.cfg.StateFolder)); err != nil {
			return protocol.Errorf(protocol.Disk, "saving the name of the lock on %s: %v", s.name, err)
		}
	}
	return l.renew(ctx)
}

// isFenced trusts a refusal only if this machine also finds the date too old. A store may have one gateway with a wrong
// clock, and it refuses a date in the future with the same code.
func (l *lock) isFenced(ctx context.Context, name string) bool {
	date, isDated := dateOfLock(name)
	isOld := isDated && l.now().Sub(date) > signatureLifetime
	return isOld && l.plain.client.RefusesDate(ctx, l.plain.bucket, l.plain.prefix+name, date)
}

// lockLocally returns the id of this machine's previous run. It returns none if there is no usable state folder, as in
// a read-only container. The lock object alone then excludes other runs.
func (l *lock) lockLocally(host string) (ended string, err error) {
	s := l.plain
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
	l.local = file
	text, err := io.ReadAll(io.LimitReader(file, maxKey))
	return string(text), err
}

// renew puts a lock object with the present date, and removes the run's other ones. The caller holds mu.
func (l *lock) renew(ctx context.Context) error {
	s, name := l.plain, fmt.Sprintf("%s.%d", l.id, l.now().Unix())
	l.objects = append(l.objects, name)
	if err := s.writer.Put(ctx, s.prefix+name, "", []byte(l.holder)); err != nil {
		return s.explain(name, err)
	}
	listed := map[string]bool{}
	for one, err := range s.List(ctx, locksFolder) {
		if err != nil {
			return err
		}
		if !strings.HasPrefix(one.Name, l.id) {
			return l.describe(ctx, one.Name)
		}
		listed[one.Name] = true
	}
	if l.confirmed != "" && !listed[l.confirmed] {
		return lostLockError(s)
	}
	if !listed[name] {
		return protocol.Errorf(protocol.Unsupported,
			"%s does not list an object that it has just stored; an export needs a store with strongly consistent listings", s.name)
	}
	l.confirmed = name
	return l.removeObjects(ctx, name)
}

func (l *lock) removeObjects(ctx context.Context, kept string) error {
	for len(l.objects) > 0 && l.objects[0] != kept {
		if err := l.plain.remove(ctx, l.objects[0]); err != nil {
			return err
		}
		l.objects = l.objects[1:]
	}
	return nil
}

// findSigningDate returns the date for a request to the target, and renews the lock if that date would be too old.
func (l *lock) findSigningDate(ctx context.Context) (time.Time, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// A renewal that has waited out an outage ends with an old date, and needs another.
	for {
		date, isLocked := dateOfLock(l.confirmed)
		if !isLocked {
			return l.now(), nil
		}
		if l.now().Sub(date).Abs() < renewLockAfter {
			return date, nil
		}
		// A run that was replaced must not disturb its successor with a lock object.
		if err := l.checkKept(ctx); err != nil {
			return time.Time{}, err
		}
		if err := l.renew(ctx); err != nil {
			return time.Time{}, err
		}
	}
}

// keepRenewing keeps the lock also while the run sends nothing to the target.
func (l *lock) keepRenewing() {
	ctx, cancel := context.WithCancel(l.ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for sleep.For(ctx, renewLockAfter) {
			_, _ = l.findSigningDate(ctx) // The run's next request meets the same error.
		}
	})
	l.stopRenewing = func() {
		cancel()
		renewing.Wait()
	}
}

func (l *lock) describe(ctx context.Context, name string) error {
	holder, err := l.plain.readWorkFile(ctx, name)
	if err != nil {
		return lockedError(l.plain)
	}
	advice := "run the command again there as the same user, or here with --break-lock"
	if _, isDated := dateOfLock(name); isDated {
		advice = "most stores end its lock within 15 minutes. To go on at once, " + advice
	}
	return failf(ErrLocked, "another export has locked %s: %.200q; wait for its end. If it was killed, %s", l.plain.name, holder, advice)
}

// Sync only checks the lock, because S3 acknowledges a change when it is durable.
func (s *store) Sync(ctx context.Context) error {
	s.lock.mu.Lock()
	defer s.lock.mu.Unlock()
	return s.lock.checkKept(ctx)
}

func (l *lock) checkKept(ctx context.Context) error {
	if l.confirmed == "" {
		return nil
	}
	s := l.plain
	_, found, err := s.client.Current(ctx, s.bucket, s.prefix+l.confirmed)
	if err == nil && !found {
		return lostLockError(s)
	}
	return s.explain(l.confirmed, err)
}

func (l *lock) release() error {
	if l.ctx == nil {
		return nil
	}
	if l.stopRenewing != nil {
		l.stopRenewing()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	ctx, cancel := sleep.WithGrace(l.ctx, cleanupTimeout)
	defer cancel()
	err := l.removeObjects(ctx, "")
	if l.local != nil {
		err = errors.Join(err, l.local.Close())
	}
	l.ctx, l.local, l.confirmed = nil, nil, ""
	return err
}
