// Command peers measures etcd and SeaweedFS in the way that `ashlar bench` measures Ashlar:
// the same operations, data and workers, and a report with the same fields. Then
// `ashlar bench --compare FILE` prints Ashlar's speed as a share of theirs.
//
// It is a module of its own, so that Ashlar does not depend on its peers. The page
// docs/internals/measure.md shows how to start them.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/bench"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

// options holds the flags. Those shared with `ashlar bench` have the same meaning.
type options struct {
	etcd, weed         string
	sizes, concurrency string
	small, pids, only  string
	duration           time.Duration
	seed               uint64
}

func run(ctx context.Context) error {
	var o options
	flag.StringVar(&o.etcd, "etcd", "", "client addresses of etcd's members, for commit and lookup")
	flag.StringVar(&o.weed, "seaweedfs", "", "address of a SeaweedFS master, for put and get")
	flag.StringVar(&o.sizes, "size", "4096,65536,1048576", "bytes of objects, for put and get")
	flag.StringVar(&o.concurrency, "concurrency", "8,32", "workers, for put and get")
	flag.StringVar(&o.small, "small-concurrency", "1,10,100,1000", "workers, for commit and lookup")
	flag.StringVar(&o.only, "only", "", "put or get, to measure only that one of the two")
	flag.StringVar(&o.pids, "server-pids", "", "process ids of the servers, for their CPU time")
	flag.DurationVar(&o.duration, "duration", 5*time.Second, "time of each measurement")
	flag.Uint64Var(&o.seed, "seed", 1, "number that the data is made from")
	flag.Parse()
	if o.only != "" && o.only != bench.OpPut && o.only != bench.OpGet {
		return fmt.Errorf("--only must be put or get, not %q", o.only)
	}
	pids, err := parseNumbers(o.pids)
	if err != nil {
		return err
	}
	r := bench.Report{Seed: o.seed, Processors: runtime.NumCPU(), Go: runtime.Version()}
	m := measurement{options: o, cpu: &bench.Processors{Servers: pids}, add: func(x bench.Result) {
		fmt.Fprintf(os.Stderr, "%s, %d at once, %d bytes: %.0f/s, %.0f us of the servers\n", x.Name, x.Concurrency, x.Size, x.PerSecond, x.ServerCPUPerOp)
		r.Results = append(r.Results, x)
	}}
	if o.weed != "" {
		if err := m.measureStore(ctx, &weed{master: o.weed, http: newHTTP()}); err != nil {
			return fmt.Errorf("SeaweedFS: %w", err)
		}
	}
	if o.etcd != "" {
		if err := m.measureEtcd(ctx); err != nil {
			return fmt.Errorf("etcd: %w", err)
		}
	}
	out := json.NewEncoder(os.Stdout)
	out.SetIndent("", "  ")
	return out.Encode(r)
}

// measurement is a benchmark run against etcd, SeaweedFS or both.
type measurement struct {
	options
	cpu *bench.Processors
	add func(bench.Result)
}

// drive runs one measurement and adds its result.
func (m *measurement) drive(ctx context.Context, w bench.Work) error {
	w.For = m.duration
	result, err := bench.Drive(ctx, w, m.cpu)
	if err != nil {
		return fmt.Errorf("%s: %w", w.Name, err)
	}
	m.add(result)
	return nil
}

func parseNumbers(list string) (out []int, err error) {
	for text := range strings.SplitSeq(list, ",") {
		if text == "" {
			continue
		}
		n, err := strconv.Atoi(text)
		if err != nil {
			return nil, err
		}
		out = append(out, n)
	}
	return out, nil
}
