package movein

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// takeAway moves a file or a folder out of MinIO's drives, and returns the function that puts it back.
func takeAway(t *testing.T, path string) (putBack func()) {
	away := filepath.Join(t.TempDir(), "away")
	must(t, os.Rename(path, away))
	return func() {
		must(t, os.RemoveAll(path))
		must(t, os.Rename(away, path))
	}
}

// awaitRest returns the status once a resumed move no longer counts or copies.
func (b *bed) awaitRest() (s movestatus.Status) {
	wait.For(func() bool {
		s = b.mover.shown.read()
		return s.State != movestatus.Copying && s.State != movestatus.Counting
	})
	return s
}

// unmount leaves a link that leads nowhere.
func unmount(t *testing.T, path string) (mount func()) {
	mount = takeAway(t, path)
	must(t, os.Symlink("unmounted", path))
	return mount
}

func TestCursorDoesNotPassAnUnmountedFolder(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, c := range []struct{ cursor, folder string }{{"files/a", "files"}, {"files/a", "files/dir"}, {"files/dir/b", "files/dir"}} {
		b := newBed(t, newFSDrive(t, "files/a", "files/dir/b", "files/dir/c", "files/z", "more/a"))
		b.copyUntil(c.cursor)
		mount := unmount(t, filepath.Join(b.drives[0], c.folder))
		b.order(movestatus.Resume)
		if s := b.awaitRest(); s.State != movestatus.Blocked || s.Last != c.cursor {
			t.Errorf("%+v: the move has passed objects that it has not seen: %+v", c, s)
			continue
		}
		mount()
		b.order(movestatus.Resume)
		if s := b.await(movestatus.Ended); s.LeftOut > 0 || b.readCopy("files", "dir/c") == "" {
			t.Errorf("%+v: the rest of the folder is not copied: %+v", c, s)
		}
	}
}

func TestSkippedFolderDoesNotTakeTheCursorBack(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "files/b", "more/a"))
	b.copyUntil("files/a")
	unmount(t, filepath.Join(b.drives[0], "files"))
	b.order(movestatus.Resume)
	skip := b.awaitOffer("bucket files", "skip")
	b.change(func(rec *record) { rec.IsPaused = true })
	must(t, b.start(skip))
	b.await(movestatus.Paused)
	_, err := b.mover.Obey(t.Context(), movestatus.Order{Choice: movestatus.Resume, Until: "files/z"})
	must(t, err)
	if s := b.await(movestatus.Paused); s.Last != "files/a" || s.LeftOut != 1 {
		t.Errorf("got %+v", s)
	}
}

func TestMoveOutlivesADriveWithoutARestart(t *testing.T) {
	b := newBed(t)
	b.copyUntil("plain/a")
	takeAway(t, b.drives[3])
	b.order(movestatus.Resume)
	if s := b.awaitRest(); s.State != movestatus.Ended || b.readCopy("plain", "large") == "" {
		t.Errorf("got %+v", s)
	}
}

func TestDriveThatFailsDuringABatchNeedsNoOperator(t *testing.T) {
	b := newBed(t)
	b.copyUntil("plain/a")
	b.stop()
	takeAway(t, b.drives[3])
	batch := &batcher{run: b.mover.unfinished}
	batch.unlisted.add("bucket plain", "a drive has disappeared")
	if err := batch.end(t.Context()); err == nil || strings.Contains(err.Error(), "cannot be listed") {
		t.Errorf("got %v, want an error after which the move tries again", err)
	}
}

func TestObjectsThatVanishAreReported(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "files/b", "files/c"))
	b.copyUntil("files/a")
	takeAway(t, filepath.Join(b.drives[0], "files", "b"))
	b.order(movestatus.Resume)
	if s := b.awaitRest(); s.State != movestatus.Blocked {
		t.Fatalf("got %+v", s)
	}
	b.order(b.awaitOffer("1 object version: neither", "skip"))
	for range 2 {
		if s := b.await(movestatus.Ended); s.LeftOut != 1 {
			t.Errorf("the end does not show the loss: %+v", s)
		}
		must(t, b.start(""))
	}
}

func TestAFailedNameHidesNoObjectsThatVanish(t *testing.T) {
	drive := newFSDrive(t, "files/a", "files/b", "files/c", "files/d")
	b := newBed(t, drive)
	b.copyUntil("files/a")
	takeAway(t, filepath.Join(drive, "files", "c"))
	write(t, filepath.Join(drive, ".minio.sys", "buckets", "files", "b", "fs.json"), "damaged")
	b.order(movestatus.Resume)
	b.order(b.awaitOffer("files/b", "skip"))
	if s := b.awaitRest(); s.State != movestatus.Blocked {
		t.Fatalf("got %+v", s)
	}
	b.order(b.awaitOffer("1 object version: neither", "skip"))
	if s := b.await(movestatus.Ended); s.LeftOut != 2 {
		t.Errorf("the end does not show both losses: %+v", s)
	}
}

func TestOriginalThatTheCursorHasMissedIsNotFreed(t *testing.T) {
	drive := newFSDrive(t, "files/a", "files/b", "files/c", "files/d")
	b := newBed(t, drive)
	b.copyUntil("files/a")
	putBack := takeAway(t, filepath.Join(drive, "files", "b"))
	b.copyUntil("files/c")
	putBack()
	b.stop()
	r := b.mover.unfinished
	r.hasFilled = true // Like the choice to free, this makes it count again.
	must(t, r.checkSpace(t.Context()))
	if r.record.hasCopiedAllPassed() {
		t.Error("freeing would take the missed object for one that a client has deleted")
	}
	must(t, b.start(""))
	b.order(movestatus.Resume)
	if s := b.awaitRest(); s.State != movestatus.Blocked {
		t.Errorf("the second count has hidden the loss: %+v, %+v", s, b.load())
	}
}
