//go:build scenarios

package moving

import (
	"context"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
)

func TestReaderHoldsItsFilesBehindTheCursor(t *testing.T) {
	b := newBed(t, "a")
	first, err := b.move.Find(b.ctx, files, "a")
	b.must(err)
	second, err := b.move.Find(b.ctx, files, "a")
	b.must(err)
	b.must(errorOf(b.move.Find(b.ctx, files, "absent")))
	b.pass(files, "a")
	b.must(b.move.AwaitViews(b.canceled())) // A slow download does not stop the move.
	first.Release()
	first.Release()
	b.expect("names that are being read", b.move.ListRead(), "files/a")
	second.Release()
	b.expect("names that are being read", b.move.ListRead())
}

func TestReadsUseTheReplacedStore(t *testing.T) {
	b := newBed(t, "a")
	b.store = openDrive(t, "a", "on-the-drive-that-is-back")
	b.move.ReplaceStore(b.store)
	b.expectInMinIO("a", "on-the-drive-that-is-back")
}

func TestViewKeepsItsMomentAndIsAwaited(t *testing.T) {
	b := newBed(t, "a", "b", "c")
	changes := map[string]func(){
		"a": func() { b.pass(files, "a") },
		"b": func() { b.must(b.move.Adopt(b.ctx, files, "b")) },
		"c": func() { b.overwrite("c") },
	}
	for _, name := range []string{"a", "b", "c"} {
		before := b.move.View(files)
		changes[name]()
		after := b.move.View(files)
		if before.IsAshlars(name) || !after.IsAshlars(name) {
			t.Errorf("%s is Ashlar's before: %v, and after: %v", name, before.IsAshlars(name), after.IsAshlars(name))
		}
		if b.move.AwaitViews(b.canceled()) == nil {
			t.Errorf("the files of %s could be freed under a listing", name)
		}
		before.Close()
		b.must(b.move.AwaitViews(b.canceled()))
		after.Close()
	}
}

func TestViewKeepsTheMarksThatTheCursorHasRemoved(t *testing.T) {
	b := newBed(t, "a")
	b.must(b.move.Adopt(b.ctx, files, "a"))
	view := b.move.View(files)
	defer view.Close()
	ctx, giveUp := context.WithCancel(b.ctx)
	defer giveUp()
	passed := make(chan error, 1)
	go func() { passed <- b.move.Pass(ctx, Position{files, "a"}) }()
	wait.Until(t, "the mark is removed", func() bool { return len(b.listMarks()) == 0 })
	giveUp()
	if err := <-passed; err == nil || !view.IsAshlars("a") {
		t.Errorf("the cursor has not waited for the view: %v", err)
	}
}

func TestViewKeepsItsExceptions(t *testing.T) {
	b := newBed(t, "a", "b/1", "b/2", "b/3", "c")
	for _, name := range []string{"b/1", "b/2", "c"} {
		b.must(b.move.Keep(b.ctx, files, name))
	}
	b.pass(files, "b/2")
	view := b.move.View(files)
	b.must(b.move.Keep(b.ctx, files, "b/3"))
	b.expect("passed exceptions", view.Kept(""), "b/1", "b/2")
	b.expect("exceptions with a prefix", view.Kept("b/2"), "b/2")
	b.expect("all exceptions", view.kept, "b/1", "b/2", "c")
	view.Close()

	b.must(b.move.Adopt(b.ctx, files, "b/1"))
	view = b.move.View(files)
	defer view.Close()
	b.pass(files, "b/2")
	b.expect("passed exceptions", view.Kept(""), "b/1", "b/2")
	b.expect("present exceptions", b.move.Kept(files), "b/2", "b/3", "c")
}
