package metaserver_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// startMachines starts one metaserver for each label.
func startMachines(t *testing.T, labels ...string) *group {
	t.Helper()
	g := startGroup(t, 1, func(cfg *metaserver.Config) { cfg.Machine = labels[0] })
	for _, label := range labels[1:] {
		g.add(label)
	}
	return g
}

// add starts another metaserver on the machine with this label, and waits until it is ready.
func (g *group) add(label string) {
	g.t.Helper()
	cfg := elsewhere(g.configs[0])
	cfg.Dir, cfg.Machine, cfg.Join = filepath.Join(g.dir, fmt.Sprint("meta", len(g.configs))), label, []string{g.leader().AdminAddr()}
	cfg.RecoverFromSurvivor = false
	g.configs = append(g.configs, cfg)
	g.start(len(g.configs) - 1)
	g.awaitReady(len(g.configs) - 1)
}

func (g *group) awaitReady(i int) {
	g.t.Helper()
	select {
	case <-g.servers[i].Ready():
	case <-g.context().Done():
		g.t.Fatalf("server %d is not ready; its status is %+v", i, g.servers[i].Status())
	}
}

// roles lists the machines of the members, sorted. That of a non-voter is in brackets.
func (g *group) roles() string {
	var out []string
	for _, m := range g.status().GetMembers() {
		if m.GetVoter() {
			out = append(out, m.GetMachine())
		} else {
			out = append(out, "["+m.GetMachine()+"]")
		}
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func (g *group) awaitRoles(want string) {
	g.t.Helper()
	wait.Until(g.t, "the roles are "+want, func() bool { return g.roles() == want })
}

// awaitRemoved waits until server i ends as removed, and discards its folder.
func (g *group) awaitRemoved(i int) {
	g.t.Helper()
	if err := g.servers[i].Wait(); !errors.Is(err, metaserver.ErrRemoved) || protocol.KindOf(err) != protocol.Removed {
		g.t.Fatalf("server %d ends with %v", i, err)
	}
	g.stop(i)
	if err := metaserver.Discard(g.configs[i].Dir); err != nil || !metaserver.IsEmpty(g.configs[i].Dir) {
		g.t.Fatalf("the folder of server %d is not discarded: %v", i, err)
	}
}

func (g *group) put(name string) {
	g.t.Helper()
	g.mustCall(protocol.PathCommit, g.openSession().inlineCommit(name, []byte(name)), &pb.CommitAnswer{})
}

func (g *group) expectObject(name string) {
	g.t.Helper()
	if got, err := g.lookupAtLeader(name); err != nil || string(got.GetInline()) != name {
		g.t.Errorf("%s: %v, %v", name, got, err)
	}
}

// TestVotersFollowMachines: one machine, a second, a third; the first is lost and removed, and a fourth comes.
func TestVotersFollowMachines(t *testing.T) {
	t.Parallel()
	g := startMachines(t, "a", "a")
	if got := g.roles(); got != "a a" {
		t.Fatalf("the second disk is ready, and the roles are %s", got)
	}
	g.add("b")
	g.awaitRoles("[b] a a")
	g.wantError(protocol.PreconditionFailed, protocol.PathMemberTransfer, &pb.MemberTransferRequest{To: g.servers[2].ID()}, &pb.MemberTransferAnswer{})
	g.stop(2)
	g.put("without b")
	g.start(2)
	g.awaitReady(2)

	keeper, extra := 0, 1
	if g.servers[extra].ClientAddr() < g.servers[keeper].ClientAddr() {
		keeper, extra = extra, keeper
	}
	g.mustCall(protocol.PathMemberTransfer, &pb.MemberTransferRequest{To: g.servers[extra].ID()}, &pb.MemberTransferAnswer{})
	g.add("c")
	g.awaitRoles("a b c")
	g.awaitRemoved(extra)
	if n := metaserver.WantedInZones(g.status().GetMembers(), nil, "d"); n != 0 {
		t.Errorf("a fourth machine should run %d metaservers", n)
	}

	lost := g.servers[keeper].ID()
	g.stop(keeper)
	g.mustCall(protocol.PathMemberRemove, &pb.MemberRemoveRequest{Id: lost}, &pb.MemberRemoveAnswer{})
	wait.Until(t, "one of two machines votes", func() bool { return slices.Contains([]string{"[b] c", "[c] b"}, g.roles()) })
	if n := metaserver.WantedInZones(g.status().GetMembers(), nil, "d"); n != 1 {
		t.Errorf("a fourth machine should run %d metaservers", n)
	}
	g.add("d")
	g.awaitRoles("b c d")
	g.expectObject("without b")
}

func TestASpareTakesTheVoteOfAnAwayMachine(t *testing.T) {
	t.Parallel()
	g := startMachines(t, "a", "b", "c")
	g.awaitRoles("a b c")
	g.put("before")
	g.stop(2)
	wait.Until(t, "c is silent", func() bool { return slices.ContainsFunc(g.status().GetMembers(), (*pb.MetaMember).GetSilent) })
	if n := metaserver.WantedInZones(g.status().GetMembers(), nil, "d"); n != 0 {
		t.Errorf("a short outage asks for %d spare metaservers", n)
	}
	g.mustCall(protocol.PathWorkSet, &pb.WorkSetRequest{DownAfterMs: new(uint64(1000)), AwayAfterMs: new(uint64(1000))}, &pb.WorkSetAnswer{})
	wait.Until(t, "a spare is wanted", func() bool { return metaserver.WantedInZones(g.status().GetMembers(), nil, "d") == 1 })
	if got := g.roles(); got != "a b c" {
		t.Errorf("without a spare, the roles are %s", got)
	}
	g.add("d")
	g.awaitRoles("a b d")
	g.start(2)
	g.awaitRemoved(2)
	g.stop(1)
	g.put("after")
	g.expectObject("before")
}

// TestANonvoterIsReplaced: a non-voter that comes back on an empty folder takes its old place, and gets a
// vote when it runs without its label.
func TestANonvoterIsReplaced(t *testing.T) {
	t.Parallel()
	g := startMachines(t, "a", "b")
	g.stop(1)
	g.configs[1].Dir, g.configs[1].Join = t.TempDir(), []string{g.servers[0].AdminAddr()}
	g.start(1)
	g.awaitReady(1)
	g.awaitRoles("[b] a")
	g.stop(1)
	g.configs[1].Machine = ""
	g.start(1)
	g.awaitReady(1)
	g.awaitRoles(" a")
}

// recoverFrom starts server i as the survivor, and returns the classes of work that are paused then.
func (g *group) recoverFrom(i int, acceptLoss bool) uint32 {
	g.t.Helper()
	g.configs[i].RecoverFromSurvivor, g.configs[i].AcceptLoss = true, acceptLoss
	g.start(i)
	g.awaitReady(i)
	var set pb.WorkSetAnswer
	g.mustCall(protocol.PathWorkSet, &pb.WorkSetRequest{}, &set)
	return set.GetSettings().GetPausedClasses()
}

func (g *group) expectLossy(i int, because string) {
	g.t.Helper()
	cfg := g.configs[i]
	cfg.RecoverFromSurvivor = true
	s, err := metaserver.Start(g.context(), cfg)
	if err == nil {
		_ = s.Close(g.context())
	}
	if err == nil || !strings.Contains(err.Error(), "--accept-loss, because "+because) {
		g.t.Fatalf("recovery from server %d: %v", i, err)
	}
}

// TestLosslessRecovery: one of two disks is lost. The other recovers without --accept-loss, and the second
// machine finds out that it has to join again.
func TestLosslessRecovery(t *testing.T) {
	t.Parallel()
	g := startMachines(t, "a", "a", "b")
	blockserver := g.registerNode()
	g.put("kept")
	g.awaitApplied()
	last := g.status().GetVersion()
	for i := range g.servers {
		g.stop(i)
	}
	if group, err := (metaserver.Folder{Dir: g.configs[1].Dir}).ReadGroup(); err != nil || len(group.Members) != 3 {
		t.Fatalf("%+v, %v", group, err)
	}
	g.expectLossy(1, "the non-voter at")
	g.start(2)
	blockserver.met.Store(&pb.Version{Generation: last.GetGeneration(), Counter: last.GetCounter() + 1000})
	g.expectLossy(1, "a blockserver has seen")
	blockserver.met.Store(last)
	if paused := g.recoverFrom(1, false); paused != 0 {
		t.Errorf("classes %b are paused", paused)
	}
	g.expectObject("kept")
	g.awaitRemoved(2)
	g.add("b")
	g.awaitRoles("[b] a")
}

// TestRecoveryMissesAPromotion: the survivor's log has two voters, but the other one has promoted a non-voter.
func TestRecoveryMissesAPromotion(t *testing.T) {
	t.Parallel()
	g := startMachines(t, "a", "a", "b")
	g.put("before")
	g.stop(1)
	old := t.TempDir()
	if err := os.CopyFS(old, os.DirFS(g.configs[1].Dir)); err != nil {
		t.Fatal(err)
	}
	g.start(1)
	g.add("a")
	g.put("after")
	wait.Until(t, "the non-voter knows the third voter", func() bool { return len(g.servers[2].Status().Members) == 4 })
	for i := range g.servers {
		g.stop(i)
	}
	g.start(2)
	g.configs[1].Dir = old
	g.expectLossy(1, "the non-voter at")
}

// TestANonvoterSurvives: the first of two machines is lost.
func TestANonvoterSurvives(t *testing.T) {
	t.Parallel()
	g := startMachines(t, "a", "b")
	g.put("kept")
	wait.Until(t, "the non-voter has the object", func() bool {
		_, err := g.lookup(g.servers[1], "kept", pb.Level_LEVEL_STALE, nil)
		return err == nil
	})
	g.stop(0)
	g.stop(1)
	g.expectLossy(1, "this metaserver had no vote")
	if paused := g.recoverFrom(1, true); paused != state.HeldByRestore {
		t.Errorf("classes %b are paused", paused)
	}
	g.expectObject("kept")
	g.awaitRoles("b")
}
