package main

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/cmd/internal/bench"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/securerandom"
)

const (
	smallSize, besideSize, seekSize, largeSize = 4 << 10, 256 << 10, 64 << 10, 64 << 20
	// jobWorkers is how many requests prepare a job at once, or run beside it.
	jobWorkers = 16
	// maxFiles bounds --objects for the jobs, and manyBuckets does so for the list of buckets.
	maxFiles, manyBuckets = 20_000, 1000
	// idleDurations is the time of the job idle, as a multiple of --duration. CPU time is counted in steps of 10 ms.
	idleDurations = 10
	// idleJobs is how many of the jobs run before the operations.
	idleJobs = 3
)

// job is a row for work that `ashlar bench` has no operation for.
type job struct {
	op, title string
	// measure is nil if the row shares the result of the one before. A result without operations is unknown.
	measure func(*bed, context.Context) (bench.Result, error)
	figure  func(bench.Result) float64
}

var jobs = []job{
	{"start", "first start, flushes", (*bed).measureStart, func(r bench.Result) float64 { return float64(r.Operations) }},
	{"idle", "idle, CPU ms per s", (*bed).measureIdle, func(r bench.Result) float64 { return cpuMillis(r) / r.Seconds }},
	{"idle", "idle, wake-ups per s", nil, func(r bench.Result) float64 { return r.PerSecond }},
	{"beside", "PUT 4 KiB beside 16 of 256 KiB, p99 ms", (*bed).measureBeside, func(r bench.Result) float64 { return r.P99 }},
	{"seek", "open range, hung up after 64 KiB, CPU ms", (*bed).measureSeek, cpuMillis},
	{"refused", "PUT 64 MiB if absent, refused, ms", (*bed).measureRefused, func(r bench.Result) float64 { return r.P50 }},
	{"export", "export of small files, CPU µs each", (*bed).measureExport, cpuMicros},
	{"verify", "export verify, CPU µs each", (*bed).measureVerify, cpuMicros},
	{"restore", "import of that export, CPU µs each", (*bed).measureRestore, cpuMicros},
	{"emptied", "list a bucket that was just emptied, CPU ms", (*bed).measureEmptied, cpuMillis},
	{"buckets", "list many buckets, CPU ms", (*bed).measureBuckets, cpuMillis},
}

func cpuMicros(r bench.Result) float64 { return r.ServerCPUPerOp }

func cpuMillis(r bench.Result) float64 { return r.ServerCPUPerOp / 1000 }

func listJobs() (ops []string) {
	for _, j := range jobs {
		ops = append(ops, j.op)
	}
	return slices.Compact(ops)
}

func listJobRows(ops []string) (rows []row) {
	for _, j := range jobs {
		if slices.Contains(ops, j.op) {
			rows = append(rows, row{title: j.title, figures: figuresOf(j.op, 0, []int{1}, j.figure), isCost: true})
		}
	}
	return rows
}

// bed is a running store.
type bed struct {
	*launch
	store        store
	options      bench.Options
	startFlushes uint64
	// hasFiles and hasExport note what several jobs need.
	hasFiles, hasExport bool
}

var jobClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2 * jobWorkers, ExpectContinueTimeout: time.Minute}}

func (b *bed) runJobs(ctx context.Context, some []job, each func(bench.Result)) (results []bench.Result, err error) {
	for _, j := range some {
		if j.measure == nil || !slices.Contains(b.options.Ops, j.op) {
			continue
		}
		r, err := j.measure(b, ctx)
		if err != nil {
			return results, fmt.Errorf("%s: %w", j.op, err)
		}
		if r.Operations > 0 {
			r.Name, r.Concurrency = j.op, 1
			results = append(results, r)
			each(r)
		}
	}
	return results, nil
}

