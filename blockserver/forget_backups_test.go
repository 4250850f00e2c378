package blockserver_test

import (
	"testing"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestLostBlocksOfBackupsKeepADisk(t *testing.T) {
	status := &pb.ClusterStatus{Counters: &pb.Counters{ReferencedByCopies: []uint64{1}}}
	if err := blockserver.CheckUnreadable(status, protocol.ID{1}); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Error(err)
	}
}
