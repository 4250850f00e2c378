package miniofolder

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// listKeys returns the names and common prefixes of a listing, as a gateway would.
func listKeys(t *testing.T, s *Store, l Listing) (keys []string) {
	for o, err := range s.List(t.Context(), &l) {
		expect(t, err, nil)
		if prefix := l.CommonPrefix(o.Name); prefix != "" {
			o.Name = prefix
			l.SkipPrefix(prefix)
		}
		keys = append(keys, o.Name)
	}
	return keys
}

func TestListAgreesWithFilter(t *testing.T) {
	tier.Need(t, tier.CI)
	random := rand.New(rand.NewPCG(chance.Seed(t), 0))
	word := func(letters string, most int) (text string) {
		for range random.IntN(most + 1) {
			text += string(letters[random.IntN(len(letters))])
		}
		return text
	}
	folder := makeDrive(t, fsFormat)
	var all []string
	for range 1200 {
		name := word("a-0", 7) + "x"
		if random.IntN(3) == 0 {
			name = "a" + word("a-", 2) + "/" + word("a-0", 2) + "a/" + name
		}
		write(t, folder, "files/"+name, nil)
		all = append(all, name)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	for _, rangeBytes := range []int{maxRangeBytes, 20 << 10, 3 << 10} {
		s := open(t, folder)
		s.rangeBytes = rangeBytes
		same(t, all, names(t, s, "files", ""))
		for range 40 {
			l := Listing{Bucket: "files", Prefix: word("aa-/", 3), After: word("a-/0", 5), Delimiter: []string{"", "/", "-", "a/"}[random.IntN(4)]}
			var want []string
			for _, name := range all {
				if name <= l.After || !strings.HasPrefix(name, l.Prefix) {
					continue
				}
				if stem, _, found := strings.Cut(name[len(l.Prefix):], l.Delimiter); found && l.Delimiter != "" {
					name = l.Prefix + stem + l.Delimiter
				}
				want = append(want, name)
			}
			if got := listKeys(t, s, l); !slices.Equal(got, slices.Compact(want)) {
				t.Fatalf("%+v with ranges of %d bytes: got %q, want %q", l, rangeBytes, got, want)
			}
		}
	}
}

func TestLargeFolderIsReadOnce(t *testing.T) {
	folder := makeDrive(t, fsFormat)
	for i := range minCachedSteps {
		write(t, folder, fmt.Sprintf("files/flat/%04d", i), nil)
	}
	s := open(t, folder)
	same(t, []string{"flat/"}, listKeys(t, s, Listing{Bucket: "files", Delimiter: "/"}))
	same(t, 0, len(s.steps.ranges))
	same(t, minCachedSteps, len(names(t, s, "files", "")))

	// Only a second read of the folder could find the new file.
	write(t, folder, "files/flat/0510-new", nil)
	expect(t, os.Remove(filepath.Join(folder, "files/flat/0510")), nil)
	same(t, []string{"flat/0509", "flat/0511"}, listKeys(t, s, Listing{Bucket: "files", After: "flat/0508"}))
}

func TestCacheOfStepsIsBounded(t *testing.T) {
	for bytes, want := range map[int]int{1: maxCachedRanges, maxRangeBytes: maxCachedBytes / maxRangeBytes} {
		c := stepCache{reading: map[string]chan struct{}{}}
		for i := range 2 * maxCachedRanges {
			c.findOrReserve(fmt.Sprint(i), "", false)
			c.endReading(&stepRange{path: fmt.Sprint(i), bytes: bytes}, true)
			if first, _ := c.findOrReserve("0", "", false); first == nil {
				t.Fatalf("the range in use is gone after %d others", i)
			}
		}
		same(t, want, len(c.ranges))
	}
}

func TestDrivesThatDisappear(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "four-drives")
	s := open(t, folders...)
	all := Listing{Bucket: "plain"}
	want := listKeys(t, s, all)
	for _, folder := range folders[:2] {
		expect(t, os.RemoveAll(folder), nil)
		same(t, want, listKeys(t, s, all))
	}
	expect(t, os.RemoveAll(folders[2]), nil)
	_, err := s.Object(t.Context(), "plain", "large")
	expect(t, err, ErrDrives)
	for _, err = range s.List(t.Context(), &all) {
		break
	}
	expect(t, err, ErrDrives)
}

