package cli

import (
	"bytes"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestCodeAndBack follows the manual on three nodes: copies, a code, and copies again.
func TestCodeAndBack(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1))
	run := func(line string) (int, string) {
		code, stdout, stderr := runCommand(t, nil, append(strings.Fields(line), "--endpoints", cluster.Endpoints()[0])...)
		return code, stdout + stderr
	}
	expect := func(want int, line string, patterns ...string) {
		t.Helper()
		code, out := run(line)
		for _, pattern := range patterns {
			if code != want || !regexp.MustCompile(pattern).MatchString(out) {
				t.Fatalf("ashlar %s: exit %d, want %d and %s:\n%s", line, code, want, pattern, out)
			}
		}
	}
	await := func(line, pattern string) {
		t.Helper()
		var out string
		if !wait.For(func() bool { _, out = run(line); return regexp.MustCompile(pattern).MatchString(out) }) {
			t.Fatalf("ashlar %s never shows %s:\n%s", line, pattern, out)
		}
	}
	content := make([]byte, 2*protocol.DefaultBlockSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	if _, err := cluster.Client().Put(t.Context(), "photos", "one", bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	explain := "explain " + protocol.HashOf(content[:protocol.DefaultBlockSize]).String()

	expect(app.ExitUsage, "bucket set photos --code 6", "--code must be 2 to 16 data blocks")
	expect(app.ExitUsage, "bucket set photos --code 2+1 --copies 2", "must not have both")
	expect(app.ExitUsage, "gc set --code-after soon", "--code-after must be a time")
	expect(app.ExitPrecondition, "bucket set photos --code 2+1", "the loss of 2 nodes now, and of 1 node afterwards")
	expect(app.ExitOK, "bucket set photos --code 2+1 --accept-less-redundancy", `code +2\+1: 1.5 times the size, survives the loss of 1 node or 1 of 3 zones`, "needs all 3 blockservers", "coded after 1d", "converted in the background")
	expect(app.ExitOK, "audit --kind bucket-settings", `code from off to 2\+1`)
	await("audit --kind bucket-settings", "1 object converted")
	expect(app.ExitOK, "stat photos/one", `code +2\+1`)
	await("status", "coded +nothing, 2.0 MiB waiting")
	await(explain, "work +code, due in 2[34]h")
	expect(app.ExitOK, "resync list --class code", `code +2\+1/40 +\w{64}`)

	expect(app.ExitOK, "gc set --code-after 0 --grace 0s", "code after +1ms")
	await("status", `coded +2.0 MiB in 3.0 MiB \(1.50 times\), 0 B waiting, 0 B spent\nstripes +1 complete; each survives the loss of 1 node now`)
	await(explain, `(?s)strength +2.*stripe +\w{16}, 2\+1, sealed, whole.* data, on node \d \(this block\).* parity, on node \d`)

	expect(app.ExitOK, "bucket set photos --copies default", "copies +default", `from the erasure code 2\+1 to 3 copies`, "converted in the background")
	await("status", "coded +nothing, 0 B waiting, 0 B spent\nstripes +none")
}
