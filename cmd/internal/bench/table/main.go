// Command table starts Ashlar, MinIO and SeaweedFS on loopback, one after the other. It measures each with the
// operations of `ashlar bench --s3`, and prints the tables of docs/reference/performance.md.
//
// Each round gives every store new folders, and only one store runs at a time. A figure is the median of the rounds.
// A store that fails does not end the run: its further figures are left out, and the command fails at its end.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/bench"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout, os.Stderr); err != nil && !errors.Is(err, pflag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "table:", err)
		os.Exit(1)
	}
}

// diskWorkers is how many blocks the measurement of the disk writes at once.
const diskWorkers = 16

// operations lists the benchmark operations that appear in the printed tables.
var operations = []string{bench.OpPut, bench.OpGet, bench.OpMultipart, bench.OpRange, bench.OpMix, bench.OpList, bench.OpDelete}

// allOperations is the default of --ops.
var allOperations = slices.Concat(operations, listJobs())

// shortForm has the defaults of --short.
var shortForm = map[string]string{"rounds": "1", "duration": "1s", "objects": "2000", "working-set": "256MiB"}

// plan is what the command line asks for.
type plan struct {
	bench.Options
	rounds int
	// timeout bounds one round of one store.
	timeout time.Duration
	stores  []store
	minioIP net.IP
	// compression is a setting of Ashlar's buckets, or empty for the default of each store.
	compression string
	signsBodies bool
	// mounts has a folder for each drive. If it is empty, all drives are in Dir.
	mounts []string
	// programs has the path of each program that a store needs.
	programs map[string]*string
}

func parsePlan(args []string, log io.Writer) (*plan, error) {
	p := &plan{programs: map[string]*string{}}
	flags := pflag.NewFlagSet("table", pflag.ContinueOnError)
	flags.SetOutput(log)
	var all []string
	for _, s := range stores {
		if all = append(all, s.name); p.programs[s.program] == nil {
			p.programs[s.program] = flags.String(s.program, s.program, "`path` of this program")
		}
	}
	usual := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return strings.HasSuffix(name, before) })
	short := flags.Bool("short", false, "one round of 1s, with 2000 objects and a working set of 256MiB")
	names := flags.StringSlice("stores", usual, "`names` of the stores")
	sizes := flags.StringSlice("size", []string{"4KiB", "64KiB", "128KiB", "256KiB", "1MiB", "32MiB"}, "`sizes` of objects, for put and get")
	large := flags.String("large-size", "128MiB", "`size` of objects, for multipart and range")
	set := flags.String("working-set", "1GiB", "largest total `size` of the up to 64 objects that are read in turn")
	flags.StringSliceVar(&p.Ops, "ops", allOperations, "`operations`")
	flags.IntSliceVar(&p.Concurrency, "concurrency", []int{1, 16}, "`workers`, for put, get, range and mix")
	flags.IntVar(&p.Objects, "objects", 1_000_000, "`number` of objects, for list and delete, which run in the first round only")
	flags.IntVar(&p.rounds, "rounds", 3, "`number` of rounds")
	flags.DurationVar(&p.Duration, "duration", 3*time.Second, "`time` of each measurement")
	flags.DurationVar(&p.timeout, "timeout", 24*time.Hour, "`time` after which a round of one store fails")
	flags.IPVar(&p.minioIP, "minio-ip", net.IPv4(127, 0, 0, 1), "`address` of the loopback interface, for minio4 and minio6")
	flags.StringVar(&p.Dir, "dir", os.TempDir(), "`folder` on the disk to measure")
	flags.StringSliceVar(&p.mounts, "mounts", nil, "`folders` on separate disks, one for each drive of MinIO and of ashlar server")
	flags.BoolVar(&p.Compressible, "compressible", false, "store text instead of random bytes")
	flags.BoolVar(&p.signsBodies, "signed", false, "sign the bodies, as the AWS CLI and minio-go do without HTTPS")
	flags.StringVar(&p.compression, "compression", "", "`setting` of Ashlar's bucket: off, fast or better; the last two turn on MinIO's too")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	for name, value := range shortForm {
		if *short && !flags.Changed(name) {
			if err := flags.Set(name, value); err != nil {
				return nil, err
			}
		}
	}
	if _, ok := compressions[p.compression]; !ok {
		return nil, fmt.Errorf("--compression must be off, fast or better, not %q", p.compression)
	}
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("%q is not a flag; see --help", flags.Arg(0))
	}
	if p.rounds < 1 || p.Objects < 1 || p.Duration <= 0 || p.timeout <= 0 || len(*sizes) == 0 || len(p.Concurrency) == 0 || slices.Min(p.Concurrency) < 1 {
		return nil, errors.New("--rounds, --objects, --duration, --timeout, --size and --concurrency must be above 0")
	}
	return p, errors.Join(checkNames("--ops", p.Ops, allOperations), checkNames("--stores", *names, all), p.parseSizes(*sizes, *large, *set), p.findStores(*names))
}

