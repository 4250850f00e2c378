package miniofolder

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

func write(t testing.TB, folder, name string, content []byte) {
	path := filepath.Join(folder, name)
	expect(t, os.MkdirAll(filepath.Dir(path), 0o700), nil)
	expect(t, os.WriteFile(path, content, 0o600), nil)
}

func remove(t *testing.T, name string, folders ...string) {
	for _, folder := range folders {
		expect(t, os.RemoveAll(filepath.Join(folder, name)), nil)
	}
}

// flipBits changes one bit in every part, and in most metadata files.
func flipBits(t *testing.T, folder string) {
	seed := chance.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	infos := snapshot(t, folder)
	for _, path := range slices.Sorted(maps.Keys(infos)) {
		isPart := strings.HasPrefix(filepath.Base(path), "part.")
		if !infos[path].IsDir() && infos[path].Size() > 0 && (isPart || filepath.Base(path) == metaFile && random.IntN(4) > 0) {
			content := must(os.ReadFile(path))
			content[random.IntN(len(content))] ^= 1 << random.IntN(8)
			write(t, path, "", content)
		}
	}
}

// checkDamage flips bits on the first drive, and then takes others away.
func checkDamage(t *testing.T, folders []string, seen []miniotest.Seen) {
	fingerprint := must(open(t, folders...).Fingerprint(t.Context()))
	flipBits(t, folders[0])
	if len(folders) == 1 {
		failed := compareReadable(t, open(t, folders...), seen)
		expect(t, errors.Join(slices.Collect(maps.Values(failed))...), ErrDamaged)
		return
	}
	compareAll(t, open(t, folders...), seen)
	same(t, fingerprint, must(open(t, folders[1:]...).Fingerprint(t.Context())))
	remove(t, "", folders[1])
	s := open(t, folders...)
	same(t, 1, s.Layout().Missing)
	checkSettings(t, s)
	for name, err := range compareReadable(t, s, seen) {
		if name != "plain/reduced" || !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFlippedBitsAndMissingDrives(t *testing.T) {
	for _, name := range []string{"one-drive", "four-drives"} {
		t.Run(name, func(t *testing.T) {
			folders, seen := miniotest.Unpack(t, name)
			checkDamage(t, folders, seen)
		})
	}
}

func TestShardsInTheWrongPlaceAreFound(t *testing.T) {
	folders, seen := miniotest.Unpack(t, "four-drives")
	for _, name := range []string{"plain/large", "plain/parts-whole", "plain/dir0"} {
		path := []string{t.TempDir(), folders[0], folders[1], folders[2], folders[3]}
		expect(t, os.Mkdir(filepath.Join(path[0], "plain"), 0o700), nil)
		for i := range path {
			expect(t, os.Rename(filepath.Join(path[(i+1)%len(path)], name), filepath.Join(path[i], name)), nil)
		}
	}
	failed := compareReadable(t, open(t, folders...), seen)
	same(t, 3, len(failed))
	for name, err := range failed {
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "ETag") {
			t.Errorf("%s: %v", name, err)
		}
		s := open(t, folders...)
		v := must(s.Object(t.Context(), "plain", strings.TrimPrefix(name, "plain/"))).Versions[0]
		_, err = s.ReadFrom(t.Context(), v, v.Size-1)
		expect(t, err, ErrDamaged)
	}
}

func describeVote(o Object) (outcome []any) {
	for _, v := range o.Versions {
		outcome = append(outcome, v.ETag, v.Err != nil)
	}
	return append(outcome, o.Err != nil)
}

func TestVoting(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "four-drives")
	s := open(t, folders...)
	// Each letter is a drive: it has version a or b, nothing (-), or a damaged file (x), or it is missing (?) or healing (h).
	for drives, want := range map[string]error{
		"baaa": nil, "aaab": nil, "aaax": nil, "aa--": nil, "xxaa": nil, "b?aa": nil, "hhaa": nil,
		"a---": ErrNotFound, "---a": ErrNotFound, "a?--": ErrNotFound, "x---": ErrNotFound,
		"aabb": ErrDamaged, "ab??": ErrDamaged, "a-??": ErrDamaged, "a-hh": ErrDamaged, "xx--": ErrDamaged, "axxx": ErrDamaged,
	} {
		t.Run(drives, func(t *testing.T) {
			remove(t, "plain/vote", folders...)
			for i, state := range drives {
				s.sets[0][i] = drive{folders[i], state == 'h'}
				switch state {
				case 'a', 'b':
					source := map[rune]string{'a': "dir0", 'b': "headers"}[state]
					write(t, folders[i], "plain/vote/xl.meta", must(os.ReadFile(filepath.Join(folders[i], "plain", source, metaFile))))
				case 'x':
					write(t, folders[i], "plain/vote/xl.meta", nil)
				case '?':
					s.sets[0][i] = drive{}
				}
			}
			content, err := get(t, s, "plain", "vote")
			expect(t, err, want)
			whole, brief := s.lookUp("plain", "vote", s.sets, false), s.lookUp("plain", "vote", s.sets, true)
			same(t, describeVote(whole), describeVote(brief))
			if err == nil {
				same(t, must(get(t, s, "plain", "dir0")), content)
				same(t, strings.Contains(drives, "b"), must(s.Object(t.Context(), "plain", "vote")).Outvoted)
			}
		})
	}
}

