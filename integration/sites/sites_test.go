//go:build scenarios

package sites

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/twins"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

var binary string

func TestMain(m *testing.M) {
	os.Exit(cluster.LongMain(func(built string) int {
		binary = built
		return m.Run()
	}))
}

const (
	roundTrip  = 50 * time.Millisecond
	objectSize = 8 << 10
	writers    = 32
)

type site struct {
	*cluster.Cluster
	client *client.Client
}

type world struct {
	*testing.T
	ctx            context.Context
	source, target site
	// machine is the replicator's, at the target.
	machine *machines.Machine
	link    *machines.Link
	seed    uint64
	rng     *rand.Rand
	service *exec.Cmd
}

func newWorld(t *testing.T) *world {
	tier.Need(t, tier.Full)
	if err := machines.Missing(); err != nil {
		t.Skipf("this needs machines of its own: %v", err)
	}
	w := &world{T: t}
	w.seed = chance.Seed(t)
	w.rng = rand.New(rand.NewPCG(w.seed, 0))
	ctx, cancel := context.WithTimeout(t.Context(), tier.Pick(0, cluster.ScenarioTimeout, 2*time.Hour))
	t.Cleanup(cancel)
	w.ctx = ctx
	var err error
	for _, s := range []*site{&w.source, &w.target} {
		s.Cluster, _ = cluster.StartTest(t, cluster.Config{Binary: binary, Machines: true})
		s.client, err = s.Client(ctx)
		w.must(err)
		t.Cleanup(func() { _ = s.client.Close() })
	}
	w.machine, err = w.target.Network.Add("replicator")
	w.must(err)
	if w.link, err = w.source.Network.Connect(w.machine, roundTrip); errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		t.Skipf("this needs TAP devices: %v", err)
	}
	w.must(err)
	t.Cleanup(w.link.Close)
	t.Cleanup(w.killService)
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) check(_ any, err error) {
	w.Helper()
	w.must(err)
}

// command prepares a command for the target, on the replicator's machine.
func (w *world) command(args ...string) *exec.Cmd {
	words := slices.Concat(w.machine.EnterCommand(), []string{binary, "--connect-timeout", "1m"}, args)
	cmd, home := exec.CommandContext(w.ctx, words[0], words[1:]...), w.TempDir()
	cmd.Env = append(cluster.Environment(home), "HOME="+home,
		"ASHLAR_ENDPOINTS="+strings.Join(w.target.Endpoints(), ","), "ASHLAR_REPLICATE_FROM="+strings.Join(w.source.Endpoints(), ","))
	return cmd
}

// expect runs a command, which must exit with the code and print the text.
func (w *world) expect(code int, text string, args ...string) {
	w.Helper()
	cmd := w.command(args...)
	out, err := cmd.CombinedOutput()
	if w.Logf("ashlar %s\n%s", strings.Join(args, " "), out); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
		w.Fatalf("want exit code %d and %q: %v", code, text, err)
	}
}

// restartService returns when the new process has reported, and so has reached the source.
func (w *world) restartService() {
	w.killService()
	began := time.Now()
	w.service = w.command("replicate", "--every", "100ms", "--stall", "5s")
	w.service.Stderr = w.Output()
	w.must(w.service.Start())
	wait.Within(w, w.ctx, "the service's first report", func() bool {
		cursors, _ := w.target.client.Cursors(w.ctx, "")
		return slices.ContainsFunc(cursors, func(c client.Cursor) bool { return c.Name == protocol.ReplicaCursor && c.Moved.After(began) })
	})
}

func (w *world) killService() {
	if w.service != nil && w.service.Process != nil {
		_, _ = w.service.Process.Kill(), w.service.Wait()
		w.service = nil
	}
}

func (w *world) restartLeader(s site) {
	var leader *cluster.Member
	wait.Within(w, w.ctx, "a leader", func() bool { leader, _ = s.Leader(w.ctx); return leader != nil })
	w.must(leader.Restart())
	w.must(s.WaitReady(w.ctx))
}

// cutLink cuts the link until the replicator has noticed and reported it.
func (w *world) cutLink() {
	w.link.SetCut(true)
	defer w.link.SetCut(false)
	wait.Within(w, w.ctx, "the report of the cut", func() bool {
		out, _ := w.command("replicate", "status").Output()
		return strings.Contains(string(out), "waiting")
	})
}

// content does not compress, and differs for each number.
func (w *world) content(number int, size int64) io.Reader {
	var seed [32]byte
	copy(seed[:], fmt.Sprintf("%x %x", w.seed, number))
	return io.LimitReader(rand.NewChaCha8(seed), size)
}

func (w *world) each(numbers []int, do func(bucket, name string, number int) error) {
	var running errgroup.Group
	running.SetLimit(writers)
	for _, n := range numbers {
		running.Go(func() error { return do(buckets[n%len(buckets)], fmt.Sprintf("%03d/%d", n%997, n), n) })
	}
	w.must(running.Wait())
}

var buckets = []string{"plain", "versioned"}

// awaitEvents waits until the target's buckets have had that many changes.
func (w *world) awaitEvents(n int) {
	wait.Within(w, w.ctx, fmt.Sprint(n, " changes at the target"), func() bool {
		var sum int64
		for _, bucket := range buckets {
			feed, _ := w.target.client.Feed(w.ctx, bucket)
			sum += feed.Events
		}
		return sum >= int64(n)
	})
}

