package movein

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// bed has MinIO's drives and a cluster. Each start stands for a new process.
type bed struct {
	*testing.T
	drives []string
	client *client.Client
	mover  *Mover
	stop   func()
}

func newBed(t *testing.T, drives ...string) *bed {
	tier.Need(t, tier.CI)
	if len(drives) == 0 {
		drives, _ = miniotest.Unpack(t, "four-drives")
	}
	b := &bed{T: t, drives: drives, client: ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client(), stop: func() {}}
	t.Cleanup(func() { b.stop() })
	return b
}

// newFSDrive has these objects, each with its name as its content.
func newFSDrive(t *testing.T, paths ...string) string {
	drive := t.TempDir()
	write(t, filepath.Join(drive, ".minio.sys", "format.json"), `{"version":"1","format":"fs","id":"a","fs":{"version":"2"}}`)
	for _, path := range paths {
		write(t, filepath.Join(drive, path), path)
	}
	return drive
}

func (b *bed) start(choice string) (err error) {
	b.stop()
	b.mover, err = New(Config{Source: s3.MinIOFolders{Folders: b.drives, RootUser: miniotest.RootUser}, HasMinIOData: true, Choice: choice})
	must(b.T, err)
	if err := b.mover.Run(b.Context(), b.client, slog.New(slog.NewTextHandler(b.Output(), nil))); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(b.Context())
	var copying sync.WaitGroup
	copying.Go(func() { b.mover.Copy(ctx) })
	b.stop = func() {
		cancel()
		copying.Wait()
	}
	return nil
}

func (b *bed) await(state movestatus.State) (s movestatus.Status) {
	b.Helper()
	if !wait.For(func() bool { s = b.mover.shown.read(); return s.State == state }) {
		b.Fatalf("the move is not %s: %+v", state, s)
	}
	return s
}

func (b *bed) order(choice string) {
	b.Helper()
	_, err := b.mover.Obey(b.Context(), movestatus.Order{Choice: choice})
	must(b.T, err)
}

func (b *bed) copyUntil(name string) {
	b.Helper()
	must(b.T, b.start(movestatus.Pause))
	b.await(movestatus.Paused)
	_, err := b.mover.Obey(b.Context(), movestatus.Order{Choice: movestatus.Resume, Until: name})
	must(b.T, err)
	b.await(movestatus.Paused)
}

// awaitOffer returns the choice with verb, of a move that is blocked by cause.
func (b *bed) awaitOffer(cause, verb string) string {
	b.Helper()
	s := b.await(movestatus.Blocked)
	at := slices.IndexFunc(s.Steps, func(step movestatus.Step) bool { return strings.HasPrefix(step.Choice, verb) })
	if at < 0 || !strings.Contains(s.Why+strings.Join(s.Evidence, "\n"), cause) {
		b.Fatalf("got %+v, want %q and the offer %s", s, cause, verb)
	}
	return s.Steps[at].Choice
}

// expectOffer returns the choice with verb, of a refusal that has cause.
func expectOffer(t *testing.T, err error, cause, verb string) string {
	t.Helper()
	refusal, isRefused := errors.AsType[*Refusal](err)
	if !isRefused || !strings.Contains(refusal.Error(), cause) {
		t.Fatalf("got %v, want a refusal with %q", err, cause)
	}
	choice := regexp.MustCompile(verb + `-[0-9a-f]{8}`).FindString(strings.Join(refusal.Choices, "\n"))
	if choice == "" {
		t.Fatalf("%s is not offered: %q", verb, refusal.Choices)
	}
	return choice
}

func (b *bed) load() *record {
	rec, err := loadRecord(b.Context(), b.client)
	must(b.T, err)
	return rec
}

// change stops the move, and changes its record.
func (b *bed) change(change func(*record)) {
	b.stop()
	rec := b.load()
	change(rec)
	must(b.T, rec.save(b.Context(), b.client))
}

// readCopy returns "" if Ashlar lacks the object.
func (b *bed) readCopy(bucket, name string) string {
	object, err := b.client.Get(moving.Context(b.Context()), bucket, name)
	if isAbsent(err) {
		return ""
	}
	must(b.T, err)
	defer object.Close()
	content, err := io.ReadAll(object)
	must(b.T, err)
	return string(content)
}

