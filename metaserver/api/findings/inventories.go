package findings

import (
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
)

// inventoryWithin is the time in which a node should complete an inventory, which compares its block files with the
// metadata. A full and busy hard disk needs most of a week.
const inventoryWithin = 14 * 24 * time.Hour

// judgeInventories warns of nodes whose block files are overdue for comparison with the metadata, because nothing else
// detects a missing file before it is needed.
func (j *judge) judgeInventories() {
	for _, n := range j.nodes {
		b := n.GetNode()
		switch age := j.Now.Sub(time.UnixMilli(b.GetInventoryUnixMs())); {
		case !b.GetReachable() || b.GetInventoryUnixMs() == 0:
		case b.GetInventoryProblem() != "":
			next := steps{advice.Show("check its disks and their file systems", "disk", "list")}
			j.add(advice.InventoryStuck, nodeSubject(b), next,
				"%s cannot list its files, so missing ones go unnoticed: %s", nodeName(b), b.GetInventoryProblem())
		case age > inventoryWithin:
			next := steps{advice.Read("see whether it restarts often or has a slow disk"), advice.Run("compare all files now", "verify")}
			j.add(advice.InventoryLate, nodeSubject(b), next,
				"%s has not listed all its files for %s, so missing ones go unnoticed", nodeName(b), text.Age(age))
		}
	}
}
