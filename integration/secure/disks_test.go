package secure_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

// nodesAt returns the blockservers with this address of the pages.
func (p *production) nodesAt(address string) []*pb.BlockNode {
	return slices.DeleteFunc(p.status().GetNodes(), func(n *pb.BlockNode) bool { return n.GetAddress() != p.at(address+":7420") })
}

func (p *production) awaitNode(what, address string, reached func(*pb.BlockNode) bool) {
	p.t.Helper()
	p.await(what, func() bool { return slices.ContainsFunc(p.nodesAt(address), reached) })
}

// TestADiskDied follows docs/recover/disk.md.
func TestADiskDied(t *testing.T) {
	p := deploy(t)
	page := p.open("recover/disk")
	kept := p.putMany("kept", 30)
	awaitCopies := func() {
		t.Helper()
		p.await("all copies", func() bool {
			s := p.status()
			return s != nil && s.GetAtRiskBlocks() == 0 && !s.GetAtRiskAtMost()
		})
	}
	awaitCopies()

	// The other nodes are down as well, so the dead disk may have had the last copies.
	p.stop(blockHosts...)
	p.unmount("host6", "/srv/ashlar/disk2")
	p.must("host6#", "systemctl start ashlar-blockserver")
	p.awaitNode("a node without a disk", "10.0.0.6", func(n *pb.BlockNode) bool { return n.GetReachable() && n.GetBadDisks() == 1 })
	for _, address := range []string{"10.0.0.4", "10.0.0.5"} {
		p.awaitNode("a node that is down", address, func(n *pb.BlockNode) bool { return !n.GetReachable() })
	}
	listed, _ := p.try("you$", "ashlar disk list")
	missing := regexp.MustCompile(`(?m)^(\d+) +(\w+) +missing`).FindStringSubmatch(listed)
	if missing == nil {
		t.Fatalf("no disk is missing: %s", listed)
	}
	p.words["1 1bc8"] = missing[1] + " " + missing[2][:4]
	steps := page.blocks("Replace a disk of a blockserver", 4)
	list, format, forget, refusal := steps[0], steps[1], steps[2], steps[3]
	p.await("the lost copies to be counted", func() bool {
		out, _ := p.try("you$", "ashlar disk forget 1 1bc8")
		return !strings.Contains(out, "try again in a moment")
	})
	p.follow(refusal)

	p.must("host4#", "systemctl start ashlar-blockserver")
	p.must("host5#", "systemctl start ashlar-blockserver")
	p.awaitWhole()
	if out := p.follow(list); !strings.Contains(out, missing[2]+"  missing") {
		t.Errorf("the list does not show the missing disk: %s", out)
	}
	p.stop("host6")
	p.mount("host6", "/srv/ashlar/disk2")
	p.follow(format)
	works := regexp.MustCompile(`works .*/disk2/blocks`)
	p.await("the new disk", func() bool {
		out, _ := p.try("you$", "ashlar disk list")
		return works.MatchString(out)
	})
	p.awaitWhole()
	p.follow(forget)
	p.awaitNode("a node with all disks", "10.0.0.6", func(n *pb.BlockNode) bool { return n.GetBadDisks() == 0 })
	awaitCopies()
	page.follow("Find and repair bit rot")

	old := p.nodesAt("10.0.0.4")[0].GetNode()
	p.kill("host4")
	p.mount("host4", "/srv/ashlar/disk1")
	page.follow("If all its disks have failed")
	p.awaitNode("a new node", "10.0.0.4", func(n *pb.BlockNode) bool { return n.GetNode() != old && n.GetReachable() })
	p.checkReadsBack("kept", kept)
}

// TestAFullMetadataDisk follows the end of docs/recover/disk.md.
func TestAFullMetadataDisk(t *testing.T) {
	p := deploy(t)
	page := p.open("recover/disk")
	kept := p.putMany("kept", 5)
	// The reserve is a fifth of the disk.
	fill := fmt.Sprintf("fallocate -l $(( $(df --output=avail -B1 %s | tail -1) - %d )) %[1]s/other", metaDisk, diskSize/10)
	p.must("you$", "echo notes >notes.txt")
	put := func() error {
		_, err := p.try("you$", "ashlar put notes.txt docs/notes.txt")
		return err
	}
	p.must("host2#", fill)
	p.await("a warning", func() bool {
		out, _ := p.try("you$", "ashlar doctor -o json")
		return strings.Contains(out, "metaserver-full")
	})
	if err := put(); err != nil {
		t.Fatalf("one full disk of three stops writes: %v", err)
	}

	p.must("host3#", fill)
	p.await("new objects to be refused", func() bool { return put() != nil })
	if out := page.follow("A metaserver's disk is full"); !strings.Contains(out, "ashlar_meta_disk_short 1") {
		t.Errorf("the metrics: %s", out)
	}
	p.checkReadsBack("kept", kept)

	p.stop("host2")
	p.mount("host2", "/mnt/large")
	page.follow("Move a metaserver to a larger disk")
	p.awaitMembers("three metaservers", 3, 0)
	p.await("new objects to be accepted", func() bool { return put() == nil })
	p.checkReadsBack("kept", kept)
}