// runMinIO leaves the trace that each start of MinIO does.
func (b *bed) runMinIO() {
	for _, drive := range b.drives {
		path := write(b.T, filepath.Join(drive, ".minio.sys", "tmp", "trace"), "")
		long := time.Now().Add(-time.Hour)
		must(b.T, os.Chtimes(path, long, long))
		must(b.T, os.Chtimes(filepath.Dir(path), long, long))
	}
}

func TestClientsAreAdmittedBeforeTheCopy(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "files/b", "more/c"))
	must(t, b.start(movestatus.Pause))
	if s := b.await(movestatus.Paused); s.TotalVersions != 3 || b.mover.Obstacle() != nil || b.readCopy("files", "a") != "" {
		t.Fatalf("a paused move must have counted, and copied nothing: %+v", s)
	}
	if b.load().Format == recordFormat {
		t.Error("an unfinished move has the format of a finished one")
	}
	b.copyUntil("files/a")
	must(t, b.start(""))
	if s := b.await(movestatus.Paused); s.Last != "files/a" || s.Versions != 1 || b.readCopy("files", "b") != "" {
		t.Errorf("the pause has not lasted: %+v", s)
	}
	b.order(movestatus.Resume)
	b.await(movestatus.Ended)
	if rec := b.load(); rec.Format != recordFormat || rec.Complete == "" || b.readCopy("more", "c") != "more/c" {
		t.Errorf("the move is not complete: %+v", rec)
	}
}

func TestRestartBringsNothingBack(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "more/b", "more/c"))
	b.copyUntil("more/b")
	must(t, b.client.Delete(t.Context(), "files", "a"))
	must(t, b.client.Delete(moving.Context(t.Context()), "more", "b"))
	must(t, b.start(""))
	b.order(movestatus.Resume)
	b.await(movestatus.Ended)
	if got := b.readCopy("files", "a") + b.readCopy("more", "b") + b.readCopy("more", "c"); got != "more/c" {
		t.Errorf("Ashlar has %q", got)
	}
}

func TestMoveOfAnEarlierReleaseGoesOn(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "files/b"))
	b.copyUntil("files/a")
	b.change(func(rec *record) {
		*rec = record{Format: recordFormat, Phase: copying, Seen: rec.Seen, Total: rec.Total, Passed: rec.Passed, version: rec.version}
		rec.Seen.Drives = nil
	})
	must(t, b.start(""))
	b.await(movestatus.Ended)
	if rec := b.load(); rec.Complete == "" || b.readCopy("files", "b") != "files/b" {
		t.Errorf("the move is not complete: %+v", rec)
	}
}

func TestFailedNameHoldsOnlyItsBucket(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, isRepaired := range []bool{true, false} {
		b := newBed(t)
		intact := map[string]string{}
		for _, drive := range b.drives {
			path := filepath.Join(drive, "plain", "large", "xl.meta")
			content, err := os.ReadFile(path)
			must(t, err)
			intact[path] = string(content)
			must(t, os.Truncate(path, 20))
		}
		must(t, b.start(""))
		choice := b.awaitOffer("plain/large", "skip")
		move := b.mover.Move()
		if !slices.Equal(move.Buckets(), []string{"plain"}) || !slices.Equal(move.Kept("plain"), []string{"large"}) {
			t.Fatalf("%s are moving, and %s are kept", move.Buckets(), move.Kept("plain"))
		}
		if _, err := b.mover.Obey(t.Context(), movestatus.Order{Choice: "skip-00000000"}); err == nil {
			t.Error("a choice that is not offered is accepted")
		}
		if isRepaired {
			for path, content := range intact {
				write(t, path, content)
			}
			choice = movestatus.Resume
		}
		b.order(choice)
		b.await(movestatus.Ended)
		if hasCopy := b.readCopy("plain", "large") != ""; hasCopy != isRepaired || b.load().Complete != "" {
			t.Errorf("repaired: %t, copied: %t, %+v", isRepaired, hasCopy, b.load())
		}
	}
}