// faultCount is the number of kinds of faults.
const faultCount = 4

// disturb causes each fault once, in random order, each when before has returned. Then it lets a single run catch up.
func (w *world) disturb(before func(round int)) {
	faults := [faultCount]func(){w.restartService, w.cutLink, func() { w.restartLeader(w.source) }, func() { w.restartLeader(w.target) }}
	w.restartService()
	for round, i := range w.rng.Perm(faultCount) {
		before(round)
		faults[i]()
	}
	w.killService()
	w.expect(0, "done", "replicate")
}

// received returns the bytes that have come from these servers of the source.
func (w *world) received(servers []*cluster.Member) (sum int64) {
	for _, m := range servers {
		sum += w.link.Received(m.Machine)
	}
	return sum
}

func TestTwoSites(t *testing.T) {
	w := newWorld(t)
	// A fault may waste what is under way. The large size makes that a smaller share than it is of the other.
	objects, mostSent := tier.Pick(0, 3000, 100_000), tier.Pick(0, 1.4, 1.1)
	for i, bucket := range buckets {
		w.check(w.source.client.CreateBucket(w.ctx, bucket, client.BucketChange{Versioning: []client.Versioning{client.VersioningOff, client.VersioningEnabled}[i]}))
		w.check(w.target.client.CreateBucket(w.ctx, bucket, client.BucketChange{FeedKeep: new(24 * time.Hour)}))
	}
	put := func(offset int) func(string, string, int) error {
		return func(bucket, name string, n int) error {
			_, err := w.source.client.Put(w.ctx, bucket, name, w.content(offset+n, objectSize))
			return err
		}
	}
	all, percent := w.rng.Perm(objects), objects/100
	w.each(all, put(0))
	w.expect(0, fmt.Sprint(objects/2), "replicate", "--dry-run")
	w.disturb(func(round int) { w.awaitEvents(objects/(faultCount+1)*round + w.rng.IntN(objects/(faultCount+1))) })

	w.disturb(func(round int) {
		from, to := percent*round/faultCount, percent*(round+1)/faultCount
		w.each(all[from:to], put(objects))
		w.each(all[percent+from:percent+to], func(bucket, name string, _ int) error { return w.source.client.Delete(w.ctx, bucket, name) })
	})

	for _, bucket := range buckets {
		twins.RequireEqual(t, w.source.client, w.target.client, bucket)
		twins.RequireOnce(t, w.target.client, bucket)
	}
	sent, fresh := w.received(w.source.Block), int64(objects+percent)*objectSize
	t.Logf("%d bytes of new blocks; the link has carried %d from blockservers and %d from metaservers", fresh, sent, w.received(w.source.Meta))
	if sent < fresh || float64(sent) > mostSent*float64(fresh) {
		t.Errorf("sent %.3f times the new blocks", float64(sent)/float64(fresh))
	}

	t.Run("a rename sends no block", func(t *testing.T) { w.in(t).testRename() })
	t.Run("a restored source stops", func(t *testing.T) { w.in(t).testRestoredSource() })
}

func (w *world) in(t *testing.T) *world {
	inner := *w
	inner.T = t
	return &inner
}

func (w *world) testRename() {
	for _, s := range []site{w.source, w.target} {
		w.check(s.client.CreateBucket(w.ctx, "large", client.BucketChange{Redundancy: new(1)}))
	}
	// The content repeats, to spare the link. A single block that is sent again fails the test all the same.
	const distinct = 16 << 20
	pieces := make([]io.Reader, tier.Pick[int64](0, 2*distinct, 10<<30)/distinct)
	piece, err := io.ReadAll(w.content(-1, distinct))
	w.must(err)
	for i := range pieces {
		pieces[i] = bytes.NewReader(piece)
	}
	o, err := w.source.client.Put(w.ctx, "large", "before", io.MultiReader(pieces...))
	w.must(err)
	start := w.received(w.source.Block)
	w.expect(0, "done", "replicate")
	before, metadata := w.received(w.source.Block), w.received(w.source.Meta)
	if before-start < distinct {
		w.Errorf("the link has counted %d bytes for the first copy", before-start)
	}
	w.check(w.source.client.Move(w.ctx, client.Source{Bucket: "large", Name: "before"}, "large", "after"))
	w.expect(0, "done", "replicate")
	// Connections that have ended may still send a frame again, but no block.
	sent := w.received(w.source.Block) - before
	w.Logf("renaming %d bytes: the link has carried %d from blockservers and %d from metaservers", o.Size, sent, w.received(w.source.Meta)-metadata)
	if sent >= protocol.DefaultBlockSize/2 {
		w.Errorf("the source's blockservers have sent %d bytes", sent)
	}
	twins.RequireEqual(w.T, w.source.client, w.target.client, "large")
}

func (w *world) testRestoredSource() {
	w.expect(0, "", "cluster", "start-generation", "--yes", "--endpoints", strings.Join(w.source.Endpoints(), ","))
	w.must(w.source.WaitReady(w.ctx))
	w.expect(10, "restored from a backup", "replicate", "--include", "large")
	w.expect(11, "replication has stopped", "doctor")
	w.expect(0, "done", "replicate", "--include", "large", "--start-over")
	w.expect(0, "--rejoin", "replicate", "promote", "large")
}
