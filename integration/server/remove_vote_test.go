//go:build scenarios

package server

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

func TestARemovedDiskCanBeTakenAwayAtOnce(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	// One of the two disks has the leader, which must ask the other.
	for _, removed := range []struct{ folder, node string }{{"a", "1"}, {"b", "2"}} {
		m := NewMachine(t, ashlar, nil)
		m.Start("a", "--backup-every", "0")
		m.Stop()
		m.Start("a", "b", "--backup-every", "0")
		awaitStatus(m, "both disks vote", func(s status) bool { return s.hasCopies(2) && s.voters() == 2 })
		m.Run("node", "drain", removed.node, "--wait")
		m.AwaitSuccess("node", "remove", removed.node)
		var s status
		must(t, json.Unmarshal([]byte(m.Run("status", "-o", "json")), &s))
		if len(s.Metaservers) != 1 {
			t.Fatalf("the command has returned with the metaservers %+v", s.Metaservers)
		}
		m.Kill()
		must(t, os.RemoveAll(filepath.Join(m.Dir, removed.folder)))
		m.Start(map[string]string{"a": "b", "b": "a"}[removed.folder], "--backup-every", "0")
		m.AwaitSuccess("bucket", "create", "afterwards")
		m.Stop()
	}
}
