package protocol

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func testManifest() Manifest {
	return Manifest{
		Cluster: ID{1, 2}, Version: Version{2, 77}, Time: time.Unix(1_700_000_000, 0).UTC(),
		Blocks: []ManifestBlock{{HashOf([]byte("a")), 1}, {HashOf([]byte("bc")), 2}, {HashOf([]byte("a")), 1}},
	}
}

// TestManifestGolden compares the encoded manifest with fixed bytes, because blockservers
// store it.
func TestManifestGolden(t *testing.T) {
	const want = `ashlar-metadata 1
cluster 01020000000000000000000000000000
version 2.77
time 2023-11-14T22:13:20Z
size 4
block 17762fddd969a453925d65717ac3eea21320b66b54342fde15128d6caf21215f 1
block c0c2373a42840ac99572d6d72850acb51e0f6c6d08364c4a862b424e53cceab3 2
block 17762fddd969a453925d65717ac3eea21320b66b54342fde15128d6caf21215f 1
end eff6f01931c4b82e7853acf6d3c65eea01c03f7ace3d59db156091e1d822d50e
`
	m := testManifest()
	got := string(m.Text())
	if got != want {
		t.Errorf("the text is\n%s", got)
	}
	back, err := ParseManifest([]byte(got))
	if err != nil || back.Version != m.Version || !back.Time.Equal(m.Time) || len(back.Blocks) != 3 || back.Blocks[1] != m.Blocks[1] {
		t.Errorf("read back: %+v, %v", back, err)
	}
}

// TestManifestRefuses: a manifest with a changed byte, one that is cut off, and one of a
// later format are refused.
func TestManifestRefuses(t *testing.T) {
	text := testManifest().Text()
	for i := range text {
		bad := bytes.Clone(text)
		bad[i] ^= 1
		if _, err := ParseManifest(bad); err == nil {
			t.Fatalf("byte %d changed, and nobody saw it", i)
		}
		if _, err := ParseManifest(text[:i]); err == nil {
			t.Fatalf("cut at byte %d: %v", i, err)
		}
	}
	if _, err := ParseManifest([]byte("ashlar-metadata 3\n")); KindOf(err) != Unsupported {
		t.Errorf("a later format: %v", err)
	}
}

func indexedManifest() Manifest {
	m := testManifest()
	m.Blocks, m.Index, m.IndexedSize = nil, m.Blocks[:2], 1<<40
	return m
}

func TestManifestWithIndex(t *testing.T) {
	const lines = `ashlar-metadata 2
cluster 01020000000000000000000000000000
version 2.77
time 2023-11-14T22:13:20Z
size 1099511627776
index 17762fddd969a453925d65717ac3eea21320b66b54342fde15128d6caf21215f 1
index c0c2373a42840ac99572d6d72850acb51e0f6c6d08364c4a862b424e53cceab3 2
`
	ended := func(lines string) []byte { return []byte(lines + "end " + HashOf([]byte(lines)).String() + "\n") }
	m := indexedManifest()
	if got := m.Text(); !bytes.Equal(got, ended(lines)) {
		t.Errorf("the text is\n%s", got)
	}
	if back, err := ParseManifest(ended(lines)); err != nil || !reflect.DeepEqual(back.Index, m.Index) || back.Size() != 1<<40 || len(back.Blocks) > 0 {
		t.Errorf("read back: %+v, %v", back, err)
	}
	for what, bad := range map[string]string{
		"both kinds of lines":    strings.Replace(lines, "index", "block", 1),
		"an index in format 1":   strings.Replace(lines, "metadata 2", "metadata 1", 1),
		"format 2 with no index": strings.ReplaceAll(lines, "index", "block"),
	} {
		if _, err := ParseManifest(ended(bad)); KindOf(err) != Corrupt {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestIndexLine(t *testing.T) {
	b := ManifestBlock{HashOf([]byte("a")), 7}
	line := strings.TrimSuffix(string(b.AppendLine(nil)), "\n")
	if back, err := ParseIndexLine(line); err != nil || back != b {
		t.Errorf("%q is read as %v, %v", line, back, err)
	}
	for _, bad := range []string{"", line[len("block "):], line[:len(line)-1], line + "x", "index" + line[len("block"):]} {
		if _, err := ParseIndexLine(bad); KindOf(err) != Corrupt {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestLongestManifestFits(t *testing.T) {
	m := testManifest()
	m.Blocks = slices.Repeat([]ManifestBlock{{Size: MaxBlockSize}}, MaxManifestBlocks)
	if n := len(m.Text()); n > MaxManifest {
		t.Errorf("%d blocks take %d bytes", MaxManifestBlocks, n)
	}
}

func TestLatestBackup(t *testing.T) {
	text := FormatLatestBackup(2, Version{1, 4711})
	if slot, v, err := ParseLatestBackup([]byte(text)); text != "2 1.4711" || slot != 2 || v != (Version{1, 4711}) || err != nil {
		t.Errorf("%q is read as %d, %s, %v", text, slot, v, err)
	}
	for _, bad := range []string{"", "2", "2 ", "3 1.1", "-1 1.1", "02 1.1", "2 1.1 "} {
		if _, _, err := ParseLatestBackup([]byte(bad)); KindOf(err) != Corrupt {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func FuzzManifest(f *testing.F) {
	f.Add(testManifest().Text())
	f.Add(indexedManifest().Text())
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := ParseManifest(b); err == nil && !bytes.Equal(m.Text(), b) {
			t.Errorf("%q is read as %q", b, m.Text())
		}
	})
}
