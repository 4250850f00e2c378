package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/bench"
	"github.com/ashlar/ashlar/cmd/internal/report/s3client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// maxBenchObjects bounds --objects.
const maxBenchObjects = 100_000_000

// benchSizes holds the size flags as text, before they are parsed into bench.Options.
type benchSizes struct {
	objects    []string
	large, set string
}

// BenchCommand returns `ashlar bench`.
func BenchCommand(a *app.App) *cobra.Command {
	var o bench.Options
	var sizes benchSizes
	var compare string
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure a cluster or any S3 endpoint, and this machine",
		Long: "bench measures put, get, commit (a small object: one log entry), lookup (reads a small object) and stat.\n" +
			"It prints throughput, latency and CPU time. With --spawn it starts 3 metaservers and 3 blockservers on\n" +
			"this machine, and removes them at the end. With --limits it also measures the machine without Ashlar,\n" +
			"and prints each throughput as a share of that limit. With --compare it prints each throughput as a share\n" +
			"of that in a report that -o json has written. With --spawn --tls it starts a second cluster with TLS,\n" +
			"measures both alternately, and prints the share of throughput that TLS keeps.\n\n" +
			"--ops has more: mix (gets, stats, puts and deletes), range (4 to 64 KiB at random offsets of large\n" +
			"objects), multipart (as aws uploads; needs --s3), list and delete (of --objects small objects).\n\n" +
			"With --s3, bench measures that endpoint, of Ashlar or any other store. It signs with the key in\n" +
			"--use-key, or in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and trusts the CAs in AWS_CA_BUNDLE.\n" +
			"bench writes below a random prefix, and deletes only what it has put there.",
		Example: "  ashlar bench --spawn --limits\n  ashlar bench --ops put --size 4KiB,1MiB --concurrency 1,8 -o json\n" +
			"  ashlar bench --s3 http://127.0.0.1:7480 --ops mix,range,multipart,list,delete",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkBench(&o, sizes); err != nil {
				return err
			}
			other, err := readReport(compare)
			if err != nil {
				return err
			}
			if o.S3.URL == "" && !o.Spawn {
				if _, err := a.Trust(); err != nil {
					return err
				}
			}
			o.Endpoints, o.TLS = a.Endpoints, a.TLS
			if o.S3.URL == "" {
				o.Key, err = a.Key()
			} else if o.S3.Key, o.S3.Token, err = s3client.FindKey(a); err == nil {
				o.S3.TLS, err = s3client.ReadCABundle(a)
			}
			if err != nil {
				return err
			}
			o.Announce = func(place string) { a.Screen.Notef("the objects of this run go to %s", place) }
			r, err := bench.Run(cmd.Context(), o, func(x bench.Result) {
				a.Screen.Notef("%s, %d at once: %.0f/s", x.Name, x.Concurrency, x.PerSecond)
			})
			if err != nil {
				return err
			}
			r.Ratios = append(r.Ratios, bench.RatiosTo(other, r.Results)...)
			return printBench(a.Screen, r)
		},
	}
	fs := cmd.Flags()
	fs.StringSliceVar(&o.Ops, "ops", bench.DefaultOps, "`operations`: "+strings.Join(bench.Ops, ", "))
	fs.StringSliceVar(&sizes.objects, "size", []string{"1MiB"}, "`sizes` of objects, for put and get")
	fs.IntSliceVar(&o.Concurrency, "concurrency", []int{8}, "`workers`, for put, get, range and mix")
	fs.StringVar(&sizes.large, "large-size", "128MiB", "`size` of objects, for multipart and range")
	fs.StringVar(&sizes.set, "working-set", "", "largest total `size` of the up to 64 objects that are read in turn (default: 512MiB for range, else no limit)")
	fs.IntVar(&o.Objects, "objects", 100_000, "`number` of objects, for list and delete")
	fs.StringVar(&o.S3.URL, "s3", "", "`URL` of an S3 endpoint to measure instead of the cluster")
	fs.StringVar(&o.S3.Bucket, "bucket", "", "with --s3, the `name` of a bucket that exists (default: bench creates one, and deletes it)")
	fs.StringVar(&o.S3.Region, "region", s3.DefaultRegion, "with --s3, the `name` of the region")
	fs.IntSliceVar(&o.SmallConcurrency, "small-concurrency", []int{64, 256}, "`workers`, for commit, lookup and stat")
	fs.DurationVar(&o.Duration, "duration", 5*time.Second, "`duration` of each measurement")
	fs.BoolVar(&o.Compressible, "compressible", false, "put text instead of random bytes")
	fs.Uint64Var(&o.Seed, "seed", 0, "`number` that seeds the random data (default: a random one, which is printed)")
	fs.BoolVar(&o.Limits, "limits", false, "measure the machine as well")
	fs.StringVar(&compare, "compare", "", "`file` with a report to compare with, written with -o json")
	fs.BoolVar(&o.Spawn, "spawn", false, "start 3 metaservers and 3 blockservers for this run")
	fs.BoolVar(&o.CompareTLS, "tls", false, "with --spawn, measure a cluster with TLS as well, and compare")
	fs.IntSliceVar(&o.ServerPIDs, "server-pids", nil, "`process ids` of servers on this machine, for their CPU time and memory")
	fs.StringVar(&o.Dir, "dir", "", "`folder` for --spawn and --limits (default: the system's temporary folder)")
	fs.BoolVar(&o.Keep, "keep", false, "keep the objects in the store")
	return cmd
}

