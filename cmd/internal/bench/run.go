package bench

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/trust"
)

// MaxConcurrency bounds the workers of one measurement, and MaxSize the bytes of an object.
const MaxConcurrency, MaxSize = 4096, 1 << 30

// Options say what a run measures, and where.
type Options struct {
	// Ops selects the operations to measure, from the package's list Ops.
	Ops []string
	// Sizes are the object sizes for put and get, in bytes. Concurrency has the worker counts for put, get, range and
	// mix.
	Sizes, Concurrency []int
	// LargeSize is the object size in bytes for the multipart and range benchmarks. Objects is the number of objects
	// for the list and delete benchmarks.
	LargeSize, Objects int
	// SetSize bounds the working set of a read operation, in bytes. The set has at least one object. 0 means
	// DefaultRangeSet for range, and no bound for the others.
	SetSize int64
	// SmallConcurrency lists the worker counts for the commit, lookup and stat benchmarks.
	SmallConcurrency []int
	// Duration is the time of each measurement.
	Duration time.Duration
	// Compressible: the data is text instead of random bytes. Seed is the random seed from
	// which the data is made.
	Compressible bool
	Seed         uint64
	// Limits: measure the machine without Ashlar as well.
	Limits bool
	// Endpoints are the addresses of the cluster's metaservers, and TLS names the files of a
	// client's certificate. Key is the client's key, if it has one. With Spawn, the run starts
	// its own cluster without TLS instead. With CompareTLS as well, it starts another one with
	// TLS, and measures both in turns.
	Endpoints         []string
	TLS               trust.Files
	Key               access.Key
	Spawn, CompareTLS bool
	// S3 is measured instead of a cluster, if it has a URL.
	S3 Endpoint
	// ServerPIDs are the process ids of servers on this machine. Their CPU time and
	// their memory are counted too.
	ServerPIDs []int
	// Settle waits for work that the store does after it has acknowledged puts. It may be nil.
	Settle func(context.Context) error
	// CountWritten returns the bytes that the store's disk has got so far, or 0. It may be nil.
	CountWritten func() uint64
	// Dir holds the files of the run; empty is the system's temporary folder.
	Dir string
	// Keep leaves the objects in the store.
	Keep bool
	// Announce gets the bucket and the prefix of the objects before the first one is stored. It may be nil.
	Announce func(place string)
}

// Report is what `ashlar bench -o json` prints.
type Report struct {
	Seed         uint64   `json:"seed"`
	Compressible bool     `json:"compressible"`
	Processors   int      `json:"processors"`
	Go           string   `json:"go"`
	Results      []Result `json:"results"`
	Ratios       []Ratio  `json:"ratios,omitempty"`
	// ServerPeak is the sum of the servers' peaks of resident memory since they started, or 0 if it is not known.
	ServerPeak uint64 `json:"server_peak_memory_bytes,omitempty"`
	// KeptIn is the bucket and prefix where the benchmark's objects remain, if Options.Keep is set.
	KeptIn string `json:"kept_in,omitempty"`
}

// runner holds the state of one benchmark run.
type runner struct {
	Options
	report Report
	each   func(Result)
	// dir has the files of the run. It is removed at the end, unless keepLogs is set.
	dir      string
	keepLogs bool
}

// Run makes the measurements that o describes. It calls each with every result as soon as
// it has it.
func Run(ctx context.Context, o Options, each func(Result)) (Report, error) {
	r := &runner{Options: o, each: each, report: Report{
		Seed: o.Seed, Compressible: o.Compressible, Processors: runtime.NumCPU(), Go: runtime.Version(),
	}}
	err := r.run(ctx)
	return r.report, err
}

func (r *runner) run(ctx context.Context) (err error) {
	if r.dir, err = os.MkdirTemp(r.Dir, "ashlar-bench-"); err != nil {
		return fmt.Errorf("%w; --dir names another folder", err)
	}
	defer func() {
		if !r.keepLogs {
			_ = os.RemoveAll(r.dir)
		}
	}()
	switch {
	case r.S3.URL != "":
		return r.runOnS3(ctx)
	case r.Spawn:
		return r.runOnSpawned(ctx)
	}
	c, err := r.connect(ctx, r.Endpoints, r.TLS)
	if err != nil {
		return err
	}
	defer c.Close()
	l := newLoad(&r.Options, sdkStore{c}, r.ServerPIDs)
	return r.runIn(ctx, sdkBucket+"/"+l.prefix, func() error { return r.measure(ctx, l) }, l.deleteObjects)
}

func (r *runner) runOnS3(ctx context.Context) error {
	s, err := newS3Store(r.S3)
	if err != nil {
		return err
	}
	defer s.close()
	ownsBucket := r.S3.Bucket == ""
	if ownsBucket {
		err = s.createBucket(ctx)
	} else {
		err = s.checkBucket(ctx)
	}
	if err != nil {
		return err
	}
	l := newLoad(&r.Options, s, r.ServerPIDs)
	measure := func() error {
		// Store one object as a warm-up, because some stores initialize a bucket on its first write.
		if _, err := l.fill(ctx, "first", r.newContent(MixSize), 1); err != nil {
			return err
		}
		return r.measure(ctx, l)
	}
	return r.runIn(ctx, s.bucket+"/"+l.prefix, measure, func(ctx context.Context) error {
		if err := l.deleteObjects(ctx); err != nil || !ownsBucket {
			return err
		}
		return s.deleteBucket(ctx)
	})
}

