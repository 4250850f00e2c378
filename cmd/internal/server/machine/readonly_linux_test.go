package machine

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAVolatileWitnessIsReported(t *testing.T) {
	expect := func(what string, cfg Config, memory string, want bool) {
		t.Helper()
		var log strings.Builder
		cfg.Memory, cfg.Logger = memory, slog.New(slog.NewTextHandler(&log, nil))
		m, err := Open(cfg)
		require(t, err)
		m.Close()
		if strings.Contains(log.String(), "XDG_CONFIG_HOME") != want {
			t.Errorf("%s: the log is\n%s", what, log.String())
		}
	}
	expect("one disk", configWithDisks(t, 1), "", false)
	expect("three disks", configWithDisks(t, 3), "", false)
	expect("no folder", configWithDisks(t, 2), "", true)
	expect("beside the disks", configWithDisks(t, 2), t.TempDir(), false)
	cfg := configWithDisks(t, 2)
	expect("inside a disk", cfg, filepath.Join(cfg.Disks[1].Path, ".config"), true)

	memory, err := os.MkdirTemp("/dev/shm", "test-")
	if err != nil {
		t.Skip(err)
	}
	defer os.RemoveAll(memory)
	expect("in memory", configWithDisks(t, 2), memory, !disks.IsVolatile(t.TempDir()))
}

func TestAReadOnlyDiskIsLeftToOtherMachines(t *testing.T) {
	m, err := Open(configWithDisks(t, 1))
	require(t, err)
	defer m.Close()
	expect := func(what string, status *pb.ClusterStatus, meta, blocks bool) {
		t.Helper()
		m.noteOtherMachines(status)
		if m.others.serve(roleMeta) != meta || m.others.serve(roleBlock) != blocks {
			t.Errorf("%s: %+v", what, m.others)
		}
	}
	two := []*pb.MetaMember{{Machine: m.Name(), Voter: true, Leader: true}, {Machine: "second"}}
	three := []*pb.MetaMember{two[0], {Machine: "second", Voter: true}, {Machine: "third", Voter: true}}
	expect("the only voter is here", &pb.ClusterStatus{Members: two}, false, false)
	expect("no leader", &pb.ClusterStatus{Members: three[2:]}, true, false)
	expect("three machines", &pb.ClusterStatus{Members: three}, true, true)
	expect("the leader still counts", &pb.ClusterStatus{Members: three, UnreadableBlocks: 1, AtRiskAtMost: true}, true, true)
	expect("a last copy", &pb.ClusterStatus{Members: three, UnreadableBlocks: 1}, true, false)

	id := m.disks.All()[0].ID
	m.readOnly[part{disk: id}] = true
	m.fail = func(err error) { t.Errorf("the server ends: %v", err) }
	m.noteTrouble(part{id, roleBlock}, syscall.EROFS)
	facts, ofCluster := m.Monitor().Collect(t.Context())
	if found := facts.ListFindings(ofCluster); len(found) == 0 || !advice.DiskReadOnly.Is(found[0]) {
		t.Errorf("the findings are %v", found)
	}
}
