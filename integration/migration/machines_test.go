//go:build scenarios

package migration_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// Three machines of `ashlar server` refuse a rolling upgrade, and are migrated as they start one after the other.
func TestThreeMachinesAreMigrated(t *testing.T) {
	tier.Need(t, tier.Full)
	if err := machines.Missing(); err != nil {
		t.Skip(err)
	}
	old := cluster.BuildReleased(t, t.Context(), cluster.FifthRelease)
	network, err := machines.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = network.Close() })
	var all []*server.Machine
	for _, name := range []string{"one", "two", "three"} {
		host, err := network.Add(name)
		if err != nil {
			t.Fatal(err)
		}
		m := server.NewMachine(t, old, host)
		m.Env = append(m.Env, "ASHLAR_SERVER_LISTEN="+m.Address)
		all = append(all, m)
	}
	one, two, three := all[0], all[1], all[2]
	first := one.Start("disk")
	for _, m := range all[1:] {
		m.Start(append([]string{"disk"}, one.JoinWords()...)...)
	}
	awaitDoctor := func(m *server.Machine, parts ...string) {
		t.Helper()
		var out string
		if !wait.For(func() bool {
			out, _ = m.Try("doctor")
			return containsAll(out, parts...)
		}) {
			t.Fatalf("doctor does not print %q:\n%s", parts, out)
		}
	}
	awaitDoctor(one, "All is well")
	c := one.S3(first, first.Key())
	load := server.NewLoad(t, c)
	load.Write(c, 10)

	three.Kill()
	three.SetBinary(today)
	if refusal := three.Refused("disk"); !containsAll(refusal, refusalOfOld) {
		t.Fatalf("today's server beside old ones: %s", refusal)
	}
	three.SetBinary(old)
	three.Start("disk")
	load.Write(c, 10)

	for _, m := range all {
		m.Kill()
		m.SetBinary(today)
	}
	one.Launch("disk")
	two.Launch("disk")
	awaitDoctor(one, "takes no changes until it is migrated", three.Address)
	three.Launch("disk")
	for _, m := range all {
		m.Await()
	}
	load.Write(c, 10)
	load.Verify(c)
	awaitDoctor(one, "All is well")
}

func TestMachineWithALostDiskIsMigrated(t *testing.T) {
	tier.Need(t, tier.Full)
	m := server.NewMachine(t, cluster.BuildReleased(t, t.Context(), cluster.NinthRelease), nil)
	first := m.Start("a", "b", "c")
	c := m.S3(first, first.Key())
	load := server.NewLoad(t, c)
	load.Write(c, 10)
	wait.Until(t, "two voters beside the leader", func() bool {
		out, _ := m.Try("status", "-o", "json")
		return strings.Count(out, `"role": "voter"`) == 2
	})
	lost := m.DiskID("c")
	m.Kill()
	if err := os.RemoveAll(filepath.Join(m.Dir, "c")); err != nil {
		t.Fatal(err)
	}
	m.SetBinary(today)
	m.Start("a", "b", "--lost", lost)
	load.Write(c, 10)
	load.Verify(c)
}
