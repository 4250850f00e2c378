package readonly

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/ashlar/ashlar/protocol"
)

func TestARefusalKeepsAnUnknownOutcome(t *testing.T) {
	sent := &protocol.Error{Kind: protocol.Unavailable, Detail: "the store serves only reads, because of a test"}
	if !Is(sent) || !Is(Refuse("of a test")) || Is(protocol.Errorf(protocol.Unavailable, "no leader")) {
		t.Error("refusals are not told from other errors")
	}
	for mayHaveRun, kind := range map[bool]protocol.Kind{false: protocol.Unavailable, true: protocol.UnknownOutcome} {
		err := Explain(sent, mayHaveRun)
		if o, ok := errors.AsType[*protocol.Obstacle](err); !ok || !o.Lasting || protocol.KindOf(err) != kind {
			t.Errorf("%v, want a lasting obstacle of the kind %v", err, kind)
		}
	}
}

func TestAWitnessAcrossRestarts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "position")
	open := func() *Witness { return OpenWitness(path, func(id string) (bool, string) { return id == "here", "" }) }
	expect := func(what string, w *Witness, other string, end Position, want bool) {
		t.Helper()
		if err := w.Admit(other, end, end.Index); (err == nil) != want {
			t.Errorf("%s: %v", what, err)
		}
	}
	w := open()
	expect("no file", w, "here", Position{2, 15}, false)
	w.Note(Position{2, 15})
	w.Note(Position{2, 3})
	w.Save()
	text, err := os.ReadFile(path)
	if string(text) != "generation 2 entry 15.\n" {
		t.Fatalf("the file has %q, %v", text, err)
	}
	expect("a current log", open(), "here", Position{2, 15}, true)
	expect("an older copy", open(), "here", Position{2, 14}, false)
	expect("a disk that was given up", open(), "here", Position{1, 99}, false)
	expect("a voter elsewhere", open(), "there", Position{2, 15}, false)

	w = open()
	w.Note(Position{1, 5})
	expect("all disks were put back, and have had a leader", w, "here", Position{1, 5}, true)

	for size := range len(text) - 1 {
		if err := os.WriteFile(path, text[:size], 0o600); err != nil {
			t.Fatal(err)
		}
		expect("a part of the file", open(), "here", Position{2, 15}, false)
	}
}

func TestAHungWitnessRefusesAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := OpenWitness(filepath.Join(t.TempDir(), "position"), nil)
		resume := make(chan struct{})
		defer close(resume)
		_ = w.waits.Do(0, func() error { <-resume; return nil })
		err := w.DuringChange(func() error {
			t.Error("the change has begun")
			return nil
		})
		if protocol.KindOf(err) != protocol.Unavailable {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestACrashDuringAChangeLeavesNoOldPosition(t *testing.T) {
	// The bubble's clock stands still during I/O, so a slow disk causes no timeout.
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "position")
		w := OpenWitness(path, nil)
		w.NoteDurably(Position{1, 5})
		err := w.DuringChange(func() error {
			w.Save()
			w.saving.Lock() // as a Save that hangs
			defer w.saving.Unlock()
			w.NoteDurably(Position{1, 6})
			if OpenWitness(path, nil).KnowsLog() {
				t.Error("the file has a position during the change")
			}
			return nil
		})
		if err != nil || !OpenWitness(path, nil).IsAheadOf(Position{1, 5}) {
			t.Errorf("the change is not saved: %v", err)
		}
		w.NoteDurably(Position{1, 7})
		if !OpenWitness(path, nil).IsAheadOf(Position{1, 6}) {
			t.Error("a change that outlasts its request is not saved")
		}
	})
}
