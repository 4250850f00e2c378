//go:build scenarios

package server

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// ashlar is the path of the binary.
var ashlar string

func TestMain(m *testing.M) {
	start := cluster.PlainMain
	if tier.Includes(tier.Full) {
		start = cluster.Main
	}
	os.Exit(start(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

// needMachines skips a test unless it can have networks and mounted disks.
func needMachines(t *testing.T) {
	t.Helper()
	tier.Need(t, tier.Full)
	if err := machines.Missing(); err != nil {
		t.Skip(err)
	}
}

// newMachines returns machines with these names, on one network.
func newMachines(t *testing.T, names ...string) (all []*Machine) {
	t.Helper()
	needMachines(t)
	network, err := machines.New()
	must(t, err)
	t.Cleanup(func() { _ = network.Close() })
	for _, name := range names {
		host, err := network.Add(name)
		must(t, err)
		all = append(all, NewMachine(t, ashlar, host))
	}
	return all
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("%q is not in:\n%s", part, text)
		}
	}
}

// status is a part of what `ashlar status` prints.
type status struct {
	Redundancy int
	Paused     []string
	AtRisk     int `json:"at_risk_blocks"`
	Unreadable int `json:"unreadable_blocks"`
	Counters   struct {
		UnderReplicated int `json:"under_replicated_blocks"`
	}
	Metaservers []struct {
		Role    string
		Answers bool
	}
	Blockservers []struct{ Address, Zone, State string }
}

func (s status) voters() (n int) {
	for _, member := range s.Metaservers {
		if member.Answers && (member.Role == "leader" || member.Role == "voter") {
			n++
		}
	}
	return n
}

// hasCopies reports whether the replication factor is n, and every block has so many copies.
func (s status) hasCopies(n int) bool {
	return s.Redundancy == n && s.AtRisk == 0 && s.Counters.UnderReplicated == 0
}

func awaitStatus(m *Machine, what string, reached func(status) bool) {
	m.t.Helper()
	var text string
	if !wait.For(func() bool {
		var s status
		text, _ = m.Try("status", "-o", "json")
		return json.Unmarshal([]byte(text), &s) == nil && s.Redundancy > 0 && reached(s)
	}) {
		m.t.Fatalf("did not happen: %s\n%s", what, text)
	}
}

// awaitRefusal repeats a command until its error has part, and returns that error. The command must never succeed.
func awaitRefusal(m *Machine, part string, args ...string) string {
	m.t.Helper()
	var err error
	wait.For(func() bool {
		_, err = m.Try(args...)
		return err == nil || strings.Contains(err.Error(), part)
	})
	expect(m.t, fmt.Sprint(err), part)
	return err.Error()
}
