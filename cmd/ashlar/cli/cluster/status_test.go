//go:build scenarios

package cluster

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestStatusPrintsTheRepairEstimate(t *testing.T) {
	for seconds, want := range map[uint64]string{0: "", 5 * 3600: "5 hours"} {
		line := atRiskText(report.StatusOf(&pb.ClusterStatus{AtRiskBlocks: 7, RepairEtaSeconds: seconds}))
		if _, got, _ := strings.Cut(line, "; protected again in about "); got != want {
			t.Errorf("with %d seconds left, the status says %q", seconds, line)
		}
	}
}
