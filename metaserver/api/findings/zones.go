package findings

import (
	"fmt"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
)

// judgeRefusedZones finds nodes that have started with a zone which the cluster has refused.
func (j *judge) judgeRefusedZones() {
	for _, info := range j.Nodes {
		if n := info.GetNode(); n != nil && n.RefusedZone != nil {
			change := fmt.Sprintf("%d=%s", n.Node, n.GetRefusedZone())
			next := steps{
				advice.RestartServer("start it with its former zone", "--zone", n.Zone).On(j.hostOf(n)),
				advice.Show("or see what would be lost, and apply that with --accept-zone-loss", "layout", "plan", "--zone", change).Else(),
			}
			j.add(advice.ZoneRefused, nodeSubject(n), next,
				"node %d has started with the zone %s and stays in %s, because objects would no longer survive the loss of a zone; if it has really moved, they do not survive it now",
				n.Node, protocol.Quote(n.GetRefusedZone()), protocol.Quote(n.Zone))
		}
	}
}
