//go:build scenarios

package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
)

func expectAbsent(m *Machine, name string) {
	m.t.Helper()
	if _, err := os.Stat(filepath.Join(m.Dir, name)); err == nil {
		m.t.Errorf("a refused start has created %s", name)
	}
}

// putObject stores an object that is too large for the metadata.
func putObject(m *Machine, name string) {
	must(m.t, os.WriteFile(filepath.Join(m.Dir, name), []byte(strings.Repeat(name, 100_000)), 0o600))
	m.AwaitSuccess("put", name, "docs/"+name)
}

// setAsideAsPrinted runs the commands of a refusal.
func setAsideAsPrinted(t *testing.T, refusal string) {
	t.Helper()
	commands := regexp.MustCompile("`((?:mv|mkdir|rm) [^`]*)`").FindAllStringSubmatch(refusal, -1)
	if len(commands) == 0 {
		t.Fatal("no way out: ", refusal)
	}
	for _, command := range commands {
		must(t, exec.Command("sh", "-c", command[1]).Run())
	}
}

func listNodeStates(s status) (states []string) {
	for _, n := range s.Blockservers {
		if n.State != "removed" {
			states = append(states, n.State)
		}
	}
	return states
}

func TestRefusedBlockserversLeaveNothingBehind(t *testing.T) {
	c := newSingleRoles(t)
	meta, m := c.addMachine("meta"), c.addMachine("block")
	metaKey := newRootKey(meta.Machine)
	c.metas = append(c.metas, meta)
	meta.LaunchRole("metaserver", "--dir", "meta", "--listen", meta.Address, "--bootstrap", "--redundancy", "1", "--quorum", "1", "--root-key-file", metaKey)
	c.operator.AwaitSuccess("login", c.admin(), "--dir", filepath.Join(meta.Dir, "meta"), "--root-key-file", metaKey)
	token, key := c.createToken("block"), newRootKey(m.Machine)
	right := map[string]string{"--data": "blocks", "--listen": m.Address, "--join": meta.Address, "--token": token, "--root-key-file": key}
	lineWith := func(flag, value string) (line []string) {
		for name, usual := range right {
			if name != flag {
				line = append(line, name, usual)
			} else if value != "" {
				line = append(line, name, value)
			}
		}
		return line
	}
	for _, slip := range []struct{ flag, value, said string }{
		{"--root-key-file", "", "requires encryption"},
		{"--token", "", "no certificate yet"},
		{"--token", c.createToken("gateway"), "for the role gateway"},
		{"--listen", "", "--listen HOST"},
		{"--join", meta.Address + ":7400", "admin port"},
		{"--data", "/proc/blocks=1GB", "cannot write"},
		{"--data", "blocks=900000TB", "capacity set for"},
	} {
		expect(t, m.RefusedRole("blockserver", lineWith(slip.flag, slip.value)...), slip.said)
		expectAbsent(m.Machine, "blocks")
	}
	expect(t, c.operator.Run("token", "list"), " 0 of 1")
	m.LaunchRole("blockserver", lineWith("", "")...)
	m.AwaitSuccess("doctor")

	t.Log("the old root key is gone")
	m.Stop()
	fresh := filepath.Join(filepath.Dir(key), "new.key")
	m.Run("root-key", "new", fresh)
	rotating := append(lineWith("--root-key-file", fresh), "--old-root-key-file", key)
	must(t, os.Rename(key, key+".kept"))
	expect(t, m.RefusedRole("blockserver", rotating...), "--old-root-key-file to rotate")
	must(t, os.Rename(key+".kept", key))
	m.LaunchRole("blockserver", rotating...)
	m.AwaitSuccess("doctor")
	m.Stop()
	must(t, os.Remove(key))
	m.LaunchRole("blockserver", rotating...)
	m.AwaitSuccess("doctor")
	expect(t, m.Log(), "remove --old-root-key-file")
}

