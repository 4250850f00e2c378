//go:build scenarios

package miniomove

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/wait"
)

// The states of a move.
const (
	paused  = "paused"
	blocked = "blocked"
	ended   = "ended"
)

// progress is what `ashlar minio move` prints.
type progress struct {
	State, Last, Why string
	Versions         int
	TotalVersions    int `json:"total_versions"`
	Freeing          bool
	Evidence         []string
	Steps            []struct{ Text, Choice string }

	text string
}

// findChoice returns the offered choice that begins with verb, or "".
func (p progress) findChoice(verb string) string {
	for _, step := range p.Steps {
		if strings.HasPrefix(step.Choice, verb) {
			return step.Choice
		}
	}
	return ""
}

// readProgress returns no state if the server does not respond yet.
func (w *world) readProgress() (p progress) {
	w.t.Helper()
	if !w.IsRunning() {
		w.t.Fatal("the server has ended")
	}
	out, _ := w.Command("minio", "move", "-o", "json").Output()
	_ = json.Unmarshal(out, &p)
	p.text = string(out)
	return p
}

// awaitState waits until the move is in one of these states.
func (w *world) awaitState(states ...string) (p progress) {
	w.t.Helper()
	isReached := wait.For(func() bool {
		p = w.readProgress()
		return slices.Contains(states, p.State)
	})
	if !isReached {
		w.t.Fatalf("the move is not %s: %s", strings.Join(states, " or "), p.text)
	}
	return p
}

// awaitPause waits until the move has paused or ended. It chooses to free originals if space is short.
func (w *world) awaitPause() (p progress) {
	w.t.Helper()
	isReached := wait.For(func() bool {
		p = w.readProgress()
		if free := p.findChoice("free-"); p.State == blocked && free != "" {
			w.Run("minio", "move", free)
		}
		return p.State == paused || p.State == ended
	})
	if !isReached {
		w.t.Fatalf("the move has neither paused nor ended: %s", p.text)
	}
	return p
}

// startPaused begins a move that copies nothing until it is resumed.
func (w *world) startPaused() {
	w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=pause")
	w.start(w.minio.Folders...)
	w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=")
	w.awaitState(paused)
}
