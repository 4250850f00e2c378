package storetest

import (
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/protocol"
)

// scrubFindsDamage: whatever damages a file, the scrub moves it to quarantine, and a good
// copy that is stored later replaces it.
func scrubFindsDamage(t *testing.T, b *Bed) {
	b.start()
	var buf []byte
	scrub := func(h protocol.Hash, want protocol.Kind) {
		t.Helper()
		_, err := b.Scrub(t.Context(), 0, h, &buf)
		b.wantKind(want, err)
	}
	counter, found := uint64(1), uint64(0)
	for what, damage := range damages {
		plain := Random(counter, 300)
		counter += 10
		h := b.put(plain, counter, counter)
		scrub(h, 0)
		b.editFile(0, b.blockPath(h), damage)
		t.Log(what)
		scrub(h, protocol.Quarantined)
		found++
		b.wantQuarantined(h)
		scrub(h, protocol.NotFound)
		if d := b.Store.Disk(0); d.Quarantined != 1 || d.QuarantinedBytes > 400+uint64(len(d.Key.Seal(nil, "", nil, nil))) || d.FoundBad != found {
			t.Fatalf("%s: %+v", what, d)
		}
		b.putReplacement(h, plain)
	}
	// Two valid files that have swapped their names.
	one, two := Random(1, 50), Random(2, 50)
	h1, h2 := b.put(one, counter, counter), b.put(two, counter, counter)
	first, err := durable.ReadFile(b.Disks[0].FS, b.blockPath(h1), 1<<20)
	b.wantKind(0, err)
	second, err := durable.ReadFile(b.Disks[0].FS, b.blockPath(h2), 1<<20)
	b.wantKind(0, err)
	b.editFile(0, b.blockPath(h1), func([]byte) []byte { return second })
	b.editFile(0, b.blockPath(h2), func([]byte) []byte { return first })
	scrub(h1, protocol.Quarantined)
	scrub(h2, protocol.Quarantined)
	b.putReplacement(h1, one)
	b.putReplacement(h2, two)
}

// putReplacement stores plain again and checks that no copy of it stays in quarantine.
func (b *Bed) putReplacement(h protocol.Hash, plain []byte) {
	b.t.Helper()
	v := b.HighestSeen()
	b.put(plain, v.Counter, v.Counter)
	b.wantPlain(h, plain, v.Counter)
	entries, err := b.Disks[0].FS.ReadDir("quarantine")
	for _, e := range entries {
		if e.Name[:64] == b.fileName(h) {
			b.t.Fatalf("%s stays set aside beside a good copy", h)
		}
	}
	b.wantKind(0, err)
}

// scrubWalksEveryFolder: the folders together list exactly the hashes that were stored.
func scrubWalksEveryFolder(t *testing.T, b *Bed) {
	b.start()
	want := map[protocol.Hash]bool{}
	for i := range uint64(40) {
		want[b.put(Random(i, 20), 5, 5)] = true
	}
	last := -1
	for top := range 256 {
		folders, err := b.ListFolders(0, byte(top))
		b.wantKind(0, err)
		for _, folder := range folders {
			if folder <= last || folder>>8 != top {
				t.Fatalf("folder %x after %x, in %x", folder, last, top)
			}
			last = folder
			hashes, err := b.ListFolderHashes(0, folder)
			b.wantKind(0, err)
			for _, h := range hashes {
				if !want[h] {
					t.Fatalf("%s is there twice, or was never stored", h)
				}
				delete(want, h)
			}
		}
	}
	if len(want) > 0 {
		t.Fatalf("the walk leaves out %v", want)
	}
}
