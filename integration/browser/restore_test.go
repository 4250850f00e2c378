//go:build scenarios

package browser

import (
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestLargeRestore previews and restores a bucket of 100,000 objects, and meets a quota and a lock.
func TestLargeRestore(t *testing.T) {
	tier.Need(t, tier.Full)
	runScript(t, "restore.mjs", "FULL=true", "PICTURES="+*pictures)
}
