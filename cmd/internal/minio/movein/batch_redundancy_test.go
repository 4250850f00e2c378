package movein

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestFreeingNamesLostBlocks(t *testing.T) {
	r := run{Mover: &Mover{}, verifier: &verifier{}}
	for lost, want := range map[uint64]string{0: "the cluster is checking its copies", 2: "the cluster has lost 2 blocks"} {
		if got := r.describeLack(&pb.ClusterStatus{LostBlocks: &lost}); got != want {
			t.Errorf("with %d lost blocks, it says %q", lost, got)
		}
	}
}
