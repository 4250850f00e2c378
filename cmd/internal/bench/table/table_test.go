package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/bench"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestTableHasMediansAndRatios(t *testing.T) {
	// round has puts with one worker, and a listing unless listed is 0.
	round := func(mbps, listed float64, peak uint64) bench.Report {
		r := bench.Report{ServerPeak: peak, Results: []bench.Result{{Name: bench.OpPut, Size: 32 << 20, Concurrency: 1, MBps: mbps, SettledMBps: mbps - 5, ServerCPUPerGB: 7, WrittenPerByte: 2}}}
		if listed > 0 {
			r.Results = append(r.Results, bench.Result{Name: bench.OpList, Concurrency: 1, PerSecond: listed})
		}
		return r
	}
	o := bench.Options{Ops: []string{bench.OpPut, bench.OpList}, Sizes: []int{32 << 20}, Concurrency: []int{1, 16}, Objects: 2000}
	got := (&table{plan: &plan{Options: o, stores: stores[:4]}, disk: []float64{150, 250}, reports: map[string][]bench.Report{
		"ashlar":    {round(900, 3000, 5e7), round(10, 0, 4e7), round(100, 0, 4e7)},
		"ashlar2+2": {round(65, 0, 0)},
		"minio4":    {round(50, 1000, 9e7)},
		"seaweedfs": {round(125, 0, 0)},
	}}).format()
	const want = `| S3, 1 / 16 at once | Ashlar, 7 processes | ratio to the better | MinIO, 4 processes | SeaweedFS |
| --- | ---: | ---: | ---: | ---: |
| PUT 32 MiB, MB/s | 100 / - | 0.80 / - | 50 / - | 125 / - |
| list 2,000 objects, per s | 3,000 | - | 1,000 | - |
| PUT 32 MiB, servers' CPU s per GB | 7.0 / - |  | 7.0 / - | 7.0 / - |
| PUT 32 MiB, bytes to disk per byte | 2.0 / - |  | 2.0 / - | 2.0 / - |
| PUT 32 MiB, % of the disk's 200 MB/s for three copies | 50 / - |  |  |  |
| servers' peak memory, MB | 50 |  | 90 | - |

| 2+2, 1 / 16 at once | Ashlar, 8 processes | ratio | MinIO, 4 processes |
| --- | ---: | ---: | ---: |
| PUT 32 MiB, MB/s | 65 / - | 1.30 / - | 50 / - |
| PUT 32 MiB until its parity is checked, MB/s | 60 / - | 1.33 / - | 45 / - |
| PUT 32 MiB, servers' CPU s per GB | 7.0 / - | 1.00 / - | 7.0 / - |
| PUT 32 MiB, bytes to disk per byte | 2.0 / - |  | 2.0 / - |
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestCommandLines(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	parse := func(line string) (*plan, error) {
		return parsePlan(append([]string{"--ashlar", program, "--minio", filepath.Join(t.TempDir(), "absent")}, strings.Fields(line)...), io.Discard)
	}
	p, err := parse("--stores server --objects 7 --short")
	if err != nil || p.rounds != 1 || p.Objects != 7 || p.Duration != time.Second || p.SetSize != 256<<20 || len(p.Sizes) != 6 || len(p.stores) != 1 {
		t.Errorf("got %+v, %v", p, err)
	}
	for line, want := range map[string]string{
		"--stores minio1": "leave minio1 out", "--stores other": "--stores has some of", "--ops commit": "--ops has some of",
		"--size 0": "1 byte to 1 GiB", "--concurrency 0": "must be above 0", "short": "not a flag",
		"--stores minio4 --minio " + program + " --minio-ip 0.0.0.0": "address of the loopback interface",
	} {
		if _, err := parse(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

// TestFailedStoreLeavesTheTable: the run continues after a store that does not start, and names its logs.
func TestFailedStoreLeavesTheTable(t *testing.T) {
	program, err := exec.LookPath("false")
	if err != nil {
		t.Skip(err)
	}
	var out strings.Builder
	args := append(strings.Fields("--short --ops list --stores seaweedfs,minio1"), "--weed", program, "--minio", program, "--dir", t.TempDir())
	if err := run(t.Context(), args, &out, t.Output()); err == nil || strings.Count(err.Error(), "(logs: ") != 2 {
		t.Errorf("got %v", err)
	}
	if !strings.Contains(out.String(), "| list 2,000 objects, per s | - | - |") {
		t.Errorf("got\n%s", &out)
	}
}

// TestRealStores measures both forms of Ashlar, and those of MinIO where .ci/tools has installed it.
func TestRealStores(t *testing.T) {
	tier.Need(t, tier.Full)
	ashlar, err := cluster.Build(t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	args := append(strings.Fields("--short --duration 1ms --size 64KiB --large-size 9MiB --working-set 1MiB --objects 20 --concurrency 2 --stores ashlar,server,ashlar2+2,server4+2"), "--ashlar", ashlar, "--dir", dir)
	for _, tools := range filepath.SplitList(os.Getenv("ASHLAR_S3_CLIENTS")) {
		if minio, err := exec.LookPath(filepath.Join(tools, "minio")); err == nil {
			if args = append(args, "--stores", "minio1", "--minio", minio); !isContainer() {
				args = append(args, "--stores", "minio4")
			}
			break // A later folder has the MinIO of 2023, which ignores If-None-Match: *.
		}
	}
	var out strings.Builder
	if err := run(t.Context(), args, &out, t.Output()); err != nil {
		t.Fatal(err)
	}
	rates := slices.DeleteFunc(strings.Split(out.String(), "\n"), func(line string) bool {
		return !strings.Contains(line, ", per s |") && !strings.Contains(line, ", MB/s |")
	})
	const ofCodes = 2 * 4 // put, put with its surveys, get and multipart
	if len(rates) != len(operations)+ofCodes || strings.Contains(strings.Join(rates, ""), "| - |") {
		t.Errorf("a rate is missing:\n%s", &out)
	}
	for _, j := range jobs {
		if !strings.Contains(out.String(), j.title) {
			t.Errorf("the row of %s is missing:\n%s", j.op, &out)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}
