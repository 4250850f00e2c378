package client_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestMain(m *testing.M) {
	flag.Parse()
	// Tests mostly wait for disks and elections, so many can run at the same time.
	if err := flag.Set("test.parallel", "6"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(suite{m},
		// fasthttp keeps one clock per process, and a goroutine that checks only every
		// ten seconds whether its server has stopped.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

// suite runs all tests and examples and then stops the examples' cluster.
type suite struct{ *testing.M }

// Run returns the exit code.
func (s suite) Run() int {
	code := s.M.Run()
	if err := stopExampleCluster(); err != nil {
		fmt.Fprintln(os.Stderr, "stopping the examples' cluster:", err)
		return 1
	}
	return code
}

// generous is how long a test waits for a state on a busy machine.
const generous = 60 * time.Second

// newRandom returns a random generator. It prints the seed, and takes it from
// ASHLAR_SEED if that is set.
func newRandom(t testing.TB) *rand.Rand {
	t.Helper()
	return chance.New(t)
}

// randomBytes returns n bytes that do not compress.
func randomBytes(rng *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := 0; i < n; i += 8 {
		v := rng.Uint64()
		for j := i; j < min(n, i+8); j++ {
			b[j] = byte(v)
			v >>= 8
		}
	}
	return b
}

// world is a cluster and a client for one test.
type world struct {
	*ashlartest.Cluster
	t      *testing.T
	c      *client.Client
	rng    *rand.Rand
	bucket string
}

// newWorld starts a cluster, and skips the test in the quick tier.
func newWorld(t *testing.T, opts ...ashlartest.Option) *world {
	t.Helper()
	tier.Need(t, tier.CI)
	return newWorldInEveryTier(t, opts...)
}

func newWorldInEveryTier(t *testing.T, opts ...ashlartest.Option) *world {
	t.Helper()
	t.Parallel()
	cl := ashlartest.Start(t, opts...)
	return &world{Cluster: cl, t: t, c: cl.Client(), rng: newRandom(t), bucket: "bucket"}
}

func (w *world) counters() *pb.Counters {
	w.t.Helper()
	s, err := w.c.Status(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return s.GetCounters()
}

// TestCluster runs its parts in order against one shared healthy cluster, each with its own
// client and bucket. A test that reads the counters of the cluster needs one of its own.
func TestCluster(t *testing.T) {
	shared := newWorldInEveryTier(t)
	for _, part := range []struct {
		name string
		run  func(*testing.T, *world)
	}{
		{"Trash", testTrash},
		{"Buckets", testBuckets},
		{"Attributes", testAttributes},
		{"Find", testFind},
		{"Usage", testUsage},
		{"QuotaRace", testQuotaRace},
		{"Feed", testFeed},
		{"Webhooks", testWebhooks},
		{"QuotaEarly", testQuotaEarly},
		{"FailureDuringUploadCreation", testFailureDuringUploadCreation},
		{"QuotaBoundsRunningPuts", testQuotaBoundsRunningPuts},
		{"Snapshots", testSnapshots},
		{"Moments", testMoments},
		{"Compose", testCompose},
		{"Move", testMove},
		{"CopyWhileReplaced", testCopyWhileReplaced},
		{"CopyToMoreCopies", testCopyToMoreCopies},
		{"RoundTrip", testRoundTrip},
		{"FinalMetadata", testFinalMetadata},
		{"CutOff", testCutOff},
		{"Names", testNames},
		{"Prefixes", testPrefixes},
		{"CopyPrefix", testCopyPrefix},
		{"Conditions", testConditions},
		{"Headers", testHeaders},
		{"BlockCount", testBlockCount},
		{"BadInput", testBadInput},
		{"BlockVerbs", testBlockVerbs},
		{"Ranges", testRanges},
		{"Seek", testSeek},
		{"OnDemand", testOnDemand},
		{"ParallelReadAt", testParallelReadAt},
		{"Zip", testZip},
		{"Writer", testWriter},
		{"WriterGivesUp", testWriterGivesUp},
		{"FileSystem", testFS},
		{"FileSystemOfSnapshot", testFSOfSnapshot},
		{"Cache", testCache},
		{"SlowReaders", testSlowReaders},
		{"FailedLookup", testFailedLookup},
		{"EqualReaders", testEqualReaders},
		{"CutByContent", testCutByContent},
		{"Redundancy", testRedundancy},
		{"Conversion", testConversion},
		{"ConcurrentPuts", testConcurrentPuts},
	} {
		rng := rand.New(rand.NewPCG(shared.rng.Uint64(), 7))
		t.Run(part.name, func(t *testing.T) {
			c, err := client.Open(t.Context(), client.Config{Endpoints: shared.Endpoints()})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			part.run(t, &world{Cluster: shared.Cluster, t: t, c: c, rng: rng, bucket: strings.ToLower(part.name)})
		})
	}
}