// repeat measures do, one call at a time. Without a duration, it calls it once.
func (b *bed) repeat(ctx context.Context, duration time.Duration, do func(n int) error) (bench.Result, error) {
	w := bench.Work{Concurrency: 1, For: duration, Do: func(_ context.Context, _, n int) error { return do(n) }}
	return bench.Drive(ctx, w, &bench.Processors{Servers: b.PIDs()})
}

// call reads at most limit bytes of the response, which must have this status.
func (b *bed) call(ctx context.Context, q s3test.Request, status int, limit int64) error {
	c := s3test.Client{Endpoint: b.options.S3.URL, Key: b.key, Unsigned: true, HTTP: jobClient}
	response, err := c.Send(ctx, q)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != status {
		return fmt.Errorf("%s %s: %s", q.Method, q.Path, response.Status)
	}
	_, err = io.Copy(io.Discard, io.LimitReader(response.Body, limit))
	return err
}

func (b *bed) get(ctx context.Context, path string) error {
	return b.call(ctx, s3test.Request{Method: http.MethodGet, Path: path}, http.StatusOK, largeSize)
}

// put stores random bytes, or creates a bucket.
func (b *bed) put(ctx context.Context, path string, size int) error {
	return b.call(ctx, s3test.Request{Method: http.MethodPut, Path: path, Body: securerandom.Bytes(size)}, http.StatusOK, largeSize)
}

// putMany calls put for the paths that pattern gives for 0 to count-1.
func (b *bed) putMany(ctx context.Context, pattern string, count, size int) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(jobWorkers)
	for i := 0; i < count && ctx.Err() == nil; i++ {
		group.Go(func() error { return b.put(ctx, fmt.Sprintf(pattern, i), size) })
	}
	return group.Wait()
}

func (b *bed) measureStart(context.Context) (bench.Result, error) {
	return bench.Result{Operations: b.startFlushes}, nil
}

// measureIdle lets the work of the start end first.
func (b *bed) measureIdle(ctx context.Context) (bench.Result, error) {
	rest := func(int) error {
		sleep.For(ctx, idleDurations*b.options.Duration)
		return ctx.Err()
	}
	_ = rest(0)
	woken := b.countWakeUps()
	r, err := b.repeat(ctx, 0, rest)
	r.PerSecond = float64(b.countWakeUps()-woken) / r.Seconds
	return r, err
}

// countWakeUps returns the voluntary context switches of the servers' threads. Only Linux reports them.
func (b *bed) countWakeUps() (sum int) {
	for _, pid := range b.PIDs() {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		for _, thread := range threads {
			status, _ := os.ReadFile(thread)
			_, rest, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:\t")
			number, _, _ := strings.Cut(rest, "\n")
			switches, _ := strconv.Atoi(number)
			sum += switches
		}
	}
	return sum
}

func (b *bed) measureBeside(ctx context.Context) (bench.Result, error) {
	loading, stop := context.WithCancel(ctx)
	var load errgroup.Group
	load.Go(func() error { return b.putMany(loading, "/"+bucket+"/beside/%d", 1<<30, besideSize) })
	r, err := b.repeat(ctx, b.options.Duration, func(n int) error { return b.put(ctx, fmt.Sprint("/", bucket, "/small/", n), smallSize) })
	stop()
	if failed := load.Wait(); !errors.Is(failed, context.Canceled) {
		err = errors.Join(err, failed)
	}
	return r, err
}

func (b *bed) measureSeek(ctx context.Context) (bench.Result, error) {
	const path, places = "/" + bucket + "/seek", 32
	if err := b.put(ctx, path, largeSize); err != nil {
		return bench.Result{}, err
	}
	return b.repeat(ctx, b.options.Duration, func(n int) error {
		from := http.Header{"Range": {fmt.Sprintf("bytes=%d-", 1+n%places*largeSize/2/places)}}
		return b.call(ctx, s3test.Request{Method: http.MethodGet, Path: path, Header: from}, http.StatusPartialContent, seekSize)
	})
}

