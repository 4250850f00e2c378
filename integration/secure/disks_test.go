//go:build scenarios

package secure_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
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
	p.await("all copies", p.hasAllCopies)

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
	if out, err := p.try("you$", "ashlar disk forget 1 1bc8"); err == nil || !strings.Contains(out, "may hold the last one") {
		t.Fatalf("a last copy is not protected: %v: %s", err, out)
	}

	p.must("host4#", "systemctl start ashlar-blockserver")
	p.must("host5#", "systemctl start ashlar-blockserver")
	p.awaitWhole()
	if out := page.follow("From another machine"); !strings.Contains(out, missing[2]+"  missing") {
		t.Errorf("the list does not show the missing disk: %s", out)
	}
	p.awaitNode("a node that misses no disk", "10.0.0.6", func(n *pb.BlockNode) bool { return n.GetBadDisks() == 0 })

	// Even a mount point that the server may write to is no new disk, and does not keep it from starting.
	point := p.host("host6").root + "/srv/ashlar/disk2"
	p.must("host6#", "chown ashlar-block /srv/ashlar/disk2")
	p.must("host6#", "systemctl restart ashlar-blockserver")
	p.awaitLog("host6", "no disk is mounted at "+point)
	p.awaitLog("host6", "registered")
	if files, err := os.ReadDir(point); err != nil || len(files) > 0 {
		t.Fatalf("the mount point has %v, %v", files, err)
	}
	p.mount("host6", "/srv/ashlar/disk2")
	p.must("host6#", "chown ashlar-block /srv/ashlar/disk2")
	p.awaitDisk("works .*/disk2/blocks")
	p.await("a certificate on the new disk", func() bool {
		_, err := os.Stat(point + "/blocks/ashlar-tls.pem")
		return err == nil
	})
	p.await("all copies", p.hasAllCopies)
	page.follow("Find and repair bit rot")

	old := p.nodesAt("10.0.0.4")[0].GetNode()
	p.kill("host4")
	p.mount("host4", "/srv/ashlar/disk1")
	steps := p.open("recover/machine").blocks("Replace a blockserver", 2)
	p.follow(steps[0])
	p.awaitNode("a new node", "10.0.0.4", func(n *pb.BlockNode) bool { return n.GetNode() != old && n.GetReachable() })
	command := fmt.Sprint("ashlar disk forget --node ", old)
	p.await("doctor to offer the removal", func() bool {
		out, _ := p.try("you$", "ashlar doctor")
		return strings.Contains(out, command)
	})
	p.follow(strings.Replace(steps[1], "ashlar disk forget --node 2", command, 1))
	p.awaitNode("the new node in the layout", "10.0.0.4", func(n *pb.BlockNode) bool { return n.GetNode() != old && n.GetState() == pb.NodeState_NODE_STATE_UP })
	p.await("all copies", p.hasAllCopies)
	p.checkReadsBack("kept", kept)
}

// TestADiskOfABlockserverIsSwapped follows docs/recover/disk.md, while a program writes and reads.
func TestADiskOfABlockserverIsSwapped(t *testing.T) {
	p := deploy(t)
	steps := p.open("recover/disk").blocks("Swap a disk of a separate blockserver", 3)
	kept := p.putMany("kept", 60)
	p.await("all copies", p.hasAllCopies)
	node, old := p.nodesAt("10.0.0.4")[0].GetNode(), p.host("host4").root+"/srv/ashlar/disk1/blocks"
	end := load(t, p.ctx, p.config("app", allEndpoints))

	p.mount("host4", "/srv/ashlar/new")
	p.follow(steps[0])
	p.awaitDisk("works .*/new/blocks")
	onHost := strings.NewReplacer(":/srv/", ":"+p.host("host4").root+"/srv/")
	if out, err := p.try("you$", onHost.Replace("ashlar node remove 10.0.0.4:/srv/ashlar/disk1")); err == nil || !strings.Contains(out, "is not drained") {
		t.Fatalf("a disk with blocks is not protected: %v: %s", err, out)
	}
	p.follow(onHost.Replace(steps[1]))
	if _, err := os.Stat(old + "/ashlar-tls.pem"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the key on the old disk: %v", err)
	}
	p.unmount("host4", "/srv/ashlar/disk1")
	p.awaitWhole()
	p.follow(steps[2])
	p.awaitDisk("works .*/new/blocks")
	p.awaitWhole()
	end()
	if now := p.nodesAt("10.0.0.4"); len(now) != 1 || now[0].GetNode() != node || now[0].GetBadDisks() > 0 {
		t.Errorf("node %d has become %v", node, now)
	}
	p.stop("host5", "host6")
	p.checkReadsBack("kept", kept)
}

func (p *production) hasAllCopies() bool {
	s := p.status()
	return s != nil && s.GetAtRiskBlocks() == 0 && !s.GetAtRiskAtMost()
}

func (p *production) awaitLog(name, text string) {
	p.t.Helper()
	p.await(name+" to log "+text, func() bool { return strings.Contains(p.log(name), text) })
}

// awaitDisk waits until `ashlar disk list` matches pattern, and returns the submatches.
func (p *production) awaitDisk(pattern string) (found []string) {
	p.t.Helper()
	p.await("a disk like "+pattern, func() bool {
		out, _ := p.try("you$", "ashlar disk list")
		found = regexp.MustCompile(pattern).FindStringSubmatch(out)
		return found != nil
	})
	return found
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

	steps := page.blocks("Move a metaserver to a larger disk", 2)
	p.mount("host2", "/mnt/large")
	p.follow(steps[0])
	p.mount("host2", metaDisk)
	p.must("host2#", "mv /mnt/large/data "+metaDir)
	p.follow(steps[1])
	p.awaitMembers("three metaservers", 3, 0)
	p.await("new objects to be accepted", func() bool { return put() == nil })
	p.checkReadsBack("kept", kept)
}
