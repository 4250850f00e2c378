//go:build scenarios

package secure_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestABlockserverFollowsItsDrive lets the second drive of a blockserver hang, turn read-only and die. Only the last of
// these needs a command.
func TestABlockserverFollowsItsDrive(t *testing.T) {
	if err := machines.MissingDrives(); err != nil {
		t.Skip(err)
	}
	const at, works = "/srv/ashlar/disk2", "works .*/disk2/blocks"
	p := deploy(t)
	p.stop("host6")
	p.must("host6#", "cp -a "+at+"/blocks moved")
	p.unmount("host6", at)
	p.check(os.Remove(p.host("host6").root + at))
	drive, err := machines.NewDrive(p.host("host6").root+at, 2*diskSize) // the larger disk gets the new blocks
	p.check(err)
	defer func() {
		p.check(drive.Resume())
		p.kill("host6")
		p.check(drive.Close())
	}()
	p.must("host6#", "mv moved "+at+"/blocks")
	p.must("host6#", "systemctl start ashlar-blockserver")
	p.awaitDisk(works)
	kept := map[string]map[string][]byte{}
	put := func() {
		bucket := fmt.Sprint("kept-", len(kept))
		kept[bucket] = p.putMany(bucket, 10)
	}
	awaitCopies := func(badDisks uint32) {
		t.Helper()
		p.awaitNode(fmt.Sprint(badDisks, " bad disks"), "10.0.0.6", func(n *pb.BlockNode) bool {
			return n.GetReachable() && n.GetBadDisks() == badDisks && !n.GetSuspect()
		})
		put()
		p.await("all copies", func() bool {
			s := p.status()
			return s != nil && s.GetAtRiskBlocks() == 0 && !s.GetAtRiskAtMost()
		})
	}
	awaitCopies(0)

	t.Log("it hangs while the server runs")
	p.check(drive.Hang())
	put()
	awaitCopies(1)
	p.check(drive.Resume())
	awaitCopies(0)

	t.Log("it hangs at the start")
	p.stop("host6")
	p.check(drive.Hang())
	p.must("host6#", "systemctl start ashlar-blockserver")
	awaitCopies(1)
	p.check(drive.Resume())
	awaitCopies(0)

	t.Log("it turns read-only, and is mounted again")
	p.check(drive.TurnReadOnly())
	put()
	p.await("the server to let go of the drive", func() bool { return drive.Unmount() == nil })
	p.check(drive.Mount())
	awaitCopies(0)

	t.Log("it dies")
	p.check(drive.Die())
	put()
	dead := p.awaitDisk(`(?m)^(\d+) +(\w+) +(failed|missing)`)
	p.must("you$", "ashlar disk forget "+dead[1]+" "+dead[2])
	p.check(drive.Replace(diskSize))
	p.must("host6#", "chown ashlar-block "+at)
	p.awaitDisk(works)
	awaitCopies(0)
	for bucket, contents := range kept {
		p.checkReadsBack(bucket, contents)
	}
}
