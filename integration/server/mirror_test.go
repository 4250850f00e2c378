//go:build scenarios

package server

import (
	"encoding/json"
	"fmt"

	"github.com/ashlar/ashlar/integration/wait"
)

// readMirror returns the state of the mirror in the leader's status, which is "" without a mirror.
func readMirror(m *Machine) (state string, err error) {
	var s struct {
		Cluster string
		Mirror  struct{ State string }
	}
	text, err := m.Try("status", "-o", "json")
	if json.Unmarshal([]byte(text), &s) != nil || s.Cluster == "" {
		return "", fmt.Errorf("no status: %w", err)
	}
	return s.Mirror.State, nil
}

func awaitMirror(m *Machine, want string) {
	m.t.Helper()
	if !wait.For(func() bool {
		state, err := readMirror(m)
		return err == nil && state == want
	}) {
		text, _ := m.Try("status")
		m.t.Fatalf("the mirror is not %q:\n%s", want, text)
	}
}
