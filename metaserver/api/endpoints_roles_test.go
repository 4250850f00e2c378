package api

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/protocol/rpc"
)

// TestEveryPathHasRoles: Roles has exactly the paths of the client port.
func TestEveryPathHasRoles(t *testing.T) {
	s := rpc.NewServer(rpc.ServerConfig{Roles: Roles})
	New(Config{Log: &notebook{}, Group: func() Group { return Group{} }, Metrics: NewMetrics(prometheus.NewRegistry())}).Mount(s)
	if err := s.CheckRoles(); err != nil {
		t.Error(err)
	}
}
