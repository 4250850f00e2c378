package cmdutil

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/spell"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/terminal"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// newBucketTimeout is short, because the command works without the note.
	newBucketTimeout = 2 * time.Second
	// maxComparedBuckets bounds the search for the bucket that was meant.
	maxComparedBuckets = 1000
)

// NoteNewBucket says that the objects that a command is about to store create their bucket, whose name may be mistyped.
func NoteNewBucket(ctx context.Context, a *app.App, c *client.Client, bucket string) {
	// A key may lack the right to look, and each run of a script would then leave a refusal in the servers' logs.
	if key, _ := a.Key(); key.ID != "" && !terminal.IsTerminal(a.Err) {
		return
	}
	if isAbsent, question := CheckAbsent(ctx, c, bucket); isAbsent {
		a.Screen.Notef("the bucket %s is new, and its first object creates it%s", bucket, question)
	}
}

// CheckAbsent reports whether a bucket is known not to exist. If another one has a similar name, question suggests it, as
// the end of a sentence.
func CheckAbsent(ctx context.Context, c *client.Client, bucket string) (isAbsent bool, question string) {
	ctx, cancel := context.WithTimeout(ctx, newBucketTimeout)
	defer cancel()
	b, err := c.Bucket(ctx, bucket)
	if err != nil || b.State != client.BucketAbsent || bucket == protocol.GatewayBucket {
		return false, ""
	}
	var names []string
	for other, err := range c.ListBuckets(ctx) {
		if err != nil || len(names) == maxComparedBuckets {
			break
		}
		names = append(names, other.Name)
	}
	if near := spell.Nearest(bucket, names, nil); near != "" && near != bucket {
		return true, "; did you mean " + near + "?"
	}
	return true, ""
}
