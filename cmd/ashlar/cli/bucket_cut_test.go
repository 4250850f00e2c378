package cli_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// fixedNoise depends only on the size. Bytes decide the cuts, and so the count of blocks and the advice of an estimate.
func fixedNoise(size int) []byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size >> 20)}).Read(content)
	return content
}

// TestCommandsCutByContent: the setting comes from a setup file, and each command that writes finds the same blocks.
func TestCommandsCutByContent(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	s, dir, content := newCarrySite(t), t.TempDir(), fixedNoise(8<<20)
	write := func(name string, content []byte) string {
		s.must(nil, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		return filepath.Join(dir, name)
	}
	setup := func(cut string) string {
		file := filepath.Join(t.TempDir(), "setup.yaml")
		s.must(nil, os.WriteFile(file, []byte("buckets:\n  dumps:\n    cut: "+cut+"\n"), 0o600))
		return file
	}
	countBlocks := func(site carrySite) uint64 {
		status, err := site.c.Status(t.Context())
		site.must(nil, err)
		return status.GetCounters().GetLiveBlocks()
	}
	cutsByContent := func(site carrySite) bool {
		b, err := site.c.Bucket(t.Context(), "dumps")
		site.must(nil, err)
		return b.CutByContent
	}
	s.expect(-1, "by-content or fixed", "apply", setup("sometimes"))
	s.expect(0, "by-content", "apply", setup("by-content"))
	monday := write("monday", content)
	s.expect(0, "", "put", monday, "dumps/monday")
	blocks := countBlocks(s)
	if blocks <= 8 {
		t.Fatalf("8 MiB have %d blocks", blocks)
	}
	for _, args := range [][]string{
		{"cp", monday, "ashlar://dumps/cp"}, {"cp", "-r", dir, "ashlar://dumps/folder"}, {"sync", dir, "ashlar://dumps/sync"},
	} {
		if s.expect(0, "", args...); countBlocks(s) != blocks {
			t.Fatalf("%v has stored %d other blocks", args, countBlocks(s)-blocks)
		}
	}
	content = slices.Insert(content, 0, []byte("shifted")...)
	write("tuesday", content)
	s.expect(0, "", "sync", dir, "ashlar://dumps/sync")
	if added := countBlocks(s) - blocks; added == 0 || added > blocks/2 {
		t.Errorf("shifted content adds %d blocks to %d", added, blocks)
	}

	for name, commands := range map[string][][]string{
		"replicate": {{"replicate", "--from", s.flags[1]}, {"replicate", "promote", "dumps"}},
		"import":    {{"apply", setup("by-content")}, {"import", s.gateway.URL, "--source-key", s.keyFile, "dumps"}},
	} {
		to := newCarrySite(t)
		for _, args := range commands {
			to.expect(0, "", args...)
		}
		to.expect(0, "", "put", monday, "dumps/later")
		if got := countBlocks(to); got != countBlocks(s) || !cutsByContent(to) {
			t.Errorf("after %s there are %d blocks, not %d; by content: %v", name, got, countBlocks(s), cutsByContent(to))
		}
		if !bytes.Equal(to.send("GET", "/dumps/sync/tuesday", "").Body, content) {
			t.Errorf("%s has brought other bytes", name)
		}
	}

	s.expect(0, "fixed", "apply", setup("fixed"))
	s.expect(0, "", "cp", monday, "ashlar://dumps/fixed")
	if o, err := s.c.Stat(t.Context(), "dumps", "fixed"); err != nil || o.Blocks != 8 {
		t.Errorf("after the way back, 8 MiB have %d blocks: %v", o.Blocks, err)
	}
}
