package metaserver_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// registrationThatMet returns the Register request of a node that has seen this generation.
func registrationThatMet(generation uint32) *pb.RegisterRequest {
	return &pb.RegisterRequest{
		Identity: randomBytes(16), Address: "127.0.0.1:1", Start: randomBytes(16), HighestSeen: &pb.Version{Generation: generation, Counter: 7},
		Disks: []*pb.DiskInfo{{Disk: randomBytes(16), CapacityBytes: 1 << 30}},
	}
}

// TestRolledBackServesNothing: a node reports a version that the metadata has never given
// out, so the metadata was rolled back. From then on, every replica refuses reads that must
// be fresh, and says what to do. Stale reads and the status still work. A new generation
// above the one that the node has seen ends this.
func TestRolledBackServesNothing(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3, nil)
	nodes := []*node{g.registerNode(), g.registerNode(), g.registerNode()}
	s := g.openSession()
	g.mustCall(protocol.PathCommit, s.inlineCommit("inline", []byte("stone")), &pb.CommitAnswer{})
	b, claims := g.makeBlocks(1, nodes...)
	var ans pb.CommitAnswer
	g.mustCall(protocol.PathCommit, s.blocksCommit("blocks", b, claims), &ans)
	late := registrationThatMet(5)
	const reason = "start-generation"
	g.expectRefusal(protocol.PathNodeRegister, late, reason)

	reads := map[string]func() (string, rpc.Message, rpc.Message){
		"lookup": func() (string, rpc.Message, rpc.Message) {
			return protocol.PathLookup, &pb.LookupRequest{Bucket: "bucket", Name: "inline"}, &pb.LookupAnswer{}
		},
		"list": func() (string, rpc.Message, rpc.Message) {
			return protocol.PathList, &pb.ListRequest{Bucket: "bucket"}, &pb.ListAnswer{}
		},
		"prepare": func() (string, rpc.Message, rpc.Message) {
			return protocol.PathPrepare, &pb.PrepareRequest{}, &pb.PrepareAnswer{}
		},
		"block info": func() (string, rpc.Message, rpc.Message) {
			return protocol.PathBlockInfo, &pb.BlockInfoRequest{Hash: b.Hashes}, &pb.BlockInfoAnswer{}
		},
		"explain": func() (string, rpc.Message, rpc.Message) {
			return protocol.PathExplain, &pb.ExplainRequest{Hash: b.Hashes}, &pb.ExplainAnswer{}
		},
		"work": func() (string, rpc.Message, rpc.Message) {
			return protocol.PathWorkList, &pb.WorkListRequest{}, &pb.WorkListAnswer{}
		},
		"plan": func() (string, rpc.Message, rpc.Message) {
			return protocol.PathWorkPlan, &pb.WorkPlanRequest{}, &pb.WorkPlanAnswer{}
		},
	}
	for _, read := range reads {
		path, q, _ := read()
		g.expectRefusal(path, q, reason)
	}
	g.expectRefusal(protocol.PathCommit, s.inlineCommit("more", []byte("stone")), reason)
	for _, server := range g.servers {
		wait.Until(g.t, "a session's read is refused", func() bool {
			_, err := g.lookup(server, "inline", pb.Level_LEVEL_SESSION, ans.Version)
			return protocol.KindOf(err) == protocol.Unavailable
		})
		if got, err := g.lookup(server, "inline", pb.Level_LEVEL_STALE, nil); err != nil || !bytes.Equal(got.Inline, []byte("stone")) {
			t.Errorf("a stale read: %v, %v", got, err)
		}
	}
	var st pb.ClusterStatus
	g.mustCall(protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, &st)
	if !strings.Contains(st.NotServing, "above 5") {
		t.Errorf("the status says %q", st.NotServing)
	}

	testStartGeneration(t, g)
	for name, read := range reads {
		path, q, a := read()
		if err := g.callLeader(path, q, a); err != nil {
			t.Errorf("%s in the new generation: %v", name, err)
		}
	}
	g.mustCall(protocol.PathNodeRegister, late, &pb.RegisterAnswer{})
	g.mustCall(protocol.PathCommit, s.inlineCommit("more", []byte("stone")), &pb.CommitAnswer{})
}

