package cmdutil

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/api/findings"
)

// NoteChangedCode prints the consequences of setting or removing an erasure code. It ignores errors, because the
// settings are stored already.
func NoteChangedCode(ctx context.Context, a *app.App, c *client.Client, b client.Bucket) {
	status, _ := c.Status(ctx)
	if len(status.GetCodes()) == 0 {
		return
	}
	if b.Code != 0 {
		if findings.FitOf(b.Code, status.GetNodes()).Nodes == b.Code.Pieces() {
			a.Screen.Notef("ashlar: warning: the erasure code %s needs all %d blockservers; with one more, the shards of a lost one could be rebuilt at once",
				b.Code, b.Code.Pieces())
		}
		if work, err := admin.New(c).WorkSettings(ctx); err == nil {
			wait := time.Duration(work.GetCodeAfterMs()) * time.Millisecond
			if b.CodeWrites {
				a.Screen.Notef("large objects are erasure coded as they are written; other blocks get %d copies, and are coded after %s (`ashlar gc set --code-after`)",
					max(int(status.GetRedundancy()), b.Code.Parity()+1), text.Duration(wait))
			} else {
				a.Screen.Notef("blocks are erasure coded after %s (`ashlar gc set --code-after`); until then, the cluster's replication factor %d applies",
					text.Duration(wait), status.GetRedundancy())
			}
		}
	}
	if used, err := c.Usage(ctx, b.Name); err != nil || used.Total.Objects == 0 {
		return
	}
	a.Screen.Notef("the existing objects are converted in the background; `ashlar status` shows the progress")
	if b.ObjectLock {
		a.Screen.Notef("a locked version is not converted if it would then survive fewer failures; run this again when its lock has expired")
	}
}
