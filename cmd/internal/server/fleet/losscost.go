package fleet

import (
	"context"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/protocol"
)

// Commands that accept data loss first print the affected objects. They continue if those cannot be counted.

// noteUnreachable says which objects may need a missing disk. The metadata does not know which disk of a node has a file.
func noteUnreachable(ctx context.Context, a *app.App, c *client.Client) {
	count, ok := countUnreadable(ctx, a, c, nil)
	if ok && count.Unreachable.Total() > 0 {
		a.Screen.Notef("Forgetting the disk damages %s, unless other nodes or disks that do not respond have their blocks:\n\n%s\n",
			count.Unreachable.Text(), &count.Unreachable)
	}
	if ok && count.UnreachableBackups > 0 {
		a.Screen.Notef("Forgetting the disk damages the backups of the metadata, unless other nodes or disks that do not respond have their blocks. %s",
			damage.NewBackup)
	}
}

// NoteAtStake prints which objects may stay damaged if parity is garbage collected before `ashlar salvage` has
// reconstructed their lost blocks.
func NoteAtStake(ctx context.Context, a *app.App, c *client.Client) {
	if count, ok := countUnreadable(ctx, a, c, nil); ok && count.Damaged.Total() > 0 {
		a.Screen.Notef("Without a salvage, this stays damaged: %s.\n\n%s\n", count.Damaged.Text(), &count.Damaged)
	}
}

func countUnreadable(ctx context.Context, a *app.App, c *client.Client, without []uint32) (count damage.Count, ok bool) {
	err := AwaitLeader(ctx, c)
	if err == nil {
		count, err = damage.CountAll(damage.Objects(ctx, c, damage.Query{Unreachable: true, Without: without}))
	}
	if err != nil {
		a.Screen.Notef("The objects that this would damage cannot be counted: %s", protocol.AsError(err).Detail)
	}
	return count, err == nil
}

// AwaitLeader fails unless a leader responds within diagnosis.LeaderWait.
func AwaitLeader(ctx context.Context, c *client.Client) error {
	waiting, cancel := context.WithTimeout(ctx, diagnosis.LeaderWait)
	defer cancel()
	_, err := c.Status(waiting)
	if err != nil && waiting.Err() != nil && ctx.Err() == nil {
		return app.NoLeaderWithin(diagnosis.LeaderWait)
	}
	return err
}
