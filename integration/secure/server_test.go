//go:build scenarios

package secure_test

import (
	"fmt"
	"strings"
	"testing"
)

// serverCluster is the cluster of docs/start/cluster.md: host1 with two disks, and host2 and host3 with one.
type serverCluster struct {
	*production
	kept map[string][]byte
}

func startServers(t *testing.T) serverCluster {
	t.Helper()
	c := serverCluster{production: &production{site: newSite(t)}}
	page := c.open("start/cluster")
	c.addDisk("host1", "/srv/disk1")
	c.addDisk("host1", "/srv/disk2")
	page.follow("Start the first machine")
	c.awaitLog("host1", "Ashlar serves S3")
	c.addMachine("host2")
	c.addMachine("host3")
	c.awaitMembersOf("host1", "host2", "host3")
	page.follow("Log in from another machine")
	c.operator = c.connect("you", allEndpoints)
	c.program = c.operator
	c.kept = c.putMany("kept", 10)
	c.awaitWell()
	return c
}

func (c serverCluster) addDisk(name, at string) {
	c.t.Helper()
	c.words[name] = c.host(name).address
	c.mount(name, at)
	c.must(name+"#", "chown ashlar-meta "+at)
}

func (c serverCluster) addMachine(name string) {
	c.t.Helper()
	c.addDisk(name, "/srv/disk1")
	c.follow(strings.ReplaceAll(c.open("start/cluster").blocks("Add a machine", 1)[0], "host2", name))
	c.awaitLog(name, "Ashlar serves S3")
}

func (c serverCluster) awaitMembersOf(names ...string) {
	c.t.Helper()
	c.await(fmt.Sprint("voters on ", names), func() bool {
		out, _ := c.try(names[0]+"$", "ashlar member list")
		for _, name := range names {
			if !strings.Contains(out, c.at(c.host(name).address)+":") {
				return false
			}
		}
		return strings.Count(out, " voter ") == len(names)-1 && strings.Count(out, "\n") == len(names)+1
	})
}

func (c serverCluster) awaitWell() {
	c.t.Helper()
	c.await("a cluster that is well", func() bool {
		_, err := c.try("you$", "ashlar doctor")
		s := c.status()
		return err == nil && s != nil && s.GetAtRiskBlocks() == 0
	})
}

// TestServerPagesReplace follows the pages about a lost disk and a lost machine.
func TestServerPagesReplace(t *testing.T) {
	c := startServers(t)
	c.kill("host1")
	c.addDisk("host1", "/srv/disk2")
	c.must("host1$", "ashlar server /srv/disk1 /srv/disk2 --listen host1")
	c.awaitLog("host1", "Ashlar serves S3")
	c.open("recover/disk").follow("Replace a disk")
	c.awaitMembersOf("host1", "host2", "host3")
	c.awaitWell()

	c.kill("host3")
	c.addMachine("host7")
	c.await("the cluster to miss the machine", func() bool {
		nodes := c.nodesAt("10.0.0.3")
		return len(nodes) == 1 && !nodes[0].GetReachable()
	})
	c.open("recover/machine").follow("Replace a machine")
	c.awaitMembersOf("host1", "host2", "host7")
	c.awaitWell()
	c.checkReadsBack("kept", c.kept)
}

// TestServerPagesRestore follows the pages about lost metadata and a lost quorum.
func TestServerPagesRestore(t *testing.T) {
	c := startServers(t)
	start := func() {
		c.must("host1$", "ashlar server /srv/disk1 /srv/disk2 --listen host1")
		c.must("host2$", "ashlar server /srv/disk1 --listen host2")
		c.must("host3$", "ashlar server /srv/disk1 --listen host3")
	}
	c.must("you$", "ashlar cluster recovery-key")
	c.must("you$", "ashlar cluster backup --into-blocks")
	c.kill(metaHosts...)
	for _, name := range metaHosts {
		c.must(name+"$", "rm -r /srv/disk?/meta && mkdir /srv/disk1/meta")
	}
	start()
	for _, at := range []string{"host1:7420", "host1:7421", "host2:7420", "host3:7420"} {
		c.must("you$", "until curl -fs --cacert ~/.config/ashlar/login.pem https://"+at+"/healthz; do sleep 0.1; done")
	}

	page := c.open("recover/restore")
	steps := page.blocks("Restore with ashlar server", 3)
	if out := c.follow(steps[0]); !strings.Contains(out, "--restore-generation 2") {
		t.Fatalf("rebuild names no generation: %s", out)
	}
	c.stop(metaHosts...)
	for _, name := range metaHosts {
		c.follow(strings.ReplaceAll(steps[1], "host1", name))
	}
	c.follow(steps[2])
	c.awaitLog("host1", "Ashlar serves S3")
	c.stop("host1")
	start()
	c.awaitMembersOf("host1", "host2", "host3")
	c.checkGeneration(2)
	page.follow("Check, then resume garbage collection")
	c.awaitWell()
	c.checkReadsBack("kept", c.kept)

	c.kill("host1", "host3")
	c.await("doctor to print the page's command", func() bool {
		out, err := c.try("host2$", "ashlar doctor")
		return err != nil && strings.Contains(out, "node remove --machine ") && strings.Contains(out, " --accept-loss")
	})
	c.open("recover/quorum").follow("Recover with ashlar server")
	c.awaitLog("host2", "Ashlar serves S3")
	c.awaitMembersOf("host2")
	c.checkReadsBack("kept", c.kept)
}
