package miniofolder

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/internal/tier"
)

func setTempDir(t *testing.T, folder string) {
	t.Setenv("TMPDIR", folder)
	t.Setenv("TMP", folder) // Windows reads this one.
}

func TestSorterAgreesWithSort(t *testing.T) {
	tempDir := t.TempDir()
	setTempDir(t, tempDir)
	random := rand.New(rand.NewPCG(chance.Seed(t), 0))
	for _, count := range []int{0, 2, 3, 4, 3 * maxRuns, 3*maxRuns*maxRuns + 100} {
		s := sorter{batchSize: 3}
		var want []string
		for i := range count {
			want = append(want, fmt.Sprint(random.IntN(count)))
			s.add(want[i])
		}
		slices.Sort(want)
		same(t, slices.Compact(want), slices.Collect(s.sorted()))
		expect(t, s.err, nil)
		s.close()
		same(t, 0, len(must(os.ReadDir(tempDir))))
	}
}

func TestLargeFolderNeedsLittleMemory(t *testing.T) {
	tier.Need(t, tier.Full)
	count := tier.Pick(0, 2*maxBatch, 1_000_000)
	folder := makeDrive(t, fsFormat)
	name := func(i int) string { return fmt.Sprintf("%060d", i) }
	for i := range count {
		expect(t, os.WriteFile(filepath.Join(folder, "files", name(i)), nil, 0o600), nil)
	}
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // Pools are emptied in two steps.
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heap()
	var listed int
	var most int64
	for o, err := range open(t, folder).Objects(t.Context(), "files", "") {
		if err != nil || o.Name != name(listed) {
			t.Fatalf("entry %d is %q, %v", listed, o.Name, err)
		}
		if listed%(count/8) == 0 {
			most = max(most, heap()-before)
		}
		listed++
	}
	t.Logf("listing %d objects kept %d KiB", listed, most>>10)
	if listed != count || most > 4<<20 {
		t.Errorf("want %d objects within 4 MiB", count)
	}
	setTempDir(t, filepath.Join(folder, "absent"))
	s := open(t, folder)
	expect(t, listingError(t, s, "files"), fs.ErrNotExist)
}
