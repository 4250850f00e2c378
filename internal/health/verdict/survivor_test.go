package verdict_test

import (
	"math/bits"
	"testing"

	"github.com/ashlar/ashlar/internal/health/verdict"
)

// The sets of voters are bit masks.
func TestEntriesAreKeptIfEveryQuorumHasAVoterThatIsLeft(t *testing.T) {
	for voters := 1; voters <= 7; voters++ {
		all := uint(1)<<voters - 1
		for left := range all + 1 {
			want := true
			for quorum := range all + 1 {
				if 2*bits.OnesCount(quorum) > voters && quorum&left == 0 {
					want = false
				}
			}
			if got := verdict.KeepsAllEntries(voters, bits.OnesCount(all&^left), bits.OnesCount(left)); got != want {
				t.Errorf("with %b of %d voters left: %t", left, voters, got)
			}
		}
	}
	if verdict.KeepsAllEntries(3, 1, 0) {
		t.Error("entries are kept without any voter")
	}
}
