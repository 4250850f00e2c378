package store_test

import (
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestSharedFileSystem: the space of a file system counts once, however many folders are on it.
func TestSharedFileSystem(t *testing.T) {
	tier.Need(t, tier.CI)
	dir := t.TempDir()
	fs, err := durable.OpenReal(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = fs.Close() }()
	space, err := fs.Space()
	if err != nil {
		t.Fatal(err)
	}
	if space.FileSystem == 0 {
		t.Skip("this file system does not say which one it is")
	}
	const limit = 1 << 20
	for name, c := range map[string]struct {
		limits []uint64
		shared int
		total  uint64
	}{
		"one folder":               {[]uint64{0}, 0, space.Total},
		"three folders":            {[]uint64{0, 0, 0}, 3, space.Total},
		"one of them with a limit": {[]uint64{0, 0, limit}, 2, space.Total},
		"each with a limit":        {[]uint64{limit, limit}, 0, 2 * limit},
	} {
		cfg := store.Config{}
		for i, n := range c.limits {
			cfg.Dirs = append(cfg.Dirs, store.Dir{Path: filepath.Join(dir, name, string(rune('a'+i))), Capacity: n})
		}
		s, err := store.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		shared, total, free := 0, uint64(0), uint64(0)
		for _, d := range s.Disks() {
			if d.Shared {
				shared++
			}
			total, free = total+d.Capacity, free+d.Free
		}
		if shared != c.shared || total > c.total || total+3 < c.total || free > total {
			t.Errorf("%s: %d are shared, and they have %d bytes, %d of them free; want %d and %d bytes", name, shared, total, free, c.shared, c.total)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}
