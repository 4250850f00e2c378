//go:build scenarios

package server

import (
	"bufio"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
)

// readFirstUpdate returns the first line that `ashlar status --watch` prints.
func readFirstUpdate(m *Machine) string {
	watch := m.Command("status", "--watch")
	out, err := watch.StdoutPipe()
	must(m.t, err)
	must(m.t, watch.Start())
	limit := time.AfterFunc(wait.Limit, func() { _ = watch.Process.Kill() })
	defer limit.Stop()
	line, err := bufio.NewReader(out).ReadString('\n')
	_ = watch.Process.Kill()
	_ = watch.Wait()
	must(m.t, err)
	return line
}

// Each fault lets the small requests of the leader pass, so it finds nothing wrong by itself.
func TestDoctorSaysThatAllIsWellOnlyBesideServedClients(t *testing.T) {
	c := newSingleRoles(t)
	meta, block, gateway := c.addMachine("meta"), c.addMachine("block"), c.addMachine("gateway")
	c.startMetaserver(meta, "meta", "--redundancy", "1", "--quorum", "1")
	c.startBlockserver(block, "--data", "blocks")
	gateway.line = slices.Concat([]string{"s3", "--listen", gateway.Address, "--join", c.admin()}, notifyIntoFile)
	gateway.launch("--token", c.createToken("gateway"))
	gateway.AwaitSuccess("doctor")
	c.operator.AwaitSuccess("doctor")
	expect(t, c.operator.Run("status", "--stale"), "All is well")
	if line := readFirstUpdate(c.operator); strings.Contains(line, "WRONG") {
		t.Error(line)
	}
	const large = "meta length > 1400"

	must(t, c.network.Drop(block.host, "ip saddr != "+meta.Address+" "+large))
	for _, m := range []*Machine{gateway.Machine, c.operator} {
		expect(t, awaitCause(m, "link-blocked", advice.ActionOpenLink).What, block.Address+":7420")
	}
	expect(t, c.operator.Run("status"), "WRONG   this machine cannot exchange data")
	expect(t, c.operator.Run("status", "--stale"), "WRONG   this machine cannot exchange data")
	expect(t, c.operator.Run("status", "-o", "json"), "link-blocked")
	expect(t, readFirstUpdate(c.operator), "WRONG: this machine cannot exchange data")
	awaitMessage(gateway.Machine, "BEGAN link-blocked (critical")
	must(t, c.network.Heal())

	must(t, c.network.Drop(meta.host, "ip saddr "+c.operator.Address+" "+large))
	expect(t, awaitCause(c.operator, "leader-unreachable", advice.ActionOpenLink).Steps[0].Text, meta.Address+":7400", "MTU")
	must(t, c.network.Heal())

	// The gateway's machine has no login.
	block.Stop()
	expect(t, awaitCause(gateway.Machine, "blockserver-silent", advice.ActionStartServer).What, block.Address)
}

func TestDoctorReportsNoOutageIfOnlyTheLeaderMissesTheBlockservers(t *testing.T) {
	c := newSingleRoles(t)
	meta, one, two := c.addMachine("meta"), c.addMachine("one"), c.addMachine("two")
	c.startMetaserver(meta, "meta", "--redundancy", "2", "--quorum", "2")
	for _, m := range []*singleRole{one, two} {
		c.startBlockserver(m, "--data", "blocks")
	}
	awaitNoCause(c.operator, "too-few-blockservers")
	for _, m := range []*singleRole{one, two} {
		must(t, c.network.Drop(m.host, "ip saddr "+meta.Address+" tcp dport 7420"))
	}
	expect(t, awaitCause(c.operator, "link-blocked", advice.ActionOpenLink).What, "the leader on "+meta.Address, one.Address, two.Address)
	if _, text := readFindings(c.operator); strings.Contains(text, `"critical"`) {
		t.Error(text)
	}
}

// For a while, these blockservers pass doctor's probe. But they cannot learn new versions of the metadata, so they refuse puts.
func TestDoctorReportsAnOutageIfTheBlockserversMissAllMetaservers(t *testing.T) {
	c := newSingleRoles(t)
	meta, one, two, gateway := c.addMachine("meta"), c.addMachine("one"), c.addMachine("two"), c.addMachine("gateway")
	c.startMetaserver(meta, "meta", "--redundancy", "2", "--quorum", "2")
	for _, m := range []*singleRole{one, two} {
		c.startBlockserver(m, "--data", "blocks")
	}
	gateway.line = []string{"s3", "--listen", gateway.Address, "--join", c.admin()}
	gateway.launch("--token", c.createToken("gateway"))
	gateway.AwaitSuccess("doctor")
	must(t, c.network.Drop(meta.host, "ip saddr { "+one.Address+", "+two.Address+" } tcp dport 7400"))
	meta.Stop()
	meta.launch() // A new leader sends orders at once.
	missesBoth := func(f printedFinding) bool { return f.Code == "no-write-quorum" && strings.Contains(f.What, "1, 2") }
	for _, m := range []*Machine{c.operator, gateway.Machine} {
		wait.Until(t, "doctor reports the outage at "+m.Address, func() bool {
			found, text := readFindings(m)
			if strings.Contains(text, `"link-blocked"`) {
				t.Fatalf("doctor at %s blames the leader's link instead:\n%s", m.Address, text)
			}
			return slices.ContainsFunc(found, missesBoth)
		})
	}
}

func TestDoctorDoesNotRepeatARefusedCommandLine(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("disk")
	m.Stop()
	expect(t, awaitCause(m, "server-stopped", advice.ActionStartServer).Steps[0].Command, "server")
	must(t, os.MkdirAll(filepath.Join(m.Dir, "foreign", "photos"), 0o700))
	m.Refused("disk", "foreign")
	if step := awaitCause(m, "server-stopped", advice.ActionStartServer).Steps[0]; strings.Contains(step.Command, "foreign") {
		t.Errorf("%+v", step)
	}
}

func TestARepairOnAMirrorNamesOnlyTheDamagedDisk(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	line := append([]string{"healthy", "rotten"}, notifyIntoFile...)
	m.Start(line...)
	m.Run("bucket", "create", "docs")
	m.Stop()
	overwriteFiles(m, "rotten/meta/replica/raft.db", zeroAll)
	m.Start(line...)
	awaitMessage(m, "BEGAN metadata-repaired")
	for _, text := range []string{readMessages(m), m.AwaitSuccess("doctor")} {
		expect(t, text, "damaged metadata in "+m.Dir+"/rotten/meta on ")
	}
}

// The leader finds nothing wrong, because it does not know the clocks of gateways.
func TestAGatewayNotifiesOfItsWrongClock(t *testing.T) {
	c := newSingleRoles(t)
	clock, err := machines.FindClock(ashlar)
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip(err)
	}
	must(t, err)
	gateway := c.addMachine("gateway")
	c.startMetaserver(c.addMachine("meta"), "meta", "--redundancy", "1", "--quorum", "1")
	c.startBlockserver(c.addMachine("block"), "--data", "blocks")
	gateway.line = slices.Concat([]string{"s3", "--listen", gateway.Address, "--join", c.admin()}, notifyIntoFile)
	gateway.launch("--token", c.createToken("gateway"))
	gateway.AwaitSuccess("doctor")

	must(t, clock.Shift(gateway.PID(), 20*time.Minute))
	awaitMessage(gateway.Machine, "BEGAN clock-wrong")
}