func get(t *testing.T, s *Store, bucket, name string) ([]byte, error) {
	o, err := s.Object(t.Context(), bucket, name)
	if err != nil || o.Err != nil {
		return nil, cmp.Or(err, o.Err)
	}
	return read(t, s, o.Versions[len(o.Versions)-1])
}

func TestOlderVersionInAnotherPoolIsOutvoted(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "two-pools")
	s := open(t, folders...)
	plant := func(source string, pool []string) Version {
		o := must(s.Object(t.Context(), "plain", source))
		for i, folder := range pool {
			write(t, folder, "plain/twice/"+metaFile, must(os.ReadFile(o.metaFiles[i])))
		}
		return o.Versions[0]
	}
	first := plant("empty", folders[:4])
	for source, isOutvoted := range map[string]bool{"empty": false, "large": true} {
		second := plant(source, folders[4:])
		o := must(s.Object(t.Context(), "plain", "twice"))
		same(t, isOutvoted, o.Outvoted)
		same(t, 1, len(o.Versions))
		same(t, max(first.Modified.UnixNano(), second.Modified.UnixNano()), o.Versions[0].Modified.UnixNano())
	}
}

func TestOpenRefuses(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "two-pools")
	refuses := func(kind error, folders ...string) {
		t.Helper()
		_, err := Open(t.Context(), Config{Folders: folders})
		expect(t, err, kind)
	}
	refuses(ErrPool, folders[:4]...)
	refuses(ErrPool, folders[4:]...)
	refuses(ErrDrives, folders[3:]...)
	refuses(ErrDrives, append(folders, folders[0])...)
	refuses(ErrDrives, append(folders, makeDrive(t, singleFormat))...)
	refuses(ErrNoStore, t.TempDir())
	refuses(ErrFormat, makeDrive(t, `{"version":"2","format":"xl"}`))
	refuses(ErrDamaged, append(folders, makeDrive(t, "{"))...)

	remove(t, systemFolder+"/pool.bin", folders...)
	refuses(nil, folders...)
	_, first := Open(t.Context(), Config{Folders: folders[:4]})
	_, second := Open(t.Context(), Config{Folders: folders[4:]})
	expect(t, errors.Join(first, second), ErrPool)

	text := must(os.ReadFile(formatPath(folders[0])))
	write(t, formatPath(folders[0]), "", bytes.Replace(text, []byte(must(parseFormat(text)).XL.Sets[0][1]), []byte("damaged"), 1))
	write(t, formatPath(folders[4]), "", nil)
	layout := open(t, folders...).Layout()
	same(t, []int{2, 2, 7, 1}, []int{layout.Pools, layout.Sets, len(layout.Folders), layout.Missing})
}

