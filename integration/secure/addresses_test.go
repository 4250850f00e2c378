//go:build scenarios

package secure_test

import (
	"slices"
	"strings"
	"testing"
)

// TestTheAddressesHaveChanged stops all servers, moves their machines, and follows
// docs/recover/machine.md. All objects can be read, and the cluster knows every server at its new address only.
func TestTheAddressesHaveChanged(t *testing.T) {
	p := deploy(t)
	page := p.open("recover/machine")
	kept := p.putMany("kept", 20)
	p.kill(slices.Concat(metaHosts, blockHosts)...)
	for _, name := range slices.Concat(metaHosts, blockHosts[:2]) {
		h := p.host(name)
		h.address = strings.Replace(h.address, "10.0.0.", "10.0.1.", 1)
	}

	page.follow("Start the metaservers")
	page.follow("Log in again")
	page.follow("Start the blockservers")
	p.operator = p.connect("you", "10.0.1.1:7400")
	moved := strings.Fields(p.at("10.0.1.1:7400 10.0.1.2:7400 10.0.1.3:7400 10.0.1.4:7420 10.0.1.5:7420 10.0.0.6:7420"))
	slices.Sort(moved)
	p.await("all servers at their new addresses", func() bool {
		var now []string
		s := p.status()
		for _, m := range s.GetMembers() {
			now = append(now, m.GetClientAddress())
		}
		for _, n := range s.GetNodes() {
			if n.GetReachable() {
				now = append(now, n.GetAddress())
			}
		}
		slices.Sort(now)
		return slices.Equal(now, moved)
	})
	p.awaitWhole()
	page.follow("Tell the clients")
	p.must("app$", "ashlar --use-key app.key ls kept")
	p.program = p.connect("app", "10.0.1.1:7400")
	p.checkReadsBack("kept", kept)
	p.putMany("new", 5)
}
