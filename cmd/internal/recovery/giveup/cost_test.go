package giveup

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// backupOn is a leader whose only data is a backup on this node.
type backupOn uint32

func (node backupOn) Ask(_ context.Context, _ string, q, response rpc.Message) error {
	ans := response.(*pb.DamagedAnswer)
	if slices.Contains(q.(*pb.DamagedRequest).GetWithout(), uint32(node)) {
		ans.Objects = []*pb.Holder{{Bucket: protocol.BackupBucket, References: 1}}
	}
	return nil
}

func TestTheLastCopiesOfBackupsNeedConsent(t *testing.T) {
	status, loss := &pb.ClusterStatus{Nodes: []*pb.BlockNode{{Node: 1}}}, Loss{What: "node 1", Nodes: []uint32{1}}
	_, err := check(t.Context(), backupOn(1), status, loss, false)
	if protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), "damages the backups") {
		t.Errorf("without consent: %v", err)
	}
	if result, err := check(t.Context(), backupOn(1), status, loss, true); err != nil || result.DamagedObjects != 0 {
		t.Errorf("with consent: %+v, %v", result, err)
	}
}
