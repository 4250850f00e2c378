package cli

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report/blockmap"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// TestExplainListsTheBlocksOfAnObject: integration/server has the cases of stripes, stopped nodes, parts and tenants.
func TestExplainListsTheBlocksOfAnObject(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1))
	run := func(want int, args ...string) string {
		t.Helper()
		code, stdout, stderr := runCommand(t, nil, append(args, "--endpoints", cluster.Endpoints()[0])...)
		if code != want {
			t.Fatalf("ashlar %q: exit %d, want %d: %s", args, code, want, stderr)
		}
		return stdout + stderr
	}
	explain := func(args ...string) (found struct {
		Name   string
		Inline bool
		Blocks []blockmap.Placement
		Nodes  []struct{ Address string }
	},
	) {
		t.Helper()
		if err := json.Unmarshal([]byte(run(app.ExitOK, append([]string{"explain", "-o", "json"}, args...)...)), &found); err != nil {
			t.Fatal(err)
		}
		return found
	}
	run(app.ExitOK, "bucket", "create", "docs", "--versioning", "enabled")

	// More blocks than one lookup returns, of which only seven differ.
	const name, blockSize, blocks = "a \"b\"\u200b\x7f", 8 << 10, protocol.MaxBlocksPerPage + 70
	var content []byte
	for i := range blocks {
		content = append(content, bytes.Repeat([]byte{byte(i % 7)}, blockSize)...)
	}
	large, err := cluster.Client().Put(t.Context(), "docs", name, bytes.NewReader(content), client.WithBlockSize(blockSize))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.Client().Put(t.Context(), "docs", name, strings.NewReader("small")); err != nil {
		t.Fatal(err)
	}
	if found := explain("docs/" + name); !found.Inline || len(found.Blocks) > 0 || found.Name != name {
		t.Errorf("the current version is %+v", found)
	}
	found := explain("docs/"+name, "--version-id", large.VersionID)
	if len(found.Blocks) != blocks {
		t.Fatalf("%d blocks are listed, not %d", len(found.Blocks), blocks)
	}
	for i, b := range found.Blocks {
		hash := protocol.HashOf(content[i*blockSize:][:blockSize])
		if b.Offset != uint64(i*blockSize) || b.Hash != hash.String() || len(b.Copies) < protocol.DefaultQuorum {
			t.Fatalf("block %d is %+v, and should have the hash %s", i, b, hash)
		}
		if !slices.Contains(found.Nodes, struct{ Address string }{b.Copies[0].Address}) || b.Copies[0].Address == "" {
			t.Fatalf("block %d is at %+v, and the nodes are %+v", i, b.Copies, found.Nodes)
		}
	}

	run(app.ExitOK, "rm", "docs/"+name)
	first := found.Blocks[0].Hash
	for _, c := range []struct {
		exit int
		part string
		args []string
	}{
		{app.ExitOK, first, []string{"docs/" + name, "--version-id", large.VersionID}},
		{app.ExitNotFound, "ls --versions", []string{"docs/" + name}},
		{app.ExitUsage, "only a bucket", []string{"docs/"}},
		{app.ExitUsage, "BUCKET/KEY", []string{"docs"}},
		{app.ExitUsage, "--scan", []string{"docs/" + name, "--scan", "5"}},
		{app.ExitUsage, "--version-id", []string{first, "--version-id", large.VersionID}},
	} {
		if text := run(c.exit, append([]string{"explain"}, c.args...)...); !strings.Contains(text, c.part) {
			t.Errorf("explain %q does not print %q: %.500s", c.args, c.part, text)
		}
	}
}
