package carry

import (
	"bytes"
	"context"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/outage"
)

// MoveCursor is Client.MoveCursor for importers. After an unknown outcome it reads the cursor, because a repeated move
// would fail as if a second import were running.
func MoveCursor(ctx context.Context, c *client.Client, bucket string, move client.CursorMove) (moved client.Version, err error) {
	err = outage.ForCluster(c).DoWrite(ctx, func() (err error) {
		moved, err = c.MoveCursor(ctx, bucket, move)
		return err
	}, func() (bool, error) {
		cursors, err := c.Cursors(ctx, bucket)
		at := slices.IndexFunc(cursors, func(found client.Cursor) bool { return found.Name == move.Name })
		if err != nil || at < 0 {
			return move.Remove, err
		}
		moved = cursors[at].Version
		return !move.Remove && moved != move.From && bytes.Equal(cursors[at].Value, move.Value), nil
	})
	return moved, err
}
