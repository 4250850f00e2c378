package findings

import (
	"testing"

	"github.com/ashlar/ashlar/internal/health/setuprecord"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestASetupIsReportedOnceForThePresentMachines(t *testing.T) {
	shared := []setuprecord.Difference{{Subject: "key app secret", What: "another secret", Reason: "import it"}}
	j := &judge{
		Facts: Facts{Setups: map[string][]setuprecord.Difference{"a": shared, "b": shared, "removed": {{Subject: "bucket docs trash"}}}},
		nodes: []*pb.NodeInfo{{Node: &pb.BlockNode{Zone: "a"}}, {Node: &pb.BlockNode{Zone: "b"}}},
	}
	j.judgeSetups()
	if len(j.out) != 1 || j.out[0].GetWhat() != "the setup of "+nameSome([]string{"a", "b"}, maxNamed)+" is not in force: another secret" {
		t.Errorf("got %v", j.out)
	}
}
