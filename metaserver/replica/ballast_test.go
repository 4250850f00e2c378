package replica

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// holdCommand returns the hold of a read of this version, or of a put if version is nil.
func holdCommand(version *pb.Version) *record.Command {
	q := &pb.HoldRequest{Hold: securerandom.IDBytes(), Bucket: "bucket", Name: "film", Version: version}
	return &record.Command{Body: &record.Command_Hold{Hold: q}}
}

// moveCommand stores one of the objects of a move from MinIO.
func moveCommand(name string) *record.Command {
	cmd := putCommand(name, "")
	cmd.GetCommit().Bucket = protocol.GatewayBucket
	return cmd
}

// TestHoldsOfReadsYieldOnlyToDeletes: a read gets its hold on a full disk, and a move its mark, but never the space that deletes
// and freeing need.
func TestHoldsOfReadsYieldOnlyToDeletes(t *testing.T) {
	t.Parallel()
	var d disks
	g := newGroup(t, 1, d.configure(t))
	m, ballastSize := g.leader(), space{total: diskSize}.ballastSize()
	for _, c := range []struct {
		name         string
		free         uint64
		acceptsReads bool
	}{
		{"in the reserve", diskSize / 10, true},
		{"on a full disk", diskSize / 50, true},
		{"with space only for deletes", ballastSize / workingShare, false},
	} {
		d.freeOf(m).Store(c.free)
		wait.Until(t, "the disk is measured", func() bool {
			free, _, _ := m.DiskRoom()
			return free == c.free
		})
		if _, err := m.Propose(testContext(t), holdCommand(&pb.Version{Counter: 1})); (err == nil) != c.acceptsReads {
			t.Errorf("the hold of a read %s: %v", c.name, err)
		}
		if _, err := m.Propose(testContext(t), holdCommand(nil)); protocol.KindOf(err) != protocol.Full {
			t.Errorf("the hold of a put %s: %v", c.name, err)
		}
		if _, err := m.Propose(testContext(t), moveCommand(movemark.MarkPrefix+"a")); (err == nil) != c.acceptsReads {
			t.Errorf("the mark of a move %s: %v", c.name, err)
		}
		if _, err := m.Propose(testContext(t), moveCommand(importrecord.MoveObject)); err != nil {
			t.Errorf("the record of a move %s: %v", c.name, err)
		}
		if _, err := m.Propose(testContext(t), deleteCommand("film")); err != nil {
			t.Errorf("a delete %s: %v", c.name, err)
		}
	}
}

// fillDisk appends to a file until not one byte of its disk is left.
func fillDisk(t *testing.T, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size := 1 << 20; size > 0; size /= 2 {
		for err = nil; err == nil; {
			_, err = f.Write(make([]byte, size))
		}
	}
}

// fillDiskAtOnce fills the disk between two checks. A member that sees its disk fill up takes a snapshot, whose writes
// would release the ballast to the growing file.
func (m *member) fillDiskAtOnce(t *testing.T, path string) {
	m.watcher.room.measuring.Lock()
	defer m.watcher.room.measuring.Unlock()
	fillDisk(t, path)
}

// TestHoldsLeaveHalfOfTheBallast: another program takes every byte, also those that were released for a hold.
func TestHoldsLeaveHalfOfTheBallast(t *testing.T) {
	t.Parallel()
	g, m := newGroupOnDisk(t, "m0", "64M")
	isBallastWhole := func() bool {
		info, err := os.Stat(ballastIn(m.dir).path)
		return err == nil && uint64(info.Size()) == space{total: 64 << 20}.ballastSize()
	}
	wait.Until(t, "there is ballast", isBallastWhole)
	other := filepath.Join(m.dir, "..", "other")
	holdOnAFullDisk := func() error {
		m.fillDiskAtOnce(t, other)
		wait.Until(t, "it sees the full disk", func() bool {
			free, _, _ := m.DiskRoom()
			return free < 1<<19
		})
		_, err := m.Propose(testContext(t), holdCommand(&pb.Version{Counter: 1}))
		return err
	}
	if err := holdOnAFullDisk(); err != nil {
		t.Fatalf("the first hold: %v", err)
	}
	if err := os.Remove(other); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the ballast is whole again", isBallastWhole)

	g.awaitRoom()
	if err := holdOnAFullDisk(); err != nil {
		t.Fatalf("the second hold: %v", err)
	}
	if err := holdOnAFullDisk(); protocol.KindOf(err) != protocol.Full {
		t.Fatalf("a hold that needs the rest of the ballast: %v", err)
	}
	if r, err := m.Propose(testContext(t), deleteCommand("new")); err != nil || r.Kind != 0 {
		t.Errorf("delete: %v, %v", r, err)
	}
}

// An old store takes no deletes until it is migrated, so the migration must get their space.
func TestOnlyAMigrationGetsTheBallastOfDeletes(t *testing.T) {
	t.Parallel()
	for level, want := range map[uint32]protocol.Kind{featurelevel.Floor - 1: 0, featurelevel.Floor: protocol.Full} {
		disk := t.TempDir()
		mount(t, disk, "size=64M")
		g := newGroup(t, 0, nil)
		m := g.newMember("m0")
		m.dir = filepath.Join(disk, "m0")
		m.start()
		if err := m.Bootstrap(testContext(t), g.cluster, &record.Settings{Redundancy: 3, Quorum: 2, FeatureLevel: level}); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "there is ballast", func() bool {
			info, err := os.Stat(ballastIn(m.dir).path)
			return err == nil && uint64(info.Size()) == space{total: 64 << 20}.ballastSize()
		})
		m.fillDiskAtOnce(t, filepath.Join(disk, "other"))
		wait.Until(t, "it sees the full disk", func() bool {
			free, _, _ := m.DiskRoom()
			return free < 1<<19
		})
		announce := &record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{
			Id: "m0", ClientAddress: "h:1", RaftAddress: "h:2", AdminAddress: "h:3", FeatureLevel: featurelevel.Floor,
		}}}}
		if _, err := m.Propose(testContext(t), announce); protocol.KindOf(err) != want {
			t.Errorf("an announcement on a full disk at level %d: %v", level, err)
		}
	}
}
