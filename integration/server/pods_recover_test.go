package server

import (
	"net/http"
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