func TestWrongKeys(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "one-drive")
	fingerprint := must(open(t, folders...).Fingerprint(t.Context()))
	other := strings.Repeat("A", 43) + "="
	for key, want := range map[string]error{"": ErrKey, "test-key:" + other: ErrKey, "another:" + other: ErrKES} {
		s := must(Open(t.Context(), Config{Folders: folders, KMSKey: key}))
		_, err := get(t, s, "plain", "secret-AES256/text.txt")
		expect(t, err, want)
		_, err = s.Identities(t.Context())
		expect(t, err, want)
		same(t, fingerprint, must(s.Fingerprint(t.Context())))
	}
	_, err := Open(t.Context(), Config{Folders: folders, KMSKey: other})
	expect(t, err, ErrKey)
}

func listingError(t *testing.T, s *Store, bucket string) (last error) {
	for o, err := range s.Objects(t.Context(), bucket, "") {
		last = cmp.Or(err, o.Err, last)
	}
	return last
}

func TestHeartbeatShowsARunningMinIO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		folder := makeDrive(t, singleFormat)
		write(t, folder, systemFolder+"/tmp/a", nil)
		s := open(t, folder)
		time.AfterFunc(15*time.Second, func() { write(t, folder, systemFolder+"/tmp/b", nil) })
		_, err := Open(t.Context(), Config{Folders: []string{folder}})
		expect(t, err, ErrRunning)
		expect(t, listingError(t, s, "files"), ErrRunning)

		write(t, folder, systemFolder+"/buckets/.heal/mrf/list.bin", nil)
		start := time.Now()
		s = open(t, folder)
		same(t, time.Duration(0), time.Since(start))
		remove(t, "", folder)
		expect(t, s.CheckStopped(), ErrDrives)
	})
}

func TestBrokenLinksAreNamed(t *testing.T) {
	tier.NeedLinux(t, "symbolic links")
	for _, format := range []string{singleFormat, fsFormat} {
		folder := makeDrive(t, format)
		for _, name := range []string{"files/link", "linked"} {
			expect(t, os.Symlink("unmounted", filepath.Join(folder, name)), nil)
		}
		s := open(t, folder)
		same(t, []string{"files", "linked"}, must(s.Buckets(t.Context())))
		expect(t, listingError(t, s, "files"), ErrDrives)
		expect(t, listingError(t, s, "linked"), ErrDrives)
	}
}

func TestBrokenLinkHidesNoDeletion(t *testing.T) {
	tier.NeedLinux(t, "symbolic links")
	folder := makeDrive(t, singleFormat)
	expect(t, os.Symlink("unmounted", filepath.Join(folder, "files/link")), nil)
	_, err := open(t, folder).Object(t.Context(), "files", "link/below/a")
	expect(t, err, ErrDrives)
}

func TestLeftoversDoNotChangeTheFingerprint(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "four-drives")
	s := open(t, folders...)
	before := must(s.Fingerprint(t.Context()))
	meta := must(os.ReadFile(filepath.Join(folders[0], "plain/dir0", metaFile)))
	write(t, folders[0], "plain/leftover/xl.meta", meta)
	write(t, folders[0], systemFolder+"/"+identityFolder+"users/deleted/identity.json/xl.meta", meta)
	for _, folder := range folders {
		expect(t, os.MkdirAll(filepath.Join(folder, "by-hand/empty"), 0o700), nil)
	}
	same(t, before, must(s.Fingerprint(t.Context())))
	same(t, []string{"leftover"}, names(t, s, "plain", "left"))
	must(s.Identities(t.Context()))

	for _, folder := range folders {
		write(t, folder, "by-hand/a/xl.meta", meta)
	}
	same(t, false, before == must(s.Fingerprint(t.Context())))
}
