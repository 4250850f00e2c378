package diagnosis

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// The first machine of a cluster stays in the --join of the others, also after it has lost its disks or left.
func TestAnAddressThatAnotherClusterHasTakenPreventsNoStart(t *testing.T) {
	other := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderCluster, protocol.ID{2}.String())
	}))
	defer other.Close()
	address := other.Listener.Addr().String()
	for name, c := range map[string]struct {
		Joining
		want protocol.Kind
	}{
		"it could not join without a token": {},
		"it needs no token":                 {Joining{NeedsNoToken: true}, protocol.WrongCluster},
		"a member had that address":         {Joining: Joining{NeedsNoToken: true, Peers: []string{address}}},
	} {
		c.Cluster, c.Join = protocol.ID{1}, [][]string{{address}}
		var log strings.Builder
		if err := c.Check(t.Context(), slog.New(slog.NewTextHandler(&log, nil))); protocol.KindOf(err) != c.want {
			t.Errorf("%s: %v", name, err)
		}
		if c.want == 0 && !strings.Contains(log.String(), address) {
			t.Errorf("%s: the log has no warning: %s", name, &log)
		}
	}
}