func TestCursorStaysBeforeAFolderThatCannotBeListed(t *testing.T) {
	drive := newFSDrive(t, "files/a", "more/z")
	must(t, os.Symlink("unmounted", filepath.Join(drive, "linked")))
	b := newBed(t, drive)
	must(t, b.start(""))
	skip := b.awaitOffer("bucket linked", "skip")
	if last := b.load().Passed.Last; last.Bucket >= "linked" {
		t.Errorf("the cursor is at %s", last)
	}
	b.order(skip)
	b.await(movestatus.Ended)
	if b.readCopy("more", "z") == "" || b.load().Complete != "" {
		t.Errorf("the rest must be copied, and not count as all: %+v", b.load())
	}
}

func TestLostDriveIsNoRunOfMinIO(t *testing.T) {
	b := newBed(t)
	b.runMinIO()
	b.copyUntil("plain/large")
	b.change(func(rec *record) { rec.IsFreed = true })
	must(t, os.RemoveAll(b.drives[3]))
	must(t, b.start(""))
	must(t, b.client.Delete(moving.Context(t.Context()), "plain", "large"))
	b.order(movestatus.Resume)
	b.await(movestatus.Ended)
	if rec := b.load(); rec.Complete != "" {
		t.Errorf("`minio free` would delete originals without a copy: %+v", rec)
	}
}

func TestRunOfMinIOIsNoticed(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newBed(t, newFSDrive(t, "files/a", "files/b"))
	b.copyUntil("files/a")
	b.runMinIO()
	if s := b.await(movestatus.Blocked); s.Why != troubleWithMinIO.Why {
		t.Fatalf("got %+v", s)
	}
	must(t, b.start("")) // It has changed nothing.
	b.stop()

	write(t, filepath.Join(b.drives[0], "files", "c"), "new")
	must(t, os.RemoveAll(filepath.Join(b.drives[0], ".minio.sys", "tmp")))
	b.runMinIO()
	must(t, b.start(expectOffer(t, b.start(""), "MinIO has run", "keep")))
	b.order(movestatus.Resume)
	b.await(movestatus.Ended)
	if rec := b.load(); rec.Complete != "" || b.readCopy("files", "c") != "new" {
		t.Errorf("the new object must be copied, and the copy not count as all: %+v", rec)
	}
}

func TestEmptiedBucketDoesNotWaitForTheCursor(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "waste/b", "waste/c"))
	must(t, b.start(movestatus.Pause))
	b.await(movestatus.Paused)
	move := b.mover.Move()
	must(t, move.Adopt(t.Context(), "waste", "b"))
	if err := move.FinishEarly(t.Context(), "waste"); !errors.Is(err, errNotEmptied) {
		t.Fatalf("a bucket with an object: %v", err)
	}
	must(t, move.Adopt(t.Context(), "waste", "c"))
	must(t, move.FinishEarly(t.Context(), "waste"))
	_, err := b.client.DeleteBucket(t.Context(), "waste")
	must(t, err)
	must(t, b.start(""))
	b.order(movestatus.Resume)
	b.await(movestatus.Ended)
	if rec := b.load(); rec.Complete == "" || b.readCopy("waste", "b") != "" {
		t.Errorf("the move is not complete, or has brought the bucket back: %+v", rec)
	}
}

func TestVersionsThatAreDeletedByMarksLeaveNoGap(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newBed(t)
	must(t, b.start(movestatus.Pause))
	b.await(movestatus.Paused)
	move := b.mover.Move()
	o, err := move.Store().Object(t.Context(), "versioned", "a")
	must(t, err)
	for _, id := range []string{o.Versions[0].ID, "", ""} {
		if done, err := move.Delete(t.Context(), "versioned", client.Deletion{Name: "a", VersionID: id}, false); done == nil || err != nil {
			t.Fatalf("deleting %q: %v, %v", id, done, err)
		}
	}
	b.change(func(rec *record) { rec.DoubtsCopies = true })
	must(t, b.start(""))
	b.order(movestatus.Resume)
	if s := b.awaitRest(); s.State != movestatus.Ended || b.load().countUnpassed() != 0 || b.readCopy("versioned", "a") != "" {
		t.Errorf("%+v, %+v", s, b.load())
	}
}
