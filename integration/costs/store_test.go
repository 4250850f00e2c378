//go:build scenarios

package costs

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// store is either one `ashlar server`, or separate roles.
type store struct {
	t      *testing.T
	ctx    context.Context
	random *rand.Rand
	sdk    *client.Client
	s3     *s3test.Client

	machine *server.Machine
	// metrics is the address at which machine serves them.
	metrics string

	roles *cluster.Cluster

	// growths has the share that each try of a job has added to the backups.
	growths []float64
}

// The smallest cache is smaller than the larger store, as any cache is with a billion objects.
const smallCache = "--metadata-cache=16MiB"

func newStore(t *testing.T) *store {
	ctx, cancel := context.WithTimeout(t.Context(), cluster.ScenarioTimeout)
	t.Cleanup(cancel)
	return &store{t: t, ctx: ctx, random: chance.New(t)}
}

// startServer starts `ashlar server` on one folder.
func startServer(t *testing.T) *store {
	s := newStore(t)
	free, err := cluster.FreeAddresses(1)
	must(t, err)
	s.machine, s.metrics = server.NewMachine(t, ashlar, nil), free[0]
	started := s.machine.Start("data", smallCache, "--metrics-listen", s.metrics)
	s.s3 = s.machine.S3(started, started.Key())
	s.sdk, err = client.Open(s.ctx, client.Config{Endpoints: started.Endpoints, TLS: join.Names(filepath.Join(s.machine.Dir, "data", "login.pem"))})
	must(t, err)
	t.Cleanup(func() { _ = s.sdk.Close() })
	return s
}

// startRoles starts three metaservers, two blockservers and a gateway, with TLS and encryption at rest. A snapshot
// shortens the log to 16 entries, so an absence of seconds stands for one of minutes.
func startRoles(t *testing.T) *store {
	s := newStore(t)
	s.startCluster(cluster.Config{
		Blockservers: 2, MetaFlags: []string{smallCache, "--trailing-logs=16", "--backup-every=1h", "--redundancy=2", "--quorum=1"},
	})
	key, keyFile := s3.OneKey{ID: "costs", Secret: "a-long-enough-secret-for-this-key"}, filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(keyFile, fmt.Appendf(nil, "aws_access_key_id = %s\naws_secret_access_key = %s\n", key.ID, key.Secret), 0o600))
	gateway, err := s.roles.AddGateway(keyFile)
	must(t, err)
	s.s3 = &s3test.Client{Endpoint: "http://" + gateway.Address, Key: key}
	return s
}

func (s *store) startCluster(cfg cluster.Config) {
	cluster.SkipRaced(s.t)
	cfg.Binary, cfg.Dir, cfg.Secrets = ashlar, s.t.TempDir(), s.t.TempDir()
	var err error
	s.roles, err = cluster.Start(s.ctx, cfg)
	must(s.t, err)
	s.roles.StopAfter(s.t)
	s.connect()
}

func (s *store) connect() {
	sdk, err := s.roles.Client(s.ctx)
	must(s.t, err)
	s.t.Cleanup(func() { _ = sdk.Close() })
	s.sdk = sdk
}

func (s *store) listMembers() []*cluster.Member {
	return slices.Concat(s.roles.Members(), s.roles.Gateways)
}

// listPIDs returns the servers that run.
func (s *store) listPIDs() (pids []int) {
	if s.machine != nil {
		if s.machine.IsRunning() {
			pids = append(pids, s.machine.PID())
		}
		return pids
	}
	for _, m := range s.listMembers() {
		if m.Running() {
			pids = append(pids, m.Pid())
		}
	}
	return pids
}

func (s *store) listJournals() []string {
	var folders string
	if s.machine != nil {
		folders = filepath.Join(s.machine.Dir, "data", "*")
	} else {
		folders = filepath.Join(filepath.Dir(s.roles.Block[0].Data), "block-*")
	}
	files, err := filepath.Glob(filepath.Join(folders, "data", "ashlar-journal-?"))
	if len(files) == 0 {
		s.t.Fatalf("no journal is in %s: %v", folders, err)
	}
	return files
}

func (s *store) stop() {
	if s.machine != nil {
		s.machine.Stop()
		return
	}
	for _, m := range slices.Backward(s.listMembers()) {
		must(s.t, m.Stop())
	}
}

func (s *store) kill() {
	if s.machine != nil {
		s.machine.Kill()
		return
	}
	for _, m := range s.listMembers() {
		m.Kill()
	}
}

// start starts all servers with this interval of backups, and returns when S3 has stored a block.
func (s *store) start(backupEvery time.Duration) {
	flag := "--backup-every=" + backupEvery.String()
	if s.machine != nil {
		s.machine.Start("data", smallCache, "--metrics-listen", s.metrics, flag)
	} else {
		for _, m := range s.roles.Meta {
			must(s.t, m.Start(flag))
		}
		for _, m := range slices.Concat(s.roles.Block, s.roles.Gateways) {
			must(s.t, m.Start())
		}
	}
	_, content := s.newSeries(plainBucket, 1).object(0)
	wait.Within(s.t, s.ctx, "S3 stores a block", func() bool {
		a, err := s.s3.Do(s.ctx, s3test.Request{Method: http.MethodPut, Path: fmt.Sprint("/", plainBucket, "/", s.random.Uint64()), Body: content})
		return err == nil && a.Status == http.StatusOK
	})
	s.awaitRedundancy()
}

