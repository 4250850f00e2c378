//go:build scenarios

package server

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
)

// From one machine to 3, 4, 3, 4, 1 and 3. The machines that leave keep their disks.
func TestPodsScale(t *testing.T) {
	p := newPods(t, 4, "a", "b")
	p.flags = []string{"--cache", "0"}
	first, fourth := p.all[0], p.all[3]
	p.peers = p.all[:1]
	p.start(first)
	awaitHealth(first, maintenanceCheck, http.StatusPreconditionFailed, "cannot do without this machine")
	load := NewLoad(t, p.s3(first))
	load.Write(p.s3(first), 20)
	p.peers = p.all[:3]
	p.start(p.all[1:3]...)
	awaitStatus(first, "three machines", hasThreeMachines(2))
	p.start(fourth)

	shrink := func(some ...*Machine) {
		t.Helper()
		names := listAddresses(some...)
		first.Run("gc", "run")
		first.Run("node", "drain", "--machine", names, "--wait")
		awaitRefusal(first, "responds", "node", "remove", "--machine", names)
		for _, m := range some {
			m.Kill()
		}
		load.Write(p.s3(first), 4)
		first.AwaitSuccess("node", "remove", "--machine", names)
		first.Run("node", "drain", "--machine", names, "--wait")
		first.Run("node", "remove", "--machine", names)
		load.Verify(p.s3(first))
	}
	awaitRefusal(first, "there is no machine", "node", "drain", "--machine", "typo")
	// The spare takes the vote of a drained machine.
	shrink(p.all[2])
	awaitStatus(first, "the fourth machine votes", hasThreeMachines(2))
	p.start(p.all[2])
	awaitStatus(first, "both kept disks are new nodes", func(s status) bool { return s.hasCopies(3) && len(s.Blockservers) == 8 })
	if kept, _ := filepath.Glob(filepath.Join(p.all[2].Dir, "*", "blocks.removed-*")); len(kept) != 2 {
		t.Errorf("the old blocks are in %q", kept)
	}
	deleteSetAside(p.all[2], 2)

	shrink(p.all[1:]...)
	awaitStatus(first, "one machine", func(s status) bool { return s.hasCopies(2) && s.voters() == 2 && len(s.Metaservers) == 2 })
	p.start(p.all[1:3]...)
	awaitStatus(first, "three machines again", hasThreeMachines(2))
	first.Stop()
	load.Verify(p.s3(p.all[1]))
}

func TestPodsCreateCodedBucketsWhenAllHaveJoined(t *testing.T) {
	p := newPods(t, 3, "a", "b")
	p.flags = []string{"--code", "4+2", "--buckets", "coded"}
	first := p.all[0]
	p.peers = p.all[:2]
	p.launch(p.peers...)
	isWaiting := func() bool { return strings.Contains(first.Log(), "waits for the disks of the other machines") }
	wait.Until(t, "the set-up waits", isWaiting)
	for _, m := range p.peers {
		m.Kill()
	}
	p.launch(p.peers...)
	wait.Until(t, "the set-up waits after a restart", isWaiting)
	p.start(p.all[2])
	awaitHealth(first, readyCheck, http.StatusOK, "")
	expect(t, first.Run("bucket", "show", "coded"), "4+2")

	first.Kill()
	p.disks = append(p.disks, "c") // The peers now seem to lack disks.
	p.start(first)
	if isWaiting() {
		t.Error("a set-up with nothing to do has waited")
	}
}
