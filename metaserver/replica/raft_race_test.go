package replica

import (
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// skipRaftsRace skips a test in which a member's address changes. hashicorp/raft 1.7.3
// reads the member's id in updateLastAppended without the lock that it holds when it
// replaces id and address. That does no harm, because the id is replaced by the same text,
// but the race detector reports it.
func skipRaftsRace(t *testing.T) {
	t.Helper()
	if tier.Raced {
		t.Skip("hashicorp/raft itself races where a member's address changes")
	}
}
