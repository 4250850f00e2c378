//go:build scenarios

package moving

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestMarksStayUntilTheCursorHasPassedThem(t *testing.T) {
	b := newBed(t, "a", "b", "c", "d")
	b.overwrite("a")
	b.must(b.move.Adopt(b.ctx, files, "b"))
	b.must(b.move.Adopt(b.ctx, files, "c"))
	b.pass(files, "b")
	b.expect("marks", b.listMarks(), nameMark(files, "c", taken))
	b.expectAlwaysInMinIO("d")
	b.pass(files, "c")
	if b.move.markBytes != 0 {
		t.Errorf("marks still take %d bytes", b.move.markBytes)
	}
}

// After a crash in between, it would give the name back to MinIO.
func TestExceptionIsRemovedBeforeTheOtherMarks(t *testing.T) {
	b := newBed(t, "a")
	b.must(b.move.Keep(b.ctx, files, "a"))
	b.overwrite("a")
	b.must(b.move.Adopt(b.ctx, files, "a"))
	findSent := b.recordRequests()
	b.pass(files, "a")
	find := func(k kind) int { return findSent(nameMark(files, "a", k)) }
	if at := find(kept); at < 0 || at > min(find(overwritten), find(taken)) {
		t.Errorf("the marks are removed at the bytes %d, %d and %d", at, find(overwritten), find(taken))
	}
}

func TestMarkOfAnotherReleaseStopsTheStart(t *testing.T) {
	b := newBed(t, "a")
	b.must(errorOf(b.client.Put(b.ctx, protocol.GatewayBucket, markPrefix+"files/unknown/1", strings.NewReader(""))))
	b.expectError(errorOf(Open(b.ctx, Config{Client: b.client, Store: b.store})), protocol.Unsupported, "use the release that has begun the move")
}

func TestLimitOfMarksRefusesOnlyNewNames(t *testing.T) {
	b := newBed(t, "kept", "new")
	b.must(b.move.Keep(b.ctx, files, "kept"))
	b.move.markBytes = maxMarkBytes / 2
	if b.move.HasSpareMarks() {
		t.Error("background work may use the half that is kept for clients")
	}
	b.move.markBytes = maxMarkBytes
	for _, err := range []error{
		b.move.Take(b.ctx, files, "new", b.refuseCopy), b.move.Keep(b.ctx, files, "new"), b.move.BeginOverwrite(b.ctx, files, "new"),
	} {
		b.expectError(err, protocol.Busy, "too many names")
	}
	b.must(b.move.Adopt(b.ctx, files, "kept"))
	b.expectAlwaysInMinIO("new")
}

// The files of these names may be freed ahead of the cursor.
func TestChangedNamesAreThoseThatClientsHaveTaken(t *testing.T) {
	b := newBed(t, "a", "b", "begun", "kept")
	b.must(b.move.Keep(b.ctx, files, "kept"))
	b.must(b.move.BeginOverwrite(b.ctx, files, "begun"))
	b.must(b.move.Adopt(b.ctx, files, "b"))
	first, step := b.move.ListChanged(0)
	b.overwrite("a")
	second, _ := b.move.ListChanged(step)
	if !slices.Equal(first, []Position{{files, "b"}}) || !slices.Equal(second, []Position{{files, "a"}}) {
		t.Errorf("got %q, and then %q", first, second)
	}
	isUntouched := func(name string) bool { return !b.move.IsTaken(files, name) }
	b.expect("taken names", slices.DeleteFunc([]string{"a", "b", "begun", "kept"}, isUntouched), "a", "b")
}
