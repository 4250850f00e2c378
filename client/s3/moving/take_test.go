//go:build scenarios

package moving

import (
	"context"
	"errors"
	"testing"

	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

var errCopy = errors.New("the copy has failed")

func TestTakenNameStaysAshlarsAfterADelete(t *testing.T) {
	b := newBed(t, "adopted", "other", "taken")
	b.must(b.move.Take(b.ctx, files, "taken", b.copyName))
	b.must(b.move.Take(b.ctx, files, "taken", b.refuseCopy))
	b.must(b.move.Adopt(b.ctx, files, "adopted"))
	b.expect("copies", b.list(files, ""), "taken")
	b.must(b.client.Delete(b.ctx, files, "taken"))
	b.expectAlwaysInMinIO("other")
}

func TestNamesThatAreAshlarsGetNoMark(t *testing.T) {
	b := newBed(t, "a")
	b.pass(files, "a")
	for _, name := range []string{"a", "not-in-minio"} {
		b.must(b.move.Take(b.ctx, files, name, b.refuseCopy))
		b.overwrite(name)
	}
	b.must(b.move.Keep(b.ctx, files, "a"))
	b.expect("marks", b.listMarks())
	b.expectAlwaysInMinIO()
}

func TestNameStaysMinIOsWithoutItsCopyAndItsMark(t *testing.T) {
	b := newBed(t, "a")
	if err := b.move.Take(b.ctx, files, "a", func(context.Context, miniofolder.Object) error { return errCopy }); !errors.Is(err, errCopy) {
		t.Errorf("got %v", err)
	}
	loseCluster := func(context.Context, miniofolder.Object) error { return b.move.Client().Close() }
	if b.move.Take(b.ctx, files, "a", loseCluster) == nil {
		t.Error("the name was taken without a mark")
	}
	if b.move.BeginOverwrite(b.ctx, files, "a") == nil {
		t.Error("an overwrite has begun without a mark")
	}
	b.expectAlwaysInMinIO("a")
}

func TestCopyKeepsItsLockAndItsFilesWhenTheClientGivesUp(t *testing.T) {
	b := newBed(t, "a")
	ctx, giveUp := context.WithCancel(b.ctx)
	goOn := make(chan struct{})
	err := b.move.Take(ctx, files, "a", func(ctx context.Context, o miniofolder.Object) error {
		giveUp()
		<-goOn
		return b.copyName(ctx, o)
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	b.expect("names that are being read", b.move.ListRead(), "files/a")
	if _, unlock, err := b.move.Lock(ctx, files, "a"); err == nil {
		unlock()
		t.Error("the name is not locked")
	}
	close(goOn)
	b.must(b.move.Take(b.ctx, files, "a", b.refuseCopy))
	b.expect("copies", b.list(files, ""), "a")
	b.expect("names that are being read", b.move.ListRead())
}

func TestOverwriteCountsOnlyOnceItIsCommitted(t *testing.T) {
	b := newBed(t, "answered", "committed", "copied", "failed")
	for _, name := range []string{"committed", "copied", "failed"} {
		b.must(b.move.BeginOverwrite(b.ctx, files, name))
	}
	b.overwrite("answered")
	b.must(b.importName(b.ctx, "copied"))
	b.expectInMinIO("committed", "copied", "failed")
	b.put("committed")
	b.restart()
	b.expectInMinIO("copied", "failed")
}

func TestOverwrittenNameStaysAshlarsAfterADelete(t *testing.T) {
	b := newBed(t, "a")
	b.overwrite("a")
	b.must(b.move.Take(b.ctx, files, "a", b.refuseCopy))
	b.must(b.client.Delete(b.ctx, files, "a"))
	b.expectAlwaysInMinIO()
}

func TestTakeSucceedsIfAnOverwriteHasStoppedItsCopy(t *testing.T) {
	b := newBed(t, "a")
	b.must(b.move.BeginOverwrite(b.ctx, files, "a"))
	b.must(b.move.Take(b.ctx, files, "a", func(ctx context.Context, o miniofolder.Object) error {
		b.put("a")
		return b.copyName(ctx, o)
	}))
	b.must(b.client.Delete(b.ctx, files, "a"))
	b.expectAlwaysInMinIO()
}

func TestExceptionStaysMinIOsBehindTheCursor(t *testing.T) {
	b := newBed(t, "a", "b", "c", "d")
	for _, name := range []string{"c", "a", "b"} {
		b.must(b.move.Keep(b.ctx, files, name))
	}
	b.pass(files, "d")
	b.expectAlwaysInMinIO("a", "b", "c")
	b.must(b.move.Adopt(b.ctx, files, "b"))
	b.expectAlwaysInMinIO("a", "c")
	b.expect("exceptions", b.move.Kept(files), "a", "c")
	b.pass(files, "d")
	b.expectAlwaysInMinIO("a", "c")
}

// Its mark may have been committed all the same.
func TestExceptionThatHasFailedCounts(t *testing.T) {
	b := newBed(t, "a")
	b.must(b.move.Client().Close())
	if b.move.Keep(b.ctx, files, "a") == nil {
		t.Error("the name was kept without a mark")
	}
	b.expect("exceptions", b.move.Kept(files), "a")
}
