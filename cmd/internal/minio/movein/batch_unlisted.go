package movein

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

// mayBeFolder is true for the names under which a listing reports a folder that it cannot read.
func mayBeFolder(name string) bool { return name == "" || strings.HasSuffix(name, "/") }

// listParents returns the names of the folders above n, without their last slash.
func (n objectName) listParents() (parents []objectName) {
	for i, c := range n.Name {
		if c == '/' {
			parents = append(parents, objectName{n.Bucket, n.Name[:i]})
		}
	}
	return parents
}

// noteBrokenLinks counts a link that leads nowhere as a folder that cannot be listed. A listing takes it for one object.
func (b *batcher) noteBrokenLinks(ctx context.Context, names []objectName) {
	for _, name := range names {
		o, err := b.store.Object(ctx, name.Bucket, string(name.Name))
		if err = cmp.Or(err, o.Err); errors.Is(err, miniofolder.ErrDrives) {
			b.mu.Lock()
			b.unlisted.add(name.String(), err.Error())
			b.mu.Unlock()
		}
	}
}

// checkUnlisted keeps the cursor before a folder that cannot be listed. Its objects would otherwise count as deleted.
func (b *batcher) checkUnlisted(ctx context.Context) error {
	b.noteBrokenLinks(ctx, slices.DeleteFunc(slices.Clone(b.names), func(name objectName) bool { return !b.failed[name.String()] }))
	if b.unlisted.count == 0 {
		return nil
	}
	if err := b.store.CheckStopped(); err != nil { // A drive has failed, and the next attempt goes on without it.
		return err
	}
	skip := choiceFor("skip", b.client.Cluster(), "unlisted", b.unlisted.sum)
	if b.choice == skip {
		return nil
	}
	return &blockage{needsOperator: true, Trouble: movestatus.Trouble{
		Why: "a part of MinIO's files cannot be listed", Evidence: b.unlisted.examples,
		Steps: []movestatus.Step{
			{Text: "mount it, or make it readable for the server's user, and try again", Choice: movestatus.Resume},
			{Text: "go on without its objects, which stay in MinIO's files and are never served", Choice: skip, LosesData: true},
		},
	}}
}
