package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// TestCommandsTakeShortHashes: the script work.txtar has the case of a deleted block.
func TestCommandsTakeShortHashes(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1))
	// The hashes of these two texts share their first 12 digits. Each becomes the last block of an object.
	const text, twinText, blockSize = "5240c4583b04", "8011daf15356", 8 << 10
	hash, twin := protocol.HashOf([]byte(text)).String(), protocol.HashOf([]byte(twinText)).String()
	short := hash[:len(protocol.Hash{}.Short())]
	put := func(name, tail string) {
		t.Helper()
		content := append(make([]byte, blockSize), tail...)
		if _, err := cluster.Client().Put(t.Context(), "docs", name, bytes.NewReader(content), client.WithBlockSize(blockSize)); err != nil {
			t.Fatal(err)
		}
	}
	results := map[string]string{
		"block get": text, "block stat": hash, "explain": hash, "audit --hash": "no row of the audit log matches", "resync retry": "retries",
	}
	expect := func(want int, command, digits string, parts ...string) {
		t.Helper()
		code, stdout, stderr := runCommand(t, nil, append(strings.Fields(command), digits, "--endpoints", cluster.Endpoints()[0])...)
		for _, part := range parts {
			if code != want || !strings.Contains(stdout+stderr, part) {
				t.Errorf("ashlar %s %s: exit %d, printed %q, %q; want %d and %q", command, digits, code, stdout, stderr, want, part)
			}
		}
	}

	put("one", text)
	for command, result := range results {
		expect(app.ExitOK, command, short, result)
		expect(app.ExitNotFound, command, "0123456789ab", "begins with 0123456789ab")
		expect(app.ExitUsage, command, short[:len(short)-1], "first 12 to 64 digits")
	}
	put("two", twinText)
	for command, result := range results {
		expect(app.ExitUsage, command, short, "is ambiguous", hash, twin)
		expect(app.ExitOK, command, hash[:len(short)+1], result)
	}
}
