package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	alone      = pb.MirrorState_MIRROR_STATE_ALONE
	catchingUp = pb.MirrorState_MIRROR_STATE_CATCHING_UP
	inSync     = pb.MirrorState_MIRROR_STATE_IN_SYNC
)

func mirrorCommand(step record.ChangeMirror_Step, waitsSince uint64, nodes ...uint32) *record.Command {
	change := &record.ChangeMirror{Step: step, Member: "second", Nodes: nodes, WaitsSince: waitsSince}
	return &record.Command{Body: &record.Command_ChangeMirror{ChangeMirror: change}}
}

func sampleMirror() []*record.Command {
	return []*record.Command{mirrorCommand(record.ChangeMirror_START, 0, 2)}
}

// newTwoMachines has node 1 on the first machine, and node 2 on the second.
func newTwoMachines(t *testing.T, level uint32) *machine {
	m := newMachine(t)
	m.mustApply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: idOf("cluster"), Settings: &record.Settings{Redundancy: 2, Quorum: 1, FeatureLevel: level},
	}}})
	m.apply(registerCommand(1, 1), registerCommand(2, 1))
	return m
}

// startMirror starts the mirror with node 2, and confirms it.
func (m *machine) startMirror() {
	m.mustApply(mirrorCommand(record.ChangeMirror_START, 0, 2))
	m.mustApply(mirrorCommand(record.ChangeMirror_CONFIRM, m.index))
}

func (m *machine) putOn(name string, nodes ...uint32) {
	m.tb.Helper()
	blocks := blocksOf(name)
	m.mustApply(commitCommand(&pb.CommitRequest{
		Bucket: "bucket", Name: name, Size: uint64(blocks.PlainSizes[0]), Blocks: blocks, Claims: claimsOf(1, m.Version(), nodes...),
	}))
}

func (m *machine) copyTo(name string, node uint32) {
	m.tb.Helper()
	m.mustApply(&record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{Blocks: blocksOf(name), Claims: claimsOf(1, m.Version(), node)}}})
}

func (m *machine) wantMirror(want pb.MirrorState, unmirrored uint64) {
	m.tb.Helper()
	status, err := state.Status(m.table)
	if got := status.GetMirror(); err != nil || got.GetState() != want || got.GetUnmirroredBlocks() != unmirrored {
		m.tb.Fatalf("the mirror is %v, want %v with %d blocks on one machine: %v", got, want, unmirrored, err)
	}
}

func TestTheMirrorIsInSyncOnlyWithEveryBlock(t *testing.T) {
	m := newTwoMachines(t, state.MirrorLevel)
	m.putOn("before", 1)
	m.startMirror()
	m.wantMirror(catchingUp, 1)
	m.copyTo("before", 2)
	m.wantMirror(inSync, 0)
	m.putOn("both", 1, 2)
	m.wantMirror(inSync, 0)
	for _, node := range []uint32{1, 2} {
		name := fmt.Sprint("only on ", node)
		m.putOn(name, node)
		m.wantMirror(catchingUp, 1)
		m.copyTo(name, 3-node)
		m.wantMirror(inSync, 0)
	}

	m.mustApply(mirrorCommand(record.ChangeMirror_PAUSE, 0))
	m.putOn("alone", 1)
	m.wantMirror(alone, 1)
	m.startMirror()
	m.wantMirror(catchingUp, 1)
	m.copyTo("alone", 2)
	m.wantMirror(inSync, 0)

	// A disk that has come back empty still has its copies in the log.
	wiped := registerCommand(2, 2)
	wiped.GetRegister().Disks[0].Disk = idOf("another")
	m.mustApply(wiped)
	m.wantMirror(catchingUp, 0)
}

func TestALateConfirmationOfTheMirrorIsIgnored(t *testing.T) {
	m := newTwoMachines(t, state.MirrorLevel)
	m.mustApply(mirrorCommand(record.ChangeMirror_START, 0, 2))
	late := mirrorCommand(record.ChangeMirror_CONFIRM, m.index)
	m.mustApply(mirrorCommand(record.ChangeMirror_PAUSE, 0))
	m.mustApply(late)
	m.wantMirror(alone, 0)
	m.mustApply(mirrorCommand(record.ChangeMirror_START, 0, 2))
	m.mustApply(late)
	m.wantMirror(catchingUp, 0)
}

// Blocks on both sides of the cursor change while the count runs.
func TestTheMirrorCountsALargeStoreInSteps(t *testing.T) {
	tier.Need(t, tier.CI)
	const blocks, changed = 5000, 200
	m := newTwoMachines(t, state.MirrorLevel)
	m.unchecked = true
	for i := range blocks {
		m.putOn(fmt.Sprint(i), 1)
	}
	m.startMirror()
	for i := range changed {
		m.copyTo(fmt.Sprint(i), 2)
	}
	m.unchecked = false
	m.check()
	if row, err := state.ClusterRow(m.table); err != nil || row.Mirror.Counted {
		t.Fatalf("one step has counted all: %v", err)
	}
	m.mustApply(mirrorCommand(record.ChangeMirror_COUNT, 0))
	m.wantMirror(catchingUp, blocks-changed)
}

func TestTheMirrorWaitsForItsLevel(t *testing.T) {
	m := newTwoMachines(t, state.MirrorLevel-1)
	if result := m.applyOne(sampleMirror()[0]); protocol.Kind(result.Kind) != protocol.Unsupported {
		t.Errorf("the result is %v", result)
	}
	m.wantMirror(pb.MirrorState_MIRROR_STATE_NONE, 0)
}
