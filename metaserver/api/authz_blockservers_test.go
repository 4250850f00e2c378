package api

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/trust"
)

func TestEachRoleHasOnlyTheRoutesThatItNeeds(t *testing.T) {
	neededByBlockservers := map[string]string{
		protocol.PathNodeRegister:      "it registers",
		protocol.PathNodeConfirm:       "it checks that it still belongs to the cluster",
		protocol.PathNodeCaughtUp:      "it reports whether it is ready",
		protocol.PathNodeKeys:          "it verifies passes",
		protocol.PathNodeStop:          "it asks before a restart",
		protocol.PathRecipe:            "it decodes stripes",
		protocol.PathPrepare:           "it finds the leader and the other nodes",
		protocol.PathReport:            "it reports its own bad copies",
		protocol.PathClusterStatus:     "it learns the metaservers' addresses, and diagnoses itself",
		protocol.PathLayout:            "the client of its diagnosis learns the nodes",
		protocol.PathCertificateUpdate: "the client of its diagnosis follows a new CA",
		protocol.PathFailure:           "it reports a request that has failed",
	}
	const ofServers = access.Servers | access.Sessions | access.Cluster
	for _, e := range endpoints {
		roles := Roles[e.path]
		why, isNeeded := neededByBlockservers[e.path]
		delete(neededByBlockservers, e.path)
		touched := e.effects.Reveals | e.effects.MayReveal | e.effects.Changes | e.effects.MayChange
		reachesObjects := e.namesObjects || touched&^ofServers != 0
		switch isAllowed := roles&trust.Block != 0; {
		case isNeeded && !isAllowed:
			t.Errorf("a blockserver may not use %s, although %s", e.path, why)
		case isAllowed && !isNeeded:
			t.Errorf("a blockserver may use %s; take that away, or say here why it needs it", e.path)
		case isAllowed && reachesObjects:
			t.Errorf("a blockserver may use %s, which reaches buckets, objects or identities", e.path)
		}
		if roles&(trust.Metrics|trust.Open) != 0 {
			t.Errorf("%s is open to monitoring systems, or to callers without a certificate", e.path)
		}
	}
	for path := range neededByBlockservers {
		t.Errorf("%s is no route", path)
	}
}
