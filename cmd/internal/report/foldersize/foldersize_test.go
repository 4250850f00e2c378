package foldersize

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
)

// sumNaively keeps every folder in a map.
func sumNaively(cfg Config, sizes map[string]int64) (want Result) {
	folders := map[string]client.Amount{}
	for name, size := range sizes {
		want.Total = client.Amount{Objects: want.Total.Objects + 1, Bytes: want.Total.Bytes + size}
		parts := strings.SplitAfter(name[len(cfg.Prefix):], "/")
		if len(parts) == 1 {
			want.Direct = client.Amount{Objects: want.Direct.Objects + 1, Bytes: want.Direct.Bytes + size}
		}
		for level := 1; level < len(parts) && level <= cfg.Depth; level++ {
			folder := cfg.Prefix + strings.Join(parts[:level], "")
			folders[folder] = client.Amount{Objects: folders[folder].Objects + 1, Bytes: folders[folder].Bytes + size}
		}
	}
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		want.Folders = append(want.Folders, Folder{folder, folders[folder]})
	}
	slices.SortStableFunc(want.Folders, func(a, b Folder) int { return cmp.Compare(b.Bytes, a.Bytes) })
	want.Folders = want.Folders[:min(len(folders), cfg.MaxFolders)]
	want.Omitted = int64(len(folders) - len(want.Folders))
	return want
}

func TestScanAgreesWithAMapOfAllFolders(t *testing.T) {
	random := chance.New(t)
	for range 500 {
		cfg := Config{Prefix: []string{"", "a", "a/", "/"}[random.IntN(4)], Depth: random.IntN(5), MaxFolders: 1 + random.IntN(12)}
		sizes := map[string]int64{}
		for range random.IntN(60) {
			name := cfg.Prefix
			for range random.IntN(7) {
				name += []string{"/", "/", "a", "b", "-", "0"}[random.IntN(6)] // the last two sort before and after the slash
			}
			sizes[name] = int64(random.IntN(4))
		}
		scan, seen := New(cfg), map[string]int64{}
		for _, name := range slices.Sorted(maps.Keys(sizes)) {
			scan.add(name, sizes[name])
			seen[name] = sizes[name]
			if got, want := scan.Result(), sumNaively(cfg, seen); !reflect.DeepEqual(got, want) {
				t.Fatalf("%+v with %v gives\n%+v, not\n%+v", cfg, seen, got, want)
			}
		}
	}
}

func TestMemoryIsBounded(t *testing.T) {
	const objects, limit = 100_000, 10
	scan := New(Config{Depth: 2, MaxFolders: limit})
	for i := range objects {
		scan.add(fmt.Sprintf("%06d/sub/deeper/object", i), int64(i%1000))
		if kept := len(scan.complete) + len(scan.open); kept > 2*limit+2 {
			t.Fatalf("after %d objects, the scan keeps %d folders", i, kept)
		}
	}
	if got := scan.Result(); got.Omitted != 2*objects-limit || got.Folders[0].Prefix != "000999/" {
		t.Errorf("the result is %+v", got)
	}
}
