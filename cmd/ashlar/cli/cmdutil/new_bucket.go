package cmdutil

import (
	"context"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/report"
)

// NoteNewBucket says that the objects that a command is about to store create their bucket, whose name may be mistyped.
func NoteNewBucket(ctx context.Context, a *app.App, c *client.Client, bucket string) {
	// A key may lack the right to look, and each run of a script would then leave a refusal in the servers' logs.
	if key, _ := a.Key(); key.ID != "" && !terminal.IsTerminal(a.Err) {
		return
	}
	if isAbsent, question := report.CheckAbsent(ctx, c, bucket); isAbsent {
		a.Screen.Notef("the bucket %s is new, and its first object creates it%s", bucket, question)
	}
}
