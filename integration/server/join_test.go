//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// A store begins on loopback, and gets a second machine. Then the first is wiped.
func TestTheFirstOfTwoMachinesIsLost(t *testing.T) {
	all := newMachines(t, "one", "two")
	t.Parallel()
	one, two := all[0], all[1]
	local := one.Start("disk")
	one.Stop()
	first := one.Start("disk", "--listen", one.Address)
	c := one.S3(first, local.Key())
	load := NewLoad(t, c)
	load.Write(c, 8)

	joinWords := one.JoinWords()
	expect(t, two.Refused(append([]string{"disk"}, joinWords...)...), "needs --listen")
	line := append([]string{"disk", "--listen", two.Address}, joinWords...)
	second := two.Start(line...)
	if second.Cluster != local.Cluster || second.Machine == first.Machine || second.SecretKey != "" {
		t.Errorf("beside %+v: %+v", first, second)
	}
	awaitStatus(two, "both machines have all", func(s status) bool { return s.hasCopies(2) && len(s.Metaservers) == 2 })
	two.Stop()
	expect(t, two.Refused("disk"), "add --listen "+two.Address)
	two.Start(line...)

	one.Kill()
	must(t, os.RemoveAll(filepath.Join(one.Dir, "disk")))
	must(t, os.RemoveAll(filepath.Join(one.Dir, "home")))
	// The server listens for a limited time, in which the other machine may stand still.
	wait.Until(t, "the wiped machine is refused", func() bool {
		one.Launch("disk", "--listen", one.Address)
		wait.Until(t, "the start is decided", func() bool { return one.Output() != "" || !one.IsRunning() })
		if !one.IsRunning() {
			return true
		}
		one.Kill()
		must(t, os.RemoveAll(filepath.Join(one.Dir, "disk")))
		must(t, os.RemoveAll(filepath.Join(one.Dir, "home")))
		return false
	})
	expect(t, one.Refused("disk", "--listen", one.Address), "a second one is not created")

	command := []string{"disk", "--listen", two.Address, "--lost", first.Machine, "--accept-loss"}
	two.Stop()
	c = two.S3(two.Start(command...), local.Key())
	load.Write(c, 4)
	load.Verify(c)

	// The wiped machine joins as a new one. The flag that was left in the line does not remove it.
	one.Start(append(two.JoinWords(), "disk", "--listen", one.Address)...)
	one.Stop()
	two.Stop()
	two.Start(command...)
	one.Start("disk", "--listen", one.Address)
	awaitStatus(one, "both machines have all again", func(s status) bool { return s.hasCopies(2) && len(s.Metaservers) == 2 })
}

// All certificates of a machine expire while it is off. The fourth machine has no metaserver, and so no CA.
func TestAMachineComesBackAfterItsCertificatesHaveExpired(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	var all []*Machine
	line := []string{"disk", "--certificate-lifetime", "20s"}
	for i, zone := range []string{"one", "two", "three", "four"} {
		m := NewMachine(t, ashlar, nil)
		m.Env = append(m.Env, "ASHLAR_SERVER_ZONE="+zone)
		if all = append(all, m); i == 0 {
			m.Start(line...)
			continue
		}
		m.Start(append(all[0].JoinWords(), line...)...)
		awaitStatus(m, "the machine has joined", func(s status) bool { return len(s.Blockservers) == i+1 && (i < 2 || s.voters() == 3) })
	}
	if _, err := os.Stat(filepath.Join(all[3].Dir, "disk", "meta")); err == nil {
		t.Error("the fourth machine has a metaserver")
	}
	for _, m := range all {
		m.Stop()
	}
	for _, m := range all {
		for _, file := range []string{"login.pem", "blocks/" + join.FileName} {
			saved, err := join.Load(filepath.Join(m.Dir, "disk", file))
			must(t, err)
			wait.Until(t, file+" expires", func() bool { return !saved.IsValid(time.Now()) })
		}
	}
	for _, m := range all {
		m.Launch("disk")
	}
	for _, m := range all {
		m.Await()
		m.Run("put", "start1.out", "docs/"+filepath.Base(m.Dir))
	}
}

func TestARefusedReplacementSaysThatItsTokenIsUsed(t *testing.T) {
	all := newMachines(t, "one", "two")
	t.Parallel()
	one, two := all[0], all[1]
	one.Start("disk", "--listen", one.Address)
	two.Start(append(one.JoinWords(), "disk", "--listen", two.Address)...)
	awaitStatus(one, "both machines have a node", func(s status) bool { return s.hasCopies(2) })
	line, fresh := append(one.JoinWords(), "new", "--listen", two.Address), one.JoinWords()
	two.Stop()
	expect(t, two.Refused(line...), "--format", "token create --machine")
	expect(t, two.Refused(append(line, "--format")...), "--token: ")
	two.Start(append(fresh, "new", "--listen", two.Address, "--format")...)
}
