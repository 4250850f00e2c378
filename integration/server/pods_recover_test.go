//go:build scenarios

package server

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
)

// Two machines come back empty, and wait. One command on the third recovers the quorum.
func TestPodsLoseTheQuorum(t *testing.T) {
	p := newPods(t, 3, "a")
	first, second, last := p.all[0], p.all[1], p.all[2]
	p.start(p.all...)
	load := NewLoad(t, p.s3(last))
	load.Write(p.s3(last), 20)
	awaitStatus(last, "all have copies", hasThreeMachines(1))
	p.wipe(first, "a")
	p.wipe(second, "a")
	last.Kill()
	p.launch(p.all...)
	wait.Until(t, "the survivor runs", func() bool { return strings.Contains(last.Log(), "quorum-lost") })
	last.Run("node", "remove", "--machine", listAddresses(first, second), "--accept-loss")
	last.Run("gc", "resume")
	for _, m := range p.all {
		awaitHealth(m, redundancyCheck, http.StatusOK, "")
	}
	awaitStatus(last, "the empty machines have joined", hasThreeMachines(1))
	load.Verify(p.s3(first))

	// Flags that are meant for one machine harm none.
	second.Stop()
	p.flags = []string{"--lost", first.DiskID("a") + "," + first.Address, "--accept-loss", "--restore-from", "backup", "--restore-generation", "9"}
	p.start(second)
	expect(t, second.Log(), "--lost is ignored", "--restore-from is ignored")
	awaitStatus(second, "nothing was given up", hasThreeMachines(1))
}

// The disks of four machines start on others, which have other addresses and another list of peers.
func TestPodsAreRestoredUnderOtherNames(t *testing.T) {
	p := newPods(t, 8, "a")
	old, moved := p.all[:4], p.all[4:]
	p.start(old[:3]...)
	p.start(old[3])
	load := NewLoad(t, p.s3(old[0]))
	load.Write(p.s3(old[0]), 20)
	for i, m := range old {
		m.Kill()
		must(t, os.Rename(filepath.Join(m.Dir, "a"), filepath.Join(moved[i].Dir, "a")))
	}
	p.peers = moved[:3]
	p.start(moved...)
	isWhole := func(s status) bool {
		isOld := func(n struct{ Address, Zone, State string }) bool { return strings.HasPrefix(n.Address, n.Zone+":") }
		return s.hasCopies(3) && s.voters() == 3 && len(s.Blockservers) == 4 && !slices.ContainsFunc(s.Blockservers, isOld)
	}
	awaitStatus(moved[3], "all have new addresses and their old names", isWhole)
	load.Verify(p.s3(moved[3]))

	p.wipe(moved[1], "a")
	p.start(moved[1])
	awaitStatus(moved[1], "the successor has the old name", isWhole)
	load.Verify(p.s3(moved[1]))
}
