package overview

import (
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/report"
	"github.com/ashlar/ashlar/protocol"
)

func TestSharedFreeSpaceCountsOnce(t *testing.T) {
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(3))
	node := func(id protocol.NodeID, free uint64) report.Blockserver {
		return report.Blockserver{Node: uint32(id), Reachable: true, UsedBytes: 1, FreeBytes: free}
	}
	s := report.Status{
		AnsweredBy: "m", Metaservers: []report.Metaserver{{ID: "m", Role: "leader"}},
		Blockservers: []report.Blockserver{
			node(cluster.NodeOf(0), 100), node(cluster.NodeOf(1), 100), node(cluster.NodeOf(2), 0),
			node(8, 2000), node(9, 2000), // on other machines
		},
	}
	if got := measureSpace(&s, FindFileSystems(cluster.Cluster)()); got.Free != 4100 || got.Used != 5 {
		t.Errorf("%d bytes are free and %d used, not 4100 and 5", got.Free, got.Used)
	}
}
