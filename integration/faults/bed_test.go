//go:build scenarios

package faults_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/faults"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// progress is how many writes must succeed to show that a cluster works.
const progress = 10

// bed is a cluster under load, with the faults that a test can cause in it.
type bed struct {
	*cluster.Cluster
	ctx    context.Context
	load   *load
	faults []faults.Fault
	rpc    *rpc.Client
}

// newBed starts a cluster and a load. It skips the test if this system cannot provide what
// cfg asks for.
func newBed(t *testing.T, cfg cluster.Config) *bed {
	t.Helper()
	if err := machines.Missing(); err != nil && (cfg.Machines || len(cfg.Disks) > 0) {
		t.Skipf("this needs machines of its own: %v", err)
	}
	seed := chance.Seed(t)
	c, ctx := startCluster(t, cfg)
	b := &bed{Cluster: c, ctx: ctx, faults: faults.All(c, rand.New(rand.NewPCG(seed, 1)))}
	b.rpc = rpc.NewClient(rpc.ClientConfig{Timeout: 10 * time.Second})
	t.Cleanup(b.rpc.Close)
	b.load = startLoad(t, ctx, c, seed)
	return b
}

// withFault causes the named fault, runs during as a subtest, and heals the fault. Then it
// checks that all metaservers have the same state and that the cluster works.
func (b *bed) withFault(t *testing.T, name string, during func(t *testing.T)) {
	t.Helper()
	for _, f := range b.faults {
		if f.Name() == name {
			t.Run(name, func(t *testing.T) { b.runFault(t, f, during) })
			return
		}
	}
	t.Run(name, func(t *testing.T) { t.Skipf("not here: %q", faults.Missing()) })
}

func (b *bed) runFault(t *testing.T, f faults.Fault, during func(t *testing.T)) {
	took := map[string]time.Duration{}
	stage := func(name string, do func()) {
		began := time.Now()
		do()
		took[name] = time.Since(began).Round(time.Millisecond)
	}
	stage("before", func() { b.load.awaitMore(t, progress) })
	stage("under it", func() {
		if err := f.Inject(b.ctx); err != nil {
			t.Errorf("inject: %v", err)
		} else if during != nil {
			during(t)
		}
	})
	stage("heal", func() {
		if err := f.Heal(b.ctx); err != nil {
			t.Fatalf("heal: %v", err)
		}
	})
	stage("after", func() { b.load.awaitMore(t, progress) })
	stage("agree", func() { b.checkAgreement(t) })
	t.Logf("%s: %v", f.Name(), took)
}

// awaitWrites waits until some writes succeed during the fault.
func (b *bed) awaitWrites(t *testing.T) { b.load.awaitMore(t, progress) }

// letTimePass keeps the fault in force for the time d. Writes need not succeed meanwhile.
func (b *bed) letTimePass(t *testing.T, d time.Duration) {
	began := time.Now()
	wait.Until(t, "time to pass", func() bool { return time.Since(began) > d })
}

// status asks this metaserver for its own status, even if it is not the leader.
func (b *bed) status(m *cluster.Member) (*pb.ClusterStatus, error) {
	var s pb.ClusterStatus
	return &s, b.rpc.Call(b.ctx, m.Address, protocol.PathClusterStatus, &pb.ClusterStatusRequest{Level: pb.Level_LEVEL_STALE}, &s)
}

// term returns the highest Raft term of all metaservers.
func (b *bed) term(t *testing.T) uint64 {
	t.Helper()
	var term uint64
	wait.Until(t, "a metaserver to tell its term", func() bool {
		for _, m := range b.Meta {
			if s, err := b.status(m); err == nil {
				term = max(term, s.GetTerm())
			}
		}
		return term > 0
	})
	return term
}

// leader waits until there is a leader and returns it.
func (b *bed) leader(t *testing.T) *cluster.Member {
	t.Helper()
	var lead *cluster.Member
	wait.Until(t, "a leader", func() bool {
		var err error
		lead, err = b.Leader(b.ctx)
		return err == nil
	})
	return lead
}