func (s *store) command(args ...string) *exec.Cmd {
	if s.machine != nil {
		return s.machine.Command(args...)
	}
	return s.roles.Command(s.ctx, args...)
}

// run runs an `ashlar` command that must succeed.
func (s *store) run(args ...string) {
	s.t.Helper()
	if out, err := s.command(args...).CombinedOutput(); err != nil {
		s.t.Fatalf("ashlar %q: %v\n%s", args, err, out)
	}
}

func (s *store) readStatus() *pb.ClusterStatus {
	s.t.Helper()
	status, err := s.sdk.Status(s.ctx)
	must(s.t, err)
	return status
}

// awaitStatus asks less often the longer it waits. Each answer reads a sample of the blocks, which adds to the costs.
func (s *store) awaitStatus(what string, reached func(*pb.ClusterStatus) bool) {
	s.t.Helper()
	begun, asked := time.Now(), time.Time{}
	wait.Within(s.t, s.ctx, what, func() bool {
		if time.Since(asked) < min(time.Since(begun)/50, time.Second) {
			return false
		}
		asked = time.Now()
		status, err := s.sdk.Status(s.ctx)
		return err == nil && reached(status)
	})
}

func (s *store) awaitRedundancy() {
	s.t.Helper()
	s.awaitStatus("all nodes respond, and every block has its copies", func(status *pb.ClusterStatus) bool {
		isAbsent := func(n *pb.BlockNode) bool { return !n.Answered || !n.Reachable || n.Suspect }
		return !slices.ContainsFunc(status.Nodes, isAbsent) && status.Counters.GetUnderReplicatedBlocks() == 0
	})
}

// newSeries returns objects with a prefix and content of their own.
func (s *store) newSeries(bucket string, blockEvery int) series {
	seed := s.random.Uint64()
	return series{bucket: bucket, prefix: fmt.Sprintf("%016x/", seed), seed: seed, blockEvery: blockEvery, largestInline: usualLargestInline}
}

func (s *store) put(objects series, count int) {
	s.t.Helper()
	must(s.t, forEach(s.ctx, count, func(ctx context.Context, n int) error { return objects.put(ctx, s.sdk, n) }))
}

// awaitJob waits for a job on a prefix that has just been started.
func (s *store) awaitJob(id client.Version, err error) {
	s.t.Helper()
	must(s.t, err)
	job, err := s.sdk.WaitPrefix(s.ctx, id, nil)
	if err != nil || job.State != "done" {
		s.t.Fatalf("the job has ended as %+v: %v", job, err)
	}
}

// collectGarbage returns when all garbage is deleted. Each `gc run` ends the grace period of a limited number of blocks.
func (s *store) collectGarbage() {
	s.t.Helper()
	var last time.Time
	s.awaitStatus("the garbage is deleted", func(status *pb.ClusterStatus) bool {
		c := status.Counters
		if c.GetUnreferencedBlocks() > 0 && time.Since(last) > 2*time.Second {
			s.run("gc", "run")
			last = time.Now()
		}
		return c.GetUnreferenceLeft()+c.GetUnreferencedBlocks()+c.GetCondemnedBlocks() == 0
	})
}

// scrape returns the metrics at an address.
func (s *store) scrape(address string) (string, error) {
	request, err := http.NewRequestWithContext(s.ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	must(s.t, err)
	send := http.DefaultClient.Do
	if s.roles != nil {
		send = s.roles.Do
	}
	response, err := send(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the metrics of %s: %s", address, response.Status)
	}
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

// readMetric returns a metric that has no labels.
func (s *store) readMetric(address, name string) (float64, error) {
	metrics, err := s.scrape(address)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(metrics, "\n"+name+" ")
	number, _, _ := strings.Cut(rest, "\n")
	return strconv.ParseFloat(number, 64)
}

func (s *store) findLeader() *cluster.Member {
	s.t.Helper()
	leader, err := s.roles.Leader(s.ctx)
	must(s.t, err)
	return leader
}

func (s *store) findFollower() *cluster.Member {
	leader := s.findLeader()
	return s.roles.Meta[slices.IndexFunc(s.roles.Meta, func(m *cluster.Member) bool { return m != leader })]
}

// awaitCaughtUp waits until a metaserver has applied all that the leader has now.
func (s *store) awaitCaughtUp(m *cluster.Member) {
	s.t.Helper()
	goal := s.readStatus().GetVersion().GetCounter()
	wait.Within(s.t, s.ctx, m.Name+" catches up", func() bool {
		counter, err := s.readMetric(m.Admin, "ashlar_meta_version_counter")
		return err == nil && uint64(counter) >= goal
	})
}
