package disks

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
)

func TestRangeWithAStoreIsNotExpanded(t *testing.T) {
	for file, want := range map[string]int{"ashlar-server.json": 1, "data/ashlar-disk.json": 1, "other": 4} {
		name := filepath.Join(t.TempDir(), "d{1...4}")
		if err := errors.Join(os.MkdirAll(filepath.Join(name, "data"), 0o700), os.WriteFile(filepath.Join(name, file), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if got, err := ParseDataDirs([]string{name + "=1KiB"}); err != nil || len(got) != want || got[want-1].Capacity != 1024 {
			t.Errorf("with %s: %+v, %v", file, got, err)
		}
	}
}

func TestRangeBesideItsMountPoint(t *testing.T) {
	dir := t.TempDir()
	args := []string{filepath.Join(dir, "d{1...2}=1GiB")}
	for _, c := range []struct {
		made            string
		format, refused bool
	}{{"other", false, false}, {"d{1...2}", false, true}, {"d{1...2}", true, false}, {"d2/data/ashlar-disk.json", false, false}} {
		dirs, err := ParseDataDirs(args)
		if err := errors.Join(err, os.MkdirAll(filepath.Join(dir, c.made), 0o700)); err != nil {
			t.Fatal(err)
		}
		if err := RefuseVanishedStore(args, dirs, c.format, MayBeMountPoint); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestDisks(t *testing.T) {
	got, err := ParseDataDirs([]string{"a", "b=1KiB", "c=d=2GB"})
	want := []store.Dir{{Path: "a"}, {Path: "b", Capacity: 1024}, {Path: "c=d", Capacity: 2_000_000_000}}
	if err != nil || !cmp.Equal(got, want) {
		t.Fatalf("got %+v, %v", got, err)
	}
	for _, bad := range [][]string{nil, {""}, {"=1GB"}, {"a=much"}, {"a="}} {
		if got, err := ParseDataDirs(bad); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%q: got %+v, %v", bad, got, err)
		}
	}
}

func TestFolderRanges(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"d{1...3}": "d1 d2 d3", "{9..10}/x": "9/x 10/x", "d{09...11}": "d09 d10 d11", "{0...0}": "0", "sd{b...c}": "sdb sdc",
		"{1...2}{a...b}": "1a 1b 2a 2b", "../{id}/..": "../{id}/..", "a...b": "a...b",
		"d{4...1}": "", "d{1...}": "", "d{a...4}": "", "d{-1...4}": "", "d{1...4": "", "d{1..9..2}": "", "{A...z}": "",
		"{1...1025}": "", "{1...40}{1...40}": "", "{0...18446744073709551615}": "", "http://host{1...4}/d": "",
	} {
		got, err := ExpandFolders(name)
		if strings.Join(got, " ") != want || (want == "") != (protocol.KindOf(err) == protocol.InvalidArgument) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func FuzzFolderRanges(f *testing.F) {
	f.Add("/mnt/{a...c}/disk{01...12}")
	f.Add("")
	f.Fuzz(func(t *testing.T, name string) {
		if got, err := expandRanges(name); len(got) > maxRangeFolders || (err == nil) != (len(got) > 0) {
			t.Errorf("%d names, %v", len(got), err)
		}
	})
}
