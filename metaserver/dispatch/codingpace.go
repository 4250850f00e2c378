package dispatch

import (
	"time"

	"github.com/ashlar/ashlar/metaserver/schedule"
)

// codingShare limits the plans that look at new and spent stripes to one part in codingShare of the time. Each
// commit may start a round, and each such plan reads the blocks that wait for partners or for a backup again.
const codingShare = 10

// codingPace decides which plans those are. Only the loop of rounds uses it.
type codingPace struct {
	next time.Time
	// backup is the need of the last such plan. It stands until the next.
	backup schedule.BackupNeed
}

// restLeft returns for how long plans still leave coding out.
func (c *codingPace) restLeft(now time.Time) time.Duration { return max(c.next.Sub(now), 0) }

// notePlan records a plan that was made between begun and now, and returns how soon a backup is needed.
func (c *codingPace) notePlan(plan schedule.Plan, begun, now time.Time) schedule.BackupNeed {
	if plan.Coding {
		c.next, c.backup = begun.Add(codingShare*now.Sub(begun)), plan.Backup
	}
	return max(plan.Backup, c.backup)
}
