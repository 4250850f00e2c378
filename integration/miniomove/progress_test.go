//go:build scenarios

package miniomove

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
)

// The states of a move.
const (
	paused  = "paused"
	blocked = "blocked"
	ended   = "ended"
)

// progress is what `ashlar minio move` prints.
type progress struct {
	State, Last   string
	Versions      int
	TotalVersions int `json:"total_versions"`
	Freeing       bool
	Steps         []struct{ Choice string }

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
	isReached := func() bool {
		p = w.readProgress()
		return slices.Contains(states, p.State)
	}
	for last := ""; !wait.For(isReached); last = p.Last {
		if p.Last == last { // A move whose cursor advances gets more time.
			w.t.Fatalf("the move is not %s: %s", strings.Join(states, " or "), p.text)
		}
	}
	return p
}

// startOnVolume starts the server on MinIO's drives, and waits for the end of the move.
func (w *world) startOnVolume() {
	w.t.Helper()
	w.start(w.minio.Folders...)
	w.awaitState(ended)
}

// startBlocked starts a server that serves, and whose move is blocked.
func (w *world) startBlocked(parts ...string) progress {
	w.t.Helper()
	w.start(w.minio.Folders...)
	return w.awaitBlocked(parts...)
}

// awaitBlocked waits until the move is blocked, and says all these parts.
func (w *world) awaitBlocked(parts ...string) (p progress) {
	w.t.Helper()
	saysAll := func() bool {
		return p.State == blocked && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(p.text, part) })
	}
	wait.For(func() bool {
		p = w.readProgress()
		return saysAll() || p.State == ended
	})
	w.t.Log(p.text)
	if !saysAll() {
		w.t.Fatalf("the move is not blocked with %q", parts)
	}
	return p
}

// order makes a choice that a blocked move offers.
func (w *world) order(verb string, p progress) {
	w.t.Helper()
	choice := p.findChoice(verb)
	if choice == "" {
		w.t.Fatalf("%s is not offered: %s", verb, p.text)
	}
	w.Run("minio", "move", choice)
}

// followStepThatLosesData runs the command that `ashlar doctor` offers as the last resort for a blocked move.
func (w *world) followStepThatLosesData() {
	w.t.Helper()
	var doctor struct {
		Findings []struct {
			Code  string
			Steps []advice.Step
		}
	}
	out, _ := w.Command("doctor", "-o", "json").Output() // The exit code says that the store is not well.
	must(w.t, json.Unmarshal(out, &doctor))
	for _, f := range doctor.Findings {
		for _, step := range f.Steps {
			if f.Code == advice.MoveBlocked.Code() && step.LosesData {
				w.Run(strings.Fields(step.Command)[1:]...)
				return
			}
		}
	}
	w.t.Fatalf("doctor offers no way on that is marked as losing data: %s", out)
}

// startPaused begins a move that copies nothing until it is resumed. A lack of space blocks it first.
func (w *world) startPaused() {
	w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=pause")
	w.start(w.minio.Folders...)
	w.Env = append(w.Env, "ASHLAR_MINIO_MOVE=")
	w.awaitState(paused, blocked)
}