// checkAgreement pauses the load, waits until all metaservers have applied the same log
// entry, and compares the digests of their states.
func (b *bed) checkAgreement(t *testing.T) {
	t.Helper()
	b.load.running.Lock()
	defer b.load.running.Unlock()
	digests := map[uint64]map[string][]byte{}
	last := map[string]string{}
	defer func() {
		if t.Failed() {
			t.Logf("the last answer of each metaserver: %v", last)
		}
	}()
	wait.Until(t, "all metaservers at the same index", func() bool {
		for _, m := range b.Meta {
			s, err := b.status(m)
			if err != nil {
				last[m.Name] = err.Error()
				continue
			}
			at := s.GetAppliedIndex()
			last[m.Name] = fmt.Sprintf("index %d, term %d", at, s.GetTerm())
			if digests[at] == nil {
				digests[at] = map[string][]byte{}
			}
			digests[at][m.Name] = s.GetDigest()
			if len(digests[at]) == len(b.Meta) {
				return true
			}
		}
		return false
	})
	for at, of := range digests {
		for name, digest := range of {
			if len(digest) == 0 || !bytes.Equal(digest, anyOf(of)) {
				t.Errorf("at index %d, %s has digest %x, another %x", at, name, digest, anyOf(of))
			}
		}
	}
}

func anyOf(of map[string][]byte) []byte {
	for _, d := range of {
		return d
	}
	return nil
}

// lookup sends a linearizable lookup of an object to this metaserver only.
func (b *bed) lookup(m *cluster.Member, bucket, name string) (*pb.LookupAnswer, error) {
	return b.lookupWithin(m, 5*time.Second, bucket, name)
}

func (b *bed) lookupWithin(m *cluster.Member, limit time.Duration, bucket, name string) (*pb.LookupAnswer, error) {
	ctx, cancel := context.WithTimeout(b.ctx, limit)
	defer cancel()
	var a pb.LookupAnswer
	err := b.rpc.Call(ctx, m.Address, protocol.PathLookup, &pb.LookupRequest{Bucket: bucket, Name: name, Level: pb.Level_LEVEL_LINEARIZABLE}, &a)
	return &a, err
}

// openClient opens an SDK client for one test, with the addresses of all metaservers.
func (b *bed) openClient(t *testing.T) *client.Client {
	t.Helper()
	sdk, err := b.Client(b.ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sdk.Close() })
	return sdk
}

// countDescriptors counts the open file descriptors of all servers.
func (b *bed) countDescriptors(t *testing.T) (n int) {
	t.Helper()
	for _, m := range b.Members() {
		open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", m.Pid()))
		if err != nil {
			t.Fatal(err)
		}
		n += len(open)
	}
	return n
}

// countGoroutines counts the goroutines of all metaservers.
func (b *bed) countGoroutines(t *testing.T) (n float64) {
	t.Helper()
	for _, m := range b.Meta {
		n += b.readMetric(t, m, "go_goroutines")
	}
	return n
}

// tracerOf returns the id of the process that traces the first thread of a server, or "0"
// if there is none.
func tracerOf(t *testing.T, m *cluster.Member) string {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.Pid()))
	if err != nil {
		return "0"
	}
	_, rest, _ := strings.Cut(string(text), "TracerPid:\t")
	pid, _, _ := strings.Cut(rest, "\n")
	return pid
}

// snapshotIndexes returns, for each metaserver, the log index of its newest snapshot.
func (b *bed) snapshotIndexes(t *testing.T) map[string]float64 {
	t.Helper()
	of := map[string]float64{}
	for _, m := range b.Meta {
		of[m.Name] = b.readMetric(t, m, "ashlar_meta_raft_snapshot_index")
	}
	return of
}

// readMetric returns the value of one metric of a metaserver.
func (b *bed) readMetric(t *testing.T, m *cluster.Member, name string) (value float64) {
	t.Helper()
	answer, err := http.Get("http://" + m.Admin + admin.PathMetrics)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		if text, is := strings.CutPrefix(lines.Text(), name+" "); is {
			if value, err = strconv.ParseFloat(text, 64); err != nil {
				t.Fatal(err)
			}
			return value
		}
	}
	t.Fatalf("%s has no metric %s", m.Name, name)
	return 0
}

// randomBytes returns n bytes that nobody has stored yet.
func randomBytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	return b
}
