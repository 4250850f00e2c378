//go:build scenarios

package server

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// startThreeMachines returns the machines one, two and three. Each has a voter on its disk a.
func startThreeMachines(t *testing.T) (one *storeBed, two, three *Machine) {
	one, two, three = newStoreBed(t, "a --zone=one"), NewMachine(t, ashlar, nil), NewMachine(t, ashlar, nil)
	two.Start(append(one.JoinWords(), "a", "--zone=two")...)
	three.Start(append(one.JoinWords(), "a", "--zone=three")...)
	awaitWholeCluster(one.Machine, 3)
	wait.Until(t, "the first machine has saved the addresses of the others", func() bool {
		login, err := join.Load(filepath.Join(one.Dir, "a", "login.pem"))
		return err == nil && len(login.Servers.Client) == 3
	})
	return one, two, three
}

func (b *storeBed) withLost(names string, flags ...string) []string {
	return slices.Concat(b.line, []string{"--lost", names}, flags)
}

// addDisk restarts the machine with another disk, and returns its id.
func (b *storeBed) addDisk(folder string, nodes int) string {
	b.Stop()
	b.Start(append(slices.Clone(b.line), folder)...)
	awaitStatus(b.Machine, "the new disk takes blocks", func(s status) bool {
		return len(s.Blockservers) == nodes && s.Blockservers[nodes-1].State == "up"
	})
	return b.DiskID(folder)
}

func TestNoQuorumIsRecoveredBesideANewerBackup(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b, two, three := startThreeMachines(t)
	b.Stop()
	b.shell("cp -a a/meta old")
	b.Start(b.line...)
	b.Run("bucket", "create", "later")
	var made struct {
		Key string `json:"recovery_key"`
	}
	must(t, json.Unmarshal([]byte(b.Run("cluster", "recovery-key", "-o", "json")), &made))
	must(t, os.WriteFile(filepath.Join(b.Dir, "recovery"), []byte(made.Key), 0o600))
	awaitWholeCluster(b.Machine, 3)
	b.Run("cluster", "backup", "--into-blocks")
	awaitWholeCluster(b.Machine, 3)
	two.Kill()
	three.Kill()
	b.Kill()
	b.shell("rm -r a/meta; mv old a/meta")
	b.Launch(b.line...)
	awaitRefusal(b.Machine, "newer backup, of version", "node", "remove", "--machine", "two,three", "--accept-loss")
	b.Stop()

	before := describeFolder(t, filepath.Join(b.Dir, "a"))
	expect(t, b.Refused(b.withLost("two,three", "--accept-loss")...), "newer backup, of version", "ashlar rebuild")
	if after := describeFolder(t, filepath.Join(b.Dir, "a")); after != before {
		t.Fatalf("a refused start has changed\n%s\nto\n%s", before, after)
	}
	b.save()
	b.Run("rebuild", "found", "--data", "a")
	b.shell("mv a/meta a/.meta-old")
	b.Start(append(slices.Clone(b.line), "--restore-from", "found", "--restore-generation", "2", "--recovery-key-file", "recovery")...)
	expect(t, b.Run("bucket", "list"), "later")

	// A backup that cannot be read must not block the recovery.
	b.putBack()
	b.shell(`for h in $(cat a/blocks/data/ashlar-metadata-? | awk '$1 == "block" {print $2}'); do find a/blocks -name $h -delete; done`)
	expect(t, b.Refused(b.withLost("two,three")...), "needs --accept-loss", "cannot read all of it")
	b.Start(b.withLost("two,three", "--accept-loss")...)
	b.load.Verify(b.client)
}

func TestLostDropsNoVoterThatItDoesNotName(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b, two, three := startThreeMachines(t)
	b.Stop()
	two.AwaitSuccess("bucket", "create", "later")
	two.Stop()
	three.Kill()

	b.Launch(b.withLost("three", "--accept-loss")...)
	wait.Until(t, "the start has looked for a quorum", func() bool { return b.Output() != "" || strings.Contains(b.Log(), "code=quorum-lost") })
	two.Start("a", "--zone=two")
	b.Await()
	awaitStatus(b.Machine, "the lost machine has left", func(s status) bool { return len(s.Blockservers) == 2 && len(s.Metaservers) == 2 })
	expect(t, b.Run("bucket", "list"), "later")
}

func TestLostCountsObjectsOnSilentNodes(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b, two, three := startThreeMachines(t)
	four := NewMachine(t, ashlar, nil)
	four.Start(append(b.JoinWords(), "a", "--zone=four")...)
	lost := b.addDisk("b", 5)
	b.Run("bucket", "create", "spread", "--block-size", "128KiB", "--copies", "2")
	b.shell("head -c 16000000 /dev/urandom >large")
	b.Run("put", "large", "spread/large")
	awaitStatus(b.Machine, "no copy is missing", func(s status) bool { return s.hasCopies(3) })
	four.Kill()
	b.Stop()
	must(t, os.RemoveAll(filepath.Join(b.Dir, "b")))
	two.Stop()
	three.Stop()
	expect(t, b.Refused(b.withLost(lost)...), "needs --accept-loss", "damages no object", "If they are lost too")

	// The same holds if a leader counts, which takes this machine's other disk for silent too.
	two.Launch("a", "--zone=two")
	three.Start("a", "--zone=three")
	two.Await()
	expect(t, b.Refused(b.withLost(lost)...), "needs --accept-loss", "damages no object", "If they are lost too")
	four.Start("a", "--zone=four")
	wait.Until(t, "the disk is given up without a loss", func() bool {
		b.Launch(b.withLost(lost)...)
		wait.Until(t, "the start is decided", func() bool { return b.Output() != "" || !b.IsRunning() })
		return b.IsRunning()
	})
	b.AwaitSuccess("get", "spread/large", "back")
	b.shell("cmp large back")
}

func TestLostDoesNotCountInATableThatLacksRows(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b, two, three := startThreeMachines(t)
	lost := b.addDisk("b", 4)
	b.shell("head -c 300000 /dev/urandom >ledger")
	b.Run("put", "ledger", "load/ledger")
	b.load.Write(b.client, 8)
	b.Stop()
	two.Kill()
	three.Kill()
	b.dropRows("a", "ledger")
	b.Run(b.rebuildLine("--data", "b")...)
	must(t, os.RemoveAll(filepath.Join(b.Dir, "b")))
	expect(t, b.Refused(b.withLost(lost)...), "cannot be counted", "no disk here has intact metadata")
}

func TestANameThatStaysInLostLeavesTheRepairOn(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := newStoreBed(t, "a")
	b.Stop()
	b.shell(emptyManifests)
	b.Start(b.withLost("0123abcd")...)
	b.load.Verify(b.client)
}