func checkNames(flag string, names, known []string) error {
	if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(known, name) }) {
		return fmt.Errorf("%s has some of %s", flag, strings.Join(known, ", "))
	}
	return nil
}

func (p *plan) parseSizes(sizes []string, large, set string) error {
	var numbers []int
	for _, input := range append([]string{large}, sizes...) {
		n, err := text.ParseSize(input)
		if err != nil || n < 1 || n > bench.MaxSize {
			return fmt.Errorf("an object has 1 byte to 1 GiB, not %q", input)
		}
		numbers = append(numbers, int(n))
	}
	n, err := text.ParseSize(set)
	p.LargeSize, p.Sizes, p.SetSize = numbers[0], numbers[1:], int64(min(n, bench.WorkingSet*bench.MaxSize))
	return err
}

// findStores looks for all programs first, so that a run of hours does not fail for a missing one.
func (p *plan) findStores(names []string) error {
	for _, s := range stores {
		if !slices.Contains(names, s.name) {
			continue
		}
		path, err := exec.LookPath(*p.programs[s.program])
		if err != nil {
			return fmt.Errorf("%w; name the program with --%s, or leave %s out of --stores", err, s.program, s.name)
		}
		if len(p.mounts) > 0 && (len(p.mounts) < s.drives || s.program != "minio" && !strings.HasPrefix(s.name, "server")) {
			return fmt.Errorf("--mounts must name %d folders for %s, and works only with MinIO and ashlar server", s.drives, s.name)
		}
		if s.name == "minio4" || s.name == "minio6" {
			if err := checkMinIOIP(p.minioIP); err != nil {
				return err
			}
		}
		*p.programs[s.program], p.stores = path, append(p.stores, s)
	}
	return nil
}

func run(ctx context.Context, args []string, out, log io.Writer) error {
	p, err := parsePlan(args, log)
	if err != nil {
		return err
	}
	if p.Dir, err = filepath.Abs(p.Dir); err != nil {
		return err
	}
	t := &table{plan: p, reports: map[string][]bench.Report{}}
	if lacksJournal(p.Dir) {
		fmt.Fprintf(log, "%q is on ext4 without a journal, so its syncs cost less than those of a usual server; see --dir in docs/internals/measure.md\n", p.Dir)
	}
	begun := time.Now()
	progress := func(format string, args ...any) {
		fmt.Fprintf(log, "%4.0f s  %s\n", time.Since(begun).Seconds(), fmt.Sprintf(format, args...))
	}
	var failed []error
	for round := 1; round <= p.rounds && ctx.Err() == nil; round++ {
		o := p.Options
		if o.Seed = rand.Uint64(); round > 1 { // To store a million objects takes some stores an hour.
			o.Ops = slices.DeleteFunc(slices.Clone(o.Ops), func(op string) bool { return op == bench.OpList || op == bench.OpDelete })
		}
		if len(o.Ops) == 0 {
			break
		}
		progress("round %d of %d has the seed %d", round, p.rounds, o.Seed)
		failed = append(failed, t.measureRound(ctx, o, progress))
	}
	_, err = io.WriteString(out, t.format())
	return errors.Join(append(failed, err, ctx.Err())...)
}

