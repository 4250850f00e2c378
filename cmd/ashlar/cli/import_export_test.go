package cli_test

import (
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestImportOfAnExport restores from a bucket of an S3 store, whose URL differs from the store's only by its path.
func TestImportOfAnExport(plain *testing.T) {
	tier.Need(plain, tier.Full)
	from, to := newImportTest(plain), newImportTest(plain)
	vault := to.gateway.URL + "/vault/x"
	to.expect(0, "", "bucket", "create", "vault")
	from.expect(0, "", "put", from.keyFile, "docs/a")
	from.expect(0, "", "user", "create", "ann")
	to.expect(app.ExitNotFound, "ashlar import URL BUCKET", "import", vault, "--source-key", to.keyFile)
	from.expect(0, "", "export", vault, "--target-key", to.keyFile, "--keys", "--allow-unencrypted")
	from.expect(0, "complete", "export", "runs", vault, "--target-key", to.keyFile)
	from.expect(0, "0 missing or damaged", "export", "verify", vault, "--target-key", to.keyFile)

	to.expect(app.ExitUsage, "requires an export", "import", to.gateway.URL, "--source-key", to.keyFile, "--keys")
	to.expect(app.ExitUsage, "ashlar export verify", "import", vault, "--source-key", to.keyFile, "--delete")
	to.expect(app.ExitNotFound, "has no bucket", "import", vault, "photos", "--source-key", to.keyFile)
	to.expect(0, "docs: copied 1 version", "import", vault, "--source-key", to.keyFile)
	to.expect(0, "user ann: added", "import", vault, "--source-key", to.keyFile, "--keys", "--at", "1")
	to.expect(0, "", "heal", "docs", "--from-export", vault, "--source-key", to.keyFile)

	to.expect(0, "", "rm", "vault/x/docs/a")
	from.expect(app.ExitData, "problem: docs/a", "export", "verify", vault, "--target-key", to.keyFile)
	to.expect(app.ExitPartial, "--ignore-failed", "import", vault, "docs", "--into", "copy", "--source-key", to.keyFile)
	to.expect(-1, "has left something out: copy", "doctor")
}