// checkBench checks o, reads sizes into it and draws a seed if none was given.
func checkBench(o *bench.Options, sizes benchSizes) error {
	switch onS3 := o.S3.URL != ""; {
	case onS3 && o.Spawn:
		return protocol.Errorf(protocol.InvalidArgument, "--s3 measures an endpoint that runs already; leave out --spawn")
	case !onS3 && (o.S3.Bucket != "" || slices.Contains(o.Ops, bench.OpMultipart)):
		return protocol.Errorf(protocol.InvalidArgument, "--bucket and the operation multipart are for an S3 endpoint; add --s3 URL")
	case o.Objects < 1 || o.Objects > maxBenchObjects:
		return protocol.Errorf(protocol.InvalidArgument, "--objects must be 1 to %d, not %d", maxBenchObjects, o.Objects)
	}
	if o.CompareTLS && !o.Spawn {
		return protocol.Errorf(protocol.InvalidArgument, "--tls compares two clusters that --spawn starts; add --spawn")
	}
	if o.Duration <= 0 {
		return protocol.Errorf(protocol.InvalidArgument, "--duration must be more than 0, as in 5s")
	}
	if o.Seed == 0 {
		o.Seed = rand.Uint64()>>12 + 1
	}
	for _, op := range o.Ops {
		if !slices.Contains(bench.Ops, op) {
			return protocol.Errorf(protocol.InvalidArgument, "--ops: unknown operation %s; choose from %s", protocol.Quote(op), strings.Join(bench.Ops, ", "))
		}
	}
	for _, n := range append(slices.Clone(o.Concurrency), o.SmallConcurrency...) {
		if n < 1 || n > bench.MaxConcurrency {
			return protocol.Errorf(protocol.InvalidArgument, "--concurrency and --small-concurrency must be 1 to %d, not %d", bench.MaxConcurrency, n)
		}
	}
	for _, input := range sizes.objects {
		n, err := parseObjectSize("--size", input)
		if err != nil {
			return err
		}
		o.Sizes = append(o.Sizes, n)
	}
	set, err := text.ParseSize(cmp.Or(sizes.set, "0"))
	if err != nil {
		return err
	}
	o.SetSize = int64(min(set, bench.WorkingSet*bench.MaxSize))
	o.LargeSize, err = parseObjectSize("--large-size", sizes.large)
	return err
}

func parseObjectSize(flag, input string) (int, error) {
	n, err := text.ParseSize(input)
	if err == nil && (n < 1 || n > bench.MaxSize) {
		err = protocol.Errorf(protocol.InvalidArgument, "%s must be 1 byte to 1 GiB, not %s", flag, input)
	}
	return int(n), err
}

// maxReport bounds the file that --compare reads, in bytes.
const maxReport = 16 << 20

// readReport reads the file of --compare. Without a name, it returns a report without results.
func readReport(name string) (r bench.Report, err error) {
	if name == "" {
		return r, nil
	}
	file, err := os.Open(name)
	if err != nil {
		return r, protocol.Errorf(protocol.InvalidArgument, "--compare: %w", err)
	}
	defer file.Close()
	if err := json.NewDecoder(io.LimitReader(file, maxReport)).Decode(&r); err != nil || len(r.Results) == 0 {
		return r, protocol.Errorf(protocol.InvalidArgument, "--compare: %s is not a benchmark report; `ashlar bench -o json` writes one", protocol.Quote(name))
	}
	return r, nil
}

func printBench(screen *terminal.Screen, r bench.Report) error {
	if screen.JSON {
		return screen.PrintJSON(r)
	}
	rows := [][]string{{
		"OPERATION", "AT ONCE", "SIZE", "OPS/S", "MB/S", "P50 MS", "P95 MS", "P99 MS",
		"CLIENT CPU S/GB", "SERVER CPU S/GB", "CLIENT US/OP", "SERVER US/OP",
	}}
	for _, x := range r.Results {
		rows = append(rows, []string{
			x.Name, fmt.Sprint(x.Concurrency), text.Size(uint64(x.Size)), threeDigits(x.PerSecond), threeDigits(x.MBps),
			threeDigits(x.P50), threeDigits(x.P95), threeDigits(x.P99), threeDigits(x.ClientCPUPerGB), threeDigits(x.ServerCPUPerGB),
			threeDigits(x.ClientCPUPerOp), threeDigits(x.ServerCPUPerOp),
		})
	}
	if err := screen.PrintTable(rows); err != nil {
		return err
	}
	screen.Printf("\n")
	rows = nil
	for _, x := range r.Ratios {
		rows = append(rows, []string{x.Name, fmt.Sprintf("%d at once", x.Concurrency), fmt.Sprintf("%.0f %%", 100*x.Share)})
	}
	if r.ServerPeak > 0 {
		rows = append(rows, []string{"servers' peak memory", text.Size(r.ServerPeak), ""})
	}
	if r.KeptIn != "" {
		rows = append(rows, []string{"kept in", r.KeptIn, ""})
	}
	rows = append(rows, []string{"seed", fmt.Sprint(r.Seed), ""})
	return screen.PrintTable(rows)
}

// threeDigits formats x with about three significant digits, or as a dash if it is 0.
func threeDigits(x float64) string {
	switch {
	case x == 0:
		return "-"
	case x >= 100:
		return fmt.Sprintf("%.0f", x)
	case x >= 10:
		return fmt.Sprintf("%.1f", x)
	}
	return fmt.Sprintf("%.2f", x)
}