func (t *table) measureRound(ctx context.Context, o bench.Options, progress func(format string, args ...any)) (failed error) {
	// Measure the disk baseline first, because the disk stays busy for a while after a store's files are deleted.
	if slices.Contains(o.Ops, bench.OpPut) && slices.ContainsFunc(t.stores, store.isAshlar) {
		blocks := &bench.Content{Seed: o.Seed, Size: protocol.NewClusterBlockSize}
		blocks.Prepare()
		var disk bench.Result
		disk, failed = bench.DiskLimit(ctx, o.Dir, o.Duration, diskWorkers, blocks)
		t.disk = append(t.disk, disk.MBps)
		progress("the disk takes three copies at %.0f MB/s", disk.MBps)
	}
	for _, s := range t.stores {
		o := o
		if s.onlyLarge {
			if o = keepLarge(o); len(o.Ops) == 0 {
				continue
			}
		}
		progress("%s: starting", s.name)
		limited, cancel := context.WithTimeoutCause(ctx, t.timeout, fmt.Errorf("the round has taken more than %v; raise --timeout", t.timeout))
		report, err := t.measureStore(limited, s, o, func(r bench.Result) { progress("%s: %s", s.name, describeResult(r)) })
		cancel()
		if ctx.Err() != nil {
			return failed
		}
		if t.reports[s.name] = append(t.reports[s.name], report); err != nil {
			progress("%s: %v", s.name, err)
			failed = errors.Join(failed, fmt.Errorf("%s: %w", s.name, err))
		}
	}
	return failed
}

// keepLarge restricts o to the large-object measurements that the erasure coding tables show.
func keepLarge(o bench.Options) bench.Options {
	o.Sizes = []int{slices.Max(o.Sizes)}
	o.Ops = slices.DeleteFunc(slices.Clone(o.Ops), func(op string) bool { return op != bench.OpPut && op != bench.OpGet && op != bench.OpMultipart })
	return o
}

func describeResult(r bench.Result) string {
	if i := slices.IndexFunc(jobs, func(j job) bool { return j.op == r.Name }); i >= 0 {
		return jobs[i].title + ": " + formatFigure(jobs[i].figure(r))
	}
	if r.Size >= 1<<20 {
		return fmt.Sprintf("%s %s, %d at once: %.0f MB/s, %.1f CPU s per GB", r.Name, formatSize(r.Size), r.Concurrency, r.MBps, r.ServerCPUPerGB)
	}
	if r.Size > 0 {
		r.Name += " " + formatSize(r.Size)
	}
	return fmt.Sprintf("%s, %d at once: %.0f per s, p99 %.1f ms, %.1f CPU µs each", r.Name, r.Concurrency, r.PerSecond, r.P99, r.ServerCPUPerOp)
}

// measureStore starts a store in a new folder, and measures it. If that fails, it returns the results so far and leaves
// the logs.
func (t *table) measureStore(ctx context.Context, s store, o bench.Options, each func(bench.Result)) (report bench.Report, err error) {
	dir, err := os.MkdirTemp(o.Dir, "table-"+s.name+"-")
	if err != nil {
		return report, err
	}
	// No store gets the user's settings, keys or proxies.
	p := &bench.Processes{Dir: dir, Env: []string{"HOME=" + filepath.Join(dir, "home")}}
	defer func() {
		p.Stop()
		for _, mount := range t.mounts {
			err = errors.Join(err, os.RemoveAll(filepath.Join(mount, filepath.Base(dir))))
		}
		if err == nil || errors.Is(ctx.Err(), context.Canceled) {
			err = errors.Join(err, os.RemoveAll(dir))
		} else {
			err = errors.Join(fmt.Errorf("%w (logs: %s)", err, dir), removeFolders(dir))
		}
	}()
	l := &launch{
		Processes: p, program: *t.programs[s.program], drives: s.drives,
		minioIP: t.minioIP.String(), compression: t.compression, mounts: t.mounts,
	}
	flushed := countFlushes(dir)
	if o.S3, err = s.open(ctx, l); err != nil {
		return report, err
	}
	b := &bed{launch: l, store: s, options: o, startFlushes: countFlushes(dir) - flushed}
	o.S3.SignsBodies = t.signsBodies
	if s.codesWrites() || s.isAshlar() && t.compression != "" {
		c, err := l.setUpBucket(ctx, s)
		if err != nil {
			return report, err
		}
		defer c.Close()
		o.Settle = func(ctx context.Context) error { return awaitParityChecks(ctx, c) }
	}
	o.ServerPIDs, o.Keep, o.CountWritten = p.PIDs(), true, func() uint64 { return countWritten(dir) }
	// A server must be idle before it gets any load, and the other jobs would add to the peak of its memory.
	first, err := b.runJobs(ctx, jobs[:idleJobs], each)
	if err == nil {
		report, err = bench.Run(ctx, o, each)
	}
	var last []bench.Result
	if err == nil {
		last, err = b.runJobs(ctx, jobs[idleJobs:], each)
	}
	report.Results = slices.Concat(first, report.Results, last)
	return report, err
}

// removeFolders leaves only the files that are directly in dir.
func removeFolders(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}