// unmount hides drives until the returned function is called.
func unmount(t *testing.T, folders ...string) (mount func()) {
	for _, folder := range folders {
		expect(t, os.Rename(folder, folder+"-away"), nil)
	}
	return func() {
		for _, folder := range folders {
			expect(t, os.Rename(folder+"-away", folder), nil)
		}
	}
}

// addFolders makes the steps of a bucket's top folder worth caching.
func addFolders(t *testing.T, count int, bucket string, drives []string) {
	for _, drive := range drives {
		for i := range count {
			expect(t, os.MkdirAll(filepath.Join(drive, bucket, fmt.Sprint("zz", i)), 0o700), nil)
		}
	}
}

func TestWalkIsWholeAfterAPoolHasReturned(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "two-pools")
	addFolders(t, minCachedSteps/2, "plain", folders[:1])
	want := names(t, open(t, folders...), "plain", "")
	s := open(t, folders...)
	var second []string
	for _, d := range s.sets[slices.IndexFunc(s.sets, func(drives set) bool { return !slices.Contains(drives, drive{folder: folders[0]}) })] {
		second = append(second, d.folder)
	}
	mount := unmount(t, second...)
	var err error
	for _, err = range s.Objects(t.Context(), "plain", "") {
	}
	expect(t, err, ErrDrives)
	mount()
	same(t, want, names(t, s, "plain", ""))
}

func TestCacheHidesNoOutvotedName(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "four-drives")
	addFolders(t, minCachedSteps/2, "plain", folders[:1])
	s := open(t, folders...)
	last := s.sets[0][3].folder
	expect(t, os.CopyFS(filepath.Join(last, "plain/leftover"), os.DirFS(filepath.Join(last, "plain/empty"))), nil)
	listKeys(t, s, Listing{Bucket: "plain"})
	same(t, []string{"leftover"}, names(t, s, "plain", "leftover"))
}

func TestListingFailsIfDrivesDisappearMeanwhile(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "one-drive")
	files := makeDrive(t, fsFormat)
	write(t, files, "plain/a", nil)
	write(t, files, "plain/b", nil)
	for _, folder := range []string{folders[0], files} {
		s := open(t, folder)
		var err error
		var mount func()
		for _, err = range s.List(t.Context(), &Listing{Bucket: "plain"}) {
			if mount == nil {
				mount = unmount(t, folder)
			}
		}
		expect(t, err, ErrDrives)
		for _, err = range s.Objects(t.Context(), "plain", "") {
		}
		expect(t, err, ErrDrives)
		mount()
	}
}

func TestDrivesThatDisappearDoNotVote(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "four-drives")
	expect(t, os.RemoveAll(filepath.Join(folders[2], "plain/large")), nil)
	s := open(t, folders...)
	all := Listing{Bucket: "plain"}
	want := listKeys(t, s, all)
	defer unmount(t, folders[:2]...)()
	same(t, want, listKeys(t, s, all))
	expect(t, must(s.Object(t.Context(), "plain", "large")).Versions[0].Err, ErrDamaged)
}

func TestLargeFolderNeedsLittleMemory(t *testing.T) {
	tier.Need(t, tier.Full)
	count := tier.Pick(0, 100_000, 1_000_000)
	folder := makeDrive(t, fsFormat)
	for i := range count {
		expect(t, os.WriteFile(filepath.Join(folder, "files", fmt.Sprintf("%060d", i)), nil, 0o600), nil)
	}
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // Pools are emptied in two steps.
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	s := open(t, folder)
	s.rangeBytes = count * 20
	before := heap()
	r, err := (&walk{store: s, ctx: t.Context()}).readSteps("files", allSets, "")
	if kept := heap() - before; err != nil || kept > 2*s.rangeBytes || r.end == "" {
		t.Errorf("a range of %d bytes keeps %d, and ends at %q: %v", s.rangeBytes, kept, r.end, err)
	}
	listed := names(t, s, "files", "")
	if len(slices.Compact(listed)) != count || !slices.IsSorted(listed) {
		t.Errorf("%d of %d names are listed, or they are not sorted", len(listed), count)
	}
}
