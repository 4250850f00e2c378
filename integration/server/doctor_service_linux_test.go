package server

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/tier"
)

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
	const large = "meta length > 1400"

	must(t, c.network.Drop(block.host, "ip saddr != "+meta.Address+" "+large))
	for _, m := range []*Machine{gateway.Machine, c.operator} {
		expect(t, awaitCause(m, "link-blocked", advice.ActionOpenLink).What, block.Address+":7420")
	}
	expect(t, c.operator.Run("status"), "WRONG   this machine cannot exchange data")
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