func (b *bed) measureRefused(ctx context.Context) (bench.Result, error) {
	q := s3test.Request{
		Method: http.MethodPut, Path: "/" + bucket + "/ready", Body: securerandom.Bytes(largeSize),
		Header: http.Header{"If-None-Match": {"*"}, "Expect": {"100-continue"}},
	}
	return b.repeat(ctx, b.options.Duration, func(int) error { return b.call(ctx, q, http.StatusPreconditionFailed, largeSize) })
}

func (b *bed) countFiles() int { return min(b.options.Objects, maxFiles) }

// putFiles fills the bucket files, once.
func (b *bed) putFiles(ctx context.Context) error {
	if b.hasFiles {
		return nil
	}
	b.hasFiles = true
	if err := b.put(ctx, "/files", 0); err != nil {
		return err
	}
	return b.putMany(ctx, "/files/%d", b.countFiles(), smallSize)
}

// runCommand measures a command of `ashlar server`'s machine, and adds its CPU time to that of the server.
func (b *bed) runCommand(ctx context.Context, args ...string) (bench.Result, error) {
	cmd := exec.CommandContext(ctx, b.program, args...)
	cmd.Env = b.Env
	var out []byte
	r, err := b.repeat(ctx, 0, func(int) (err error) {
		out, err = cmd.CombinedOutput()
		return err
	})
	if err != nil {
		return r, fmt.Errorf("%w: %s", err, out)
	}
	own := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	r.ServerCPUPerOp = (r.ServerCPUPerOp + float64(own.Microseconds())) / float64(b.countFiles())
	return r, nil
}

func (b *bed) measureExport(ctx context.Context) (bench.Result, error) {
	if b.hasExport || !strings.HasPrefix(b.store.name, "server") {
		return bench.Result{}, nil
	}
	b.hasExport = true
	if err := errors.Join(b.putFiles(ctx), os.Mkdir(b.path("export"), 0o700)); err != nil {
		return bench.Result{}, err
	}
	return b.runCommand(ctx, "export", b.path("export"), "--bucket", "files")
}

func (b *bed) runOnExport(ctx context.Context, args ...string) (bench.Result, error) {
	if _, err := b.measureExport(ctx); err != nil || !b.hasExport {
		return bench.Result{}, err
	}
	return b.runCommand(ctx, args...)
}

func (b *bed) measureVerify(ctx context.Context) (bench.Result, error) {
	return b.runOnExport(ctx, "export", "verify", b.path("export"))
}

func (b *bed) measureRestore(ctx context.Context) (bench.Result, error) {
	return b.runOnExport(ctx, "import", b.path("export"), "files", "--into", "restored")
}

func (b *bed) measureEmptied(ctx context.Context) (bench.Result, error) {
	const batch = 1000
	err := b.putFiles(ctx)
	for first := 0; first < b.countFiles() && err == nil; first += batch {
		body := []byte("<Delete>")
		for i := first; i < min(first+batch, b.countFiles()); i++ {
			body = fmt.Appendf(body, "<Object><Key>%d</Key></Object>", i)
		}
		body = append(body, "</Delete>"...)
		sum := md5.Sum(body)
		err = b.call(ctx, s3test.Request{
			Method: http.MethodPost, Path: "/files", Query: url.Values{"delete": {""}}, Body: body,
			Header: http.Header{"Content-Md5": {base64.StdEncoding.EncodeToString(sum[:])}},
		}, http.StatusOK, largeSize)
	}
	if err != nil {
		return bench.Result{}, err
	}
	return b.repeat(ctx, b.options.Duration, func(int) error { return b.get(ctx, "/files") })
}

func (b *bed) measureBuckets(ctx context.Context) (bench.Result, error) {
	if err := b.putMany(ctx, "/bucket-%d", min(b.options.Objects, manyBuckets), 0); err != nil {
		return bench.Result{}, err
	}
	return b.repeat(ctx, b.options.Duration, func(int) error { return b.get(ctx, "/") })
}