func TestAMistypedFolderDoesNotReplaceABlockserver(t *testing.T) {
	c := newSingleRoles(t)
	m := c.addMachine("block")
	c.startMetaserver(c.addMachine("meta"), "meta", "--redundancy", "1", "--quorum", "1", "--backup-every", "0")
	awaitNodes := func(what string, states ...string) {
		awaitStatus(c.operator, what, func(s status) bool { return slices.Equal(listNodeStates(s), states) })
	}

	t.Log("the first start is mistyped")
	c.startBlockserver(m, "--data", "first")
	m.Stop()
	c.startBlockserver(m, "--data", "blocks")
	awaitNodes("the empty node has left", "up")
	must(t, os.RemoveAll(filepath.Join(m.Dir, "first")))
	m.AwaitSuccess("doctor")
	putObject(c.operator, "one")

	t.Log("a later one is")
	m.Stop()
	typo := []string{"--data", "block", "--listen", m.Address, "--join", c.admin(), "--token", c.createToken("block")}
	expect(t, m.RefusedRole("blockserver", typo...), "node 2", "--format", filepath.Join(m.Dir, "blocks"))
	expectAbsent(m.Machine, "block")
	m.pasteStart(awaitCause(m.Machine, "server-stopped", advice.ActionRestartServer).Steps[0])
	c.operator.AwaitSuccess("get", "docs/one", "back")
	m.AwaitSuccess("doctor")

	t.Log("the folder is lost, and the token still works")
	m.Stop()
	must(t, os.RemoveAll(filepath.Join(m.Dir, "blocks")))
	m.LaunchRole("blockserver", append(typo, "--format")...)
	awaitStatus(c.operator, "the new node", func(s status) bool { return len(listNodeStates(s)) == 2 })
	c.operator.AwaitSuccess("disk", "forget", "--node", "2", "--accept-loss")
	awaitNodes("it has the old one's place", "up")
	m.AwaitSuccess("doctor")

	t.Log("it is removed while it runs")
	c.operator.AwaitSuccess("node", "remove", "3", "--accept-loss")
	wait.Until(t, "it ends", func() bool { return !m.IsRunning() })
	doctor, _ := m.Try("doctor")
	expect(t, doctor, "the cluster has removed it")
}

func TestAMistypedFolderIsRefusedWithoutTokens(t *testing.T) {
	one := newSingleRoles(t).addMachine("one")
	m, node := one.Machine, NewMachine(t, ashlar, one.host)
	m.LaunchRole("metaserver", "--dir", "meta", "--bootstrap", "--redundancy", "1", "--quorum", "1")
	node.LaunchRole("blockserver", "--data", "blocks")
	putObject(m, "one")
	node.Stop()
	expect(t, node.RefusedRole("blockserver", "--data", "block"), "node 1", "--format")
	expectAbsent(node, "block")
	node.LaunchRole("blockserver", "--data", "block", "--format")
	awaitStatus(m, "the new node", func(s status) bool { return len(s.Blockservers) == 2 })
}

func TestRolesDoNotStayInAnotherClusterInSilence(t *testing.T) {
	c := newSingleRoles(t)
	other := &singleRoles{t: t, network: c.network, operator: c.addMachine("stranger").Machine}
	second, block, gateway := c.addMachine("second"), c.addMachine("block"), c.addMachine("gateway")
	c.startMetaserver(c.addMachine("first"), "meta", "--redundancy", "1", "--quorum", "1")
	other.startMetaserver(second, "meta", "--redundancy", "1", "--quorum", "1")
	other.startBlockserver(block, "--data", "blocks")
	gateway.LaunchRole("s3", "--listen", gateway.Address, "--join", other.admin(), "--token", other.createToken("gateway"))
	gateway.AwaitSuccess("doctor")

	t.Log("a token of its own cluster that is no longer valid does no harm")
	stale := other.createToken("block")
	other.operator.Run("token", "revoke", strings.Split(stale, ".")[1])
	block.Stop()
	block.launch("--token", stale)
	block.AwaitSuccess("doctor")

	for _, s := range []struct {
		m          *singleRole
		role, word string
		flags      []string
	}{
		{block, "blockserver", "block", []string{"--data", "blocks"}},
		{gateway, "s3", "gateway", nil},
		{second, "metaserver", "meta", []string{"--dir", "meta", "--require-keys"}},
	} {
		s.m.Stop()
		// The second address does not respond, so only the token proves the mistake.
		line := append(s.flags, "--listen", s.m.Address, "--join", c.admin()+","+c.operator.Address, "--token", c.createToken(s.word))
		refusal := s.m.RefusedRole(s.role, line...)
		expect(t, refusal, "belongs to cluster")
		setAsideAsPrinted(t, refusal)
		s.m.LaunchRole(s.role, line...)
	}
	awaitStatus(c.operator, "all have joined", func(s status) bool { return s.voters() == 2 && len(s.Blockservers) == 1 })
	block.AwaitSuccess("doctor")
	gateway.AwaitSuccess("doctor")
}

func TestAMachineJoinsAfterItsSlips(t *testing.T) {
	all := newMachines(t, "one", "two")
	t.Parallel()
	one, two := all[0], all[1]
	one.Start("disk", "--listen", one.Address, "--root-key-file", newRootKey(one))
	key := newRootKey(two)
	right := append(one.JoinWords(), "disk", "--listen", two.Address, "--root-key-file", key)

	t.Log("it has founded a cluster of its own")
	two.Start("disk", "--listen", two.Address)
	two.Stop()
	expect(t, two.Refused(right...), "start this server without the key")
	setAsideAsPrinted(t, two.Refused(right[:len(right)-2]...))

	t.Log("a wrong token, without the root key")
	expect(t, two.Refused("disk", "--listen", two.Address, "--join", one.Address, "--token", createToken(one, "block")), "--token")
	expectAbsent(two, "disk/ashlar-server.json")
	two.Start(right...)
	awaitStatus(one, "it has joined", func(s status) bool { return len(s.Blockservers) == 2 })
}
