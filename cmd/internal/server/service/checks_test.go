package service

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// serveAdminPort responds like a metaserver of this cluster.
func serveAdminPort(t *testing.T, cluster protocol.ID) *httptest.Server {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(protocol.HeaderCluster, cluster.String())
	}))
	t.Cleanup(s.Close)
	return s
}

func TestServiceFailsIfItsJoinLeadsToAnotherCluster(t *testing.T) {
	cluster := protocol.ID{1}
	own, other := serveAdminPort(t, cluster).Listener.Addr().String(), serveAdminPort(t, protocol.ID{2}).Listener.Addr().String()
	for _, c := range []struct {
		line []string
		want protocol.Kind
	}{
		{[]string{"blockserver", "join=" + other}, protocol.WrongCluster},
		{[]string{"server", "join=" + other}, protocol.WrongCluster},
		{[]string{"blockserver", "join=" + other, "join=" + own}, 0},
		{[]string{"blockserver", "zone=a"}, 0},
	} {
		s := &roleService{serviceLine: makeLine(t, c.line[0], c.line[1:]...), stored: "ASHLAR_BLOCKSERVER_JOIN=" + other}
		s.facts.Status = &pb.ClusterStatus{Cluster: cluster[:]}
		if err := s.checkJoin(t.Context()); protocol.KindOf(err) != c.want {
			t.Errorf("%s: %v", c.line, err)
		}
	}
}