// TestALaterGenerationIsKnown: the metaservers have heard of a later generation, and the log
// has not. Until it has, they take no write and answer only stale reads.
func TestALaterGenerationIsKnown(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3, nil)
	s := g.openSession()
	g.mustCall(protocol.PathCommit, s.inlineCommit("inline", []byte("stone")), &pb.CommitAnswer{})
	for _, server := range g.servers {
		server.HearOfGeneration(5)
	}
	refused := func(says string) {
		t.Helper()
		for path, q := range inorder.Of(map[string]rpc.Message{
			protocol.PathCommit:  s.inlineCommit("more", []byte("stone")),
			protocol.PathLookup:  &pb.LookupRequest{Bucket: "bucket", Name: "inline"},
			protocol.PathPrepare: &pb.PrepareRequest{},
		}) {
			g.expectRefusal(path, q, says)
		}
	}
	refused("has seen generation 5")
	if got, err := g.lookup(g.leader(), "inline", pb.Level_LEVEL_STALE, nil); err != nil || !bytes.Equal(got.Inline, []byte("stone")) {
		t.Errorf("a stale read: %v, %v", got, err)
	}
	g.mustCall(protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, &pb.ClusterStatus{})
	g.expectRefusal(protocol.PathNodeRegister, registrationThatMet(1), "has seen generation 5")
	g.expectRefusal(protocol.PathNodeRegister, registrationThatMet(5), "rolled back") // this tells the log
	refused("rolled back")
	testStartGeneration(t, g)
	g.mustCall(protocol.PathCommit, s.inlineCommit("more", []byte("stone")), &pb.CommitAnswer{})
}

// testStartGeneration tries requests that must be refused, and then starts the generation
// after 5.
func testStartGeneration(t *testing.T, g *group) {
	c := admin.NewClient(g.leader().Cluster())
	defer c.Close()
	at := func(q admin.StartGeneration) (a admin.Generation, err error) {
		wait.Until(g.t, "a leader answers", func() bool {
			a, err = c.StartGeneration(g.context(), g.leader().AdminAddr(), q)
			return protocol.KindOf(err) != protocol.Unavailable && protocol.KindOf(err) != protocol.NotLeader
		})
		return a, err
	}
	highest, wrong := uint32(5), uint32(4)
	if _, err := at(admin.StartGeneration{Generation: 5}); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("a generation that was met: %v", err)
	}
	if _, err := at(admin.StartGeneration{IfMet: &wrong}); protocol.KindOf(err) != protocol.Changed {
		t.Errorf("on another fact: %v", err)
	}
	var started admin.Generation
	var err error
	wait.Until(g.t, "the start has a known outcome", func() bool {
		started, err = at(admin.StartGeneration{IfMet: &highest})
		return protocol.KindOf(err) != protocol.UnknownOutcome || g.status().GetVersion().GetGeneration() == 6
	})
	if protocol.KindOf(err) != protocol.UnknownOutcome && (err != nil || started.Generation != 6 || started.Met != 5) {
		t.Errorf("started %+v, %v", started, err)
	}
	if _, err := c.StartGeneration(g.context(), g.followers()[0].AdminAddr(), admin.StartGeneration{}); protocol.KindOf(err) != protocol.NotLeader {
		t.Errorf("a follower: %v", err)
	}
}

func TestAGenerationWaitsForSilentBlockservers(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	_ = g.registerNode().health.Shutdown(g.context())
	c := admin.NewClient(g.leader().Cluster())
	defer c.Close()
	_, err := c.StartGeneration(g.context(), g.leader().AdminAddr(), admin.StartGeneration{})
	if protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), "1 blockserver did not respond") {
		t.Errorf("without a look at the blockserver's backups: %v", err)
	}
	started, err := c.StartGeneration(g.context(), g.leader().AdminAddr(), admin.StartGeneration{AcceptLoss: true})
	if err != nil || started.Generation != 2 {
		t.Errorf("started %+v, %v", started, err)
	}
}