func (r *runner) runOnSpawned(ctx context.Context) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	var loads []*load
	for _, secured := range []bool{false, true} {
		if secured && !r.CompareTLS {
			break
		}
		p := &Processes{}
		if p.Dir, err = os.MkdirTemp(r.dir, "cluster-"); err != nil {
			return err
		}
		defer p.Stop()
		s, err := Spawn(ctx, p, program, servers, secured)
		if err != nil {
			r.keepLogs = true
			return err
		}
		c, err := r.connect(ctx, s.Endpoints, s.Client)
		if err != nil {
			return err
		}
		defer c.Close()
		l := newLoad(&r.Options, sdkStore{c}, p.PIDs())
		if secured {
			l.label = WithTLS
		}
		loads = append(loads, l)
	}
	return r.measure(ctx, loads...)
}

func (r *runner) connect(ctx context.Context, endpoints []string, files trust.Files) (*client.Client, error) {
	return client.Open(ctx, client.Config{Endpoints: endpoints, MemoryBudget: r.budget(), MaxSessions: 16, TLS: files, Key: r.Key})
}

// runIn measures, and then deletes the objects stored at place, even if the measurement failed or was interrupted.
func (r *runner) runIn(ctx context.Context, place string, measure func() error, remove func(context.Context) error) error {
	if r.Announce != nil {
		r.Announce(place)
	}
	failed := measure()
	if r.Keep {
		r.report.KeptIn = place
		return failed
	}
	err := remove(context.WithoutCancel(ctx))
	switch {
	case err == nil:
		return failed
	case failed != nil:
		return fmt.Errorf("%w; objects of this run may be left in %s", failed, place)
	}
	return fmt.Errorf("objects of this run may be left in %s: %w", place, err)
}

// budget returns a client memory budget of a few blocks per worker.
func (r *runner) budget() int64 {
	const most = 512 << 20
	need := int64(client.DefaultMemoryBudget)
	for _, n := range r.Concurrency {
		need = max(need, int64(n)*4*protocol.NewClusterBlockSize)
	}
	return min(need, most)
}

func (r *runner) newContent(size int) *Content {
	c := &Content{Seed: r.Seed, Size: size, Compressible: r.Compressible}
	c.Prepare()
	return c
}

// step is a benchmark phase: a set of operations on objects of one size.
type step struct {
	ops     []string
	size    int
	workers []int
	// limits measures the machine's baseline for these operations, without Ashlar. It may be nil.
	limits func(c *Content, workers int) error
}

// planSteps puts the deletes last, because a store frees their space in the background.
func (r *runner) planSteps(ctx context.Context) (steps []step) {
	for _, size := range r.Sizes {
		steps = append(steps, step{[]string{OpPut, OpGet}, size, r.Concurrency, func(c *Content, workers int) error {
			return DataLimits(ctx, r.dir, r.Duration, workers, c, r.CompareTLS, r.addResult)
		}})
	}
	return append(steps,
		step{[]string{OpMultipart}, r.LargeSize, []int{1}, nil},
		step{[]string{OpRange}, r.LargeSize, r.Concurrency, nil},
		step{[]string{OpMix}, MixSize, r.Concurrency, nil},
		step{[]string{OpCommit, OpLookup, OpStat}, SmallSize, r.SmallConcurrency, func(_ *Content, workers int) error {
			return CommitLimits(ctx, r.dir, r.Duration, workers, r.addResult)
		}},
		step{[]string{OpList, OpDelete}, SmallSize, []int{1}, nil},
	)
}

func (r *runner) measure(ctx context.Context, loads ...*load) error {
	for _, s := range r.planSteps(ctx) {
		if s.ops = slices.DeleteFunc(s.ops, func(op string) bool { return !slices.Contains(r.Ops, op) }); len(s.ops) == 0 {
			continue
		}
		c := r.newContent(s.size)
		for _, workers := range s.workers {
			if err := r.measureStep(ctx, s, loads, c, workers); err != nil {
				return err
			}
		}
	}
	r.report.Ratios, r.report.ServerPeak = Ratios(r.report.Results), loads[0].cpu.ReadPeakMemory()
	return nil
}

// measureStep measures each operation on each store in turn.
func (r *runner) measureStep(ctx context.Context, s step, loads []*load, c *Content, workers int) error {
	for _, op := range s.ops {
		for _, l := range loads {
			result, err := l.measure(ctx, op, c, workers)
			if err != nil {
				return fmt.Errorf("%s: %w", l.label+op, err)
			}
			r.addResult(result)
		}
	}
	if s.limits == nil || !r.Limits {
		return nil
	}
	return s.limits(c, workers)
}

func (r *runner) addResult(result Result) {
	r.report.Results = append(r.report.Results, result)
	r.each(result)
}
