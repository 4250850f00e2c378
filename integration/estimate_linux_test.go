//go:build scenarios

package integration_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
)

// estimated is what `ashlar estimate` prints for one way of cutting.
type estimated struct {
	Cut        string
	WithCopies estimatedSpace `json:"with_copies"`
	WithCode   estimatedSpace `json:"with_code"`
}

type estimatedSpace struct {
	Bytes    int64
	Metadata int64 `json:"metadata_bytes"`
}

func (s estimatedSpace) inBlockFiles() int64 { return s.Bytes - s.Metadata }

// estimate counts with three copies, and so with three metaservers.
func (o *operator) estimate(dir, cut string, code protocol.Code, flags ...string) estimated {
	o.t.Helper()
	var all struct{ Ways []estimated }
	line := append([]string{"estimate", dir, "--code", code.String(), "--json"}, flags...)
	err := json.Unmarshal([]byte(o.runCommand(line...)), &all)
	at := slices.IndexFunc(all.Ways, func(e estimated) bool { return e.Cut == cut })
	if err != nil || at < 0 {
		o.t.Fatalf("%v: %+v", err, all)
	}
	return all.Ways[at]
}

// TestEstimateMeetsTheCluster estimates a folder, and then stores it through a gateway in each way.
func TestEstimateMeetsTheCluster(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	files, dir := mixedFiles(t, chance.New(t)), t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, way := range []struct {
		name, cut string
		inParts   bool
	}{{"fixed", "fixed", true}, {"by-content-in-parts", "by-content", true}, {"by-content", "by-content", false}} {
		t.Run(way.name, func(t *testing.T) {
			b := newCutBed(t, fourTwo.Pieces(), way.cut, "--block-size", "1MiB")
			setCode(t, b.ctx, b.sdk, codedBucket, fourTwo)
			want := b.estimate(dir, way.name, fourTwo, "--block-size", "1MiB")
			var sending errgroup.Group
			sending.SetLimit(8)
			for name, content := range files {
				sending.Go(func() error {
					if way.inParts && len(content) > awsPart {
						b.uploadInParts(name, content)
					} else {
						b.send(http.MethodPut, name, nil, content)
					}
					return nil
				})
			}
			_ = sending.Wait()
			b.awaitAllPlaced()
			checkEstimate(t, "block files with copies", want.WithCopies.inBlockFiles(), b.sumAllocated(), 0.1)
			b.settle()
			checkEstimate(t, "block files with the code", want.WithCode.inBlockFiles(), b.sumAllocated(), 0.1)
			b.c.Stop()
			// The table's size also depends on how far it is compacted.
			checkEstimate(t, "metadata", want.WithCode.Metadata/3, sizeOfTable(t, b.c.Meta[0]), 0.3)
		})
	}
}

func checkEstimate(t *testing.T, what string, estimate, real int64, tolerance float64) {
	t.Helper()
	off := float64(estimate)/float64(real) - 1
	if t.Logf("%s: estimated %d, stored %d, %+.1f %%", what, estimate, real, 100*off); math.Abs(off) > tolerance {
		t.Errorf("the estimate of %s is off by more than %.0f %%", what, 100*tolerance)
	}
}

// mixedFiles returns source files, of which many are inline, three nightly archives, and some photos.
func mixedFiles(t *testing.T, random *rand.Rand) map[string][]byte {
	files, tree := map[string][]byte{}, readTree(t, "src/runtime")
	for name, content := range tree {
		files[strings.ReplaceAll(name, "/", "-")] = content
	}
	names := slices.Sorted(maps.Keys(tree))
	for night := range 3 {
		files[fmt.Sprint("night-", night)] = archiveOf(t, tree)
		name := names[random.IntN(len(names)/4)]
		tree[name] = slices.Concat(tree[name], randomBytes(random, 700))
	}
	for i := range 6 {
		files[fmt.Sprint("photo-", i)] = randomBytes(random, 1<<20+random.IntN(3<<20))
	}
	return files
}

// sumAllocated returns the space that the file system has given to all block files.
func (b *codedBed) sumAllocated() (sum int64) {
	for _, m := range b.c.Block {
		files, _ := filepath.Glob(filepath.Join(m.Data, "data/??/??/*"))
		for _, file := range files {
			var st syscall.Stat_t
			if syscall.Stat(file, &st) == nil {
				sum += st.Blocks * 512
			}
		}
	}
	return sum
}

// sizeOfTable returns the size of the table files of a stopped metaserver. Opening the table writes its log into them.
func sizeOfTable(t *testing.T, m *cluster.Member) (size int64) {
	t.Helper()
	below := filepath.Join(m.Data, "replica", "state")
	current, err := os.ReadFile(filepath.Join(below, "CURRENT"))
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(below, strings.TrimSpace(string(current)))
	db, err := table.OpenPebble(table.PebbleConfig{Dir: dir})
	if err == nil {
		err = db.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	for _, file := range files {
		size += sumFileSizes(t, file)
	}
	return size
}