// saveBackup writes a backup of the leader's metadata to a file and returns its path.
func (g *group) saveBackup() string {
	g.t.Helper()
	c := admin.NewClient(g.leader().Cluster())
	defer c.Close()
	var b bytes.Buffer
	checked, err := c.Backup(g.context(), g.leader().AdminAddr(), &b)
	if err != nil || checked.Cluster != g.servers[0].Cluster() {
		g.t.Fatalf("backup of cluster %s: %v", checked.Cluster, err)
	}
	for _, f := range g.followers() {
		if _, err := c.Backup(g.context(), f.AdminAddr(), &bytes.Buffer{}); protocol.KindOf(err) != protocol.NotLeader {
			g.t.Errorf("a follower's backup: %v", err)
		}
	}
	path := filepath.Join(g.dir, "backup")
	if err := os.WriteFile(path, b.Bytes(), 0o600); err != nil {
		g.t.Fatal(err)
	}
	return path
}

// TestRestore: a server restores a backup and begins a new group in the next generation,
// with the objects of the backup. The other servers join it with empty folders.
func TestRestore(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 3, nil)
	s := g.openSession()
	for _, name := range []string{"one", "two"} {
		g.mustCall(protocol.PathCommit, s.inlineCommit(name, []byte(name)), &pb.CommitAnswer{})
	}
	path := g.saveBackup()
	g.mustCall(protocol.PathCommit, s.inlineCommit("three", []byte("three")), &pb.CommitAnswer{})
	old := g.servers[0].Cluster()
	for i := range g.servers {
		g.stop(i)
	}
	for i := range g.servers {
		g.configs[i].Dir += "-anew"
		if i == 0 {
			g.configs[i].RestoreFrom, g.configs[i].RestoreGeneration = path, 2
		} else {
			g.configs[i].Join = []string{g.configs[0].AdminListen}
		}
		g.start(i)
	}
	g.waitReady()
	var st pb.ClusterStatus
	g.mustCall(protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, &st)
	if st.Version.Generation != 2 || len(st.Members) != 3 || !bytes.Equal(st.Cluster, old[:]) {
		t.Errorf("the restored cluster is %v", &st)
	}
	for name, want := range map[string]protocol.Kind{"one": 0, "two": 0, "three": protocol.NotFound} {
		got, err := g.lookupAtLeader(name)
		if protocol.KindOf(err) != want || err == nil && string(got.Inline) != name {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	g.mustCall(protocol.PathCommit, g.openSession().inlineCommit("four", []byte("four")), &pb.CommitAnswer{})
	g.stop(0)
	g.configs[0].RestoreFrom = path
	g.start(0)
	g.waitReady()
	if _, err := g.lookupAtLeader("four"); err != nil {
		t.Errorf("a folder that was restored is not restored again: %v", err)
	}
}

// TestRestoreHoldsDeletes: a prefix deletion that was running at the time of the backup is
// paused after the restore, until an operator resumes reclamation. Deletions that were
// requested since run meanwhile.
func TestRestoreHoldsDeletes(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	g.commitObjects("gone/", 1000)
	g.commitObjects("since/", 10)
	slow, fast := uint32(10_000), uint32(0)
	g.mustCall(protocol.PathWorkSet, &pb.WorkSetRequest{TranquilityPercent: &slow}, &pb.WorkSetAnswer{})
	var old, since pb.DeletePrefixAnswer
	g.mustCall(protocol.PathPrefixDelete, &pb.DeletePrefixRequest{Bucket: "bucket", Prefix: "gone/"}, &old)
	path := g.saveBackup()
	g.stop(0)
	g.configs[0].Dir += "-anew"
	g.configs[0].RestoreFrom, g.configs[0].RestoreGeneration = path, 2
	g.start(0)
	g.waitReady()

	var set pb.WorkSetAnswer
	g.mustCall(protocol.PathWorkSet, &pb.WorkSetRequest{TranquilityPercent: &fast}, &set)
	if paused := set.Settings.PausedClasses; paused != state.HeldByRestore {
		t.Errorf("a restore pauses %b, want %b", paused, state.HeldByRestore)
	}
	before := g.prefixJob(old.Job)
	g.mustCall(protocol.PathPrefixDelete, &pb.DeletePrefixRequest{Bucket: "bucket", Prefix: "since/"}, &since)
	wait.Until(g.t, "what is asked for since is deleted", func() bool { return g.prefixJob(since.Job).State == "done" })
	if j := g.prefixJob(old.Job); before.State != "running" || j.State != "running" || j.Objects != before.Objects {
		t.Errorf("the delete of before the restore is %v, then %v", before, j)
	}
	var jobs pb.JobListAnswer
	g.mustCall(protocol.PathJobList, &pb.JobListRequest{}, &jobs)
	if len(jobs.Jobs) != 1 || !strings.Contains(jobs.Jobs[0].WaitsFor, "ashlar gc resume") {
		t.Errorf("the jobs are %v", jobs.Jobs)
	}
	g.mustCall(protocol.PathWorkSet, &pb.WorkSetRequest{Resume: state.HeldByRestore}, &pb.WorkSetAnswer{})
	wait.Until(g.t, "the delete goes on", func() bool { return g.prefixJob(old.Job).State == "done" })
	if n := g.counters().Objects; n != 0 {
		t.Errorf("%d objects are left", n)
	}
}

func TestRestoreRefuses(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	path := g.saveBackup()
	g.stop(0)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	torn, bent := filepath.Join(g.dir, "torn"), filepath.Join(g.dir, "bent")
	for name, body := range map[string][]byte{torn: whole[:len(whole)-1], bent: append(append([]byte(nil), whole[:500]...), whole[501:]...)} {
		if err := os.WriteFile(name, body, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		name  string
		kind  protocol.Kind
		spoil func(*metaserver.Config)
	}{
		{"no file", protocol.InvalidArgument, func(c *metaserver.Config) { c.RestoreFrom += "-missing" }},
		{"a torn file", protocol.Corrupt, func(c *metaserver.Config) { c.RestoreFrom = torn }},
		{"a bent file", protocol.Corrupt, func(c *metaserver.Config) { c.RestoreFrom = bent }},
		{"no generation", protocol.InvalidArgument, func(c *metaserver.Config) { c.RestoreGeneration = 0 }},
		{"a new cluster as well", protocol.InvalidArgument, func(c *metaserver.Config) { c.Bootstrap = true }},
	} {
		cfg := metaserver.Config{Dir: t.TempDir(), ClientListen: "127.0.0.1:0", RaftListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0", RestoreFrom: path, RestoreGeneration: 2, Replica: quickReplicaConfig()}
		tc.spoil(&cfg)
		if _, err := metaserver.Start(g.context(), cfg); protocol.KindOf(err) != tc.kind {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
	cfg := metaserver.Config{
		Dir: t.TempDir(), ClientListen: "127.0.0.1:0", RaftListen: "127.0.0.1:0", AdminListen: "127.0.0.1:0",
		RestoreFrom: path, RestoreGeneration: 1, Replica: quickReplicaConfig(),
	}
	g.checkRestoreRefused(cfg, "above 1")
	cfg.RestoreGeneration = protocol.MaxGeneration // a valid number, but too far above the generation of the backup
	g.checkRestoreRefused(cfg, "start one from 2 to 1074790400")
	cfg.RestoreFrom = ""
	if _, err := metaserver.Start(g.context(), cfg); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("a restore that was not finished, without the backup: %v", err)
	}
	cfg.RestoreFrom, cfg.RestoreGeneration = path, 0
	if _, err := metaserver.Start(g.context(), cfg); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("a restore that was not finished, without a generation: %v", err)
	}
	cfg.RestoreFrom, cfg.RestoreGeneration = path, 9
	s, err := metaserver.Start(g.context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	<-s.Ready()
	if err := s.Close(g.context()); err != nil {
		t.Error(err)
	}
}

// checkRestoreRefused checks that a restore into the configured generation is refused, and
// that the error names a possible one.
func (g *group) checkRestoreRefused(cfg metaserver.Config, next string) {
	g.t.Helper()
	s, err := metaserver.Start(g.context(), cfg)
	if err != nil {
		g.t.Fatal(err)
	}
	select {
	case <-s.Ready():
		g.t.Errorf("restored into generation %d", cfg.RestoreGeneration)
	case err := <-waitAsync(s):
		if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), next) {
			g.t.Errorf("generation %d: %v", cfg.RestoreGeneration, err)
		}
	}
	if err := s.Close(g.context()); err != nil {
		g.t.Error(err)
	}
}

func waitAsync(s *metaserver.Server) <-chan error {
	done := make(chan error, 1)
	go func() { done <- s.Wait() }()
	return done
}
