package report

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOnlyTheLeaderSaysThatAMirrorIsInSync(t *testing.T) {
	for by, want := range map[string]string{"first": "in-sync", "second": "unknown"} {
		m := StatusOf(&pb.ClusterStatus{
			AnsweredBy: by, Members: []*pb.MetaMember{{Id: "first", Leader: true, Voter: true}, {Id: "second"}},
			Mirror: &pb.MirrorStatus{State: pb.MirrorState_MIRROR_STATE_IN_SYNC, Machine: "host2"},
		}).Mirror
		if m.State != want || strings.Contains(m.Text, "has every acknowledged write") != (by == "first") {
			t.Errorf("the %s machine says %+v", by, m)
		}
	}
}
