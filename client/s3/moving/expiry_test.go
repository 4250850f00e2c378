//go:build scenarios

package moving

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// The leader reads the move's marks from the log. Of any other name, MinIO's object would come back.
func TestLeaderExpiresOnlyNamesThatStayAshlars(t *testing.T) {
	b := newBed(t, "kept", "kept-overwritten", "kept-taken", "passed", "waiting", "waiting-overwritten", "waiting-taken")
	for _, name := range []string{"kept", "kept-new", "kept-overwritten", "kept-taken"} {
		b.must(b.move.Keep(b.ctx, files, name))
	}
	for _, name := range []string{"kept", "passed", "waiting"} {
		b.must(b.importName(b.ctx, name))
	}
	cursor := map[string]any{"last": map[string]any{"bucket": files, "name": []byte("passed")}}
	record, err := json.Marshal(map[string]any{"phase": "serving-both", "passed": cursor})
	b.must(err)
	b.must(errorOf(b.client.Put(b.ctx, protocol.GatewayBucket, importrecord.MoveObject, bytes.NewReader(record))))
	b.pass(files, "passed")
	for _, prefix := range []string{"kept-", "waiting-"} {
		b.overwrite(prefix + "overwritten")
		b.must(b.move.Take(b.ctx, files, prefix+"taken", b.copyName))
	}
	b.put("kept-new")
	b.put("z-only-in-ashlar")

	b.must(b.client.SetLifecycle(b.ctx, files, lifecycle.Config{Rules: []lifecycle.Rule{{Date: time.Unix(0, 0)}}}))
	wait.Until(t, "the scan reaches the last name", func() bool { return !slices.Contains(b.list(files, ""), "z-only-in-ashlar") })
	b.expect("objects", b.list(files, ""), "kept", "kept-new", "kept-overwritten", "waiting", "waiting-overwritten")
}

// Otherwise the rule that has expired a moved object would expire it again at once.
func TestMovedObjectLosesItsAgeWhenItIsBroughtBack(t *testing.T) {
	const age = 100 * 24 * time.Hour
	b := startBed(t, nil)
	ctx, now := t.Context(), time.Now()
	b.must(errorOf(b.client.CreateBucket(ctx, files, client.BucketChange{Versioning: client.VersioningEnabled, TrashKeep: new(time.Hour)})))
	b.must(b.client.SetLifecycle(ctx, files, lifecycle.Config{Rules: []lifecycle.Rule{{Days: lifecycle.MaxDays}}}))
	b.must(errorOf(b.client.MoveCursor(ctx, files, client.CursorMove{Name: "source", SourceTime: now})))
	names := []string{"moved", "replicated", "restored", "undeleted", "undeleted-with-id"}
	for _, name := range names {
		m := client.Import{VersionID: "of-minio", Modified: now.Add(-age), KeepsAge: name != "replicated"}
		b.must(errorOf(b.client.Put(ctx, files, name, strings.NewReader("old"), client.Importing(m))))
	}
	snapshot, err := b.client.CreateSnapshot(ctx, files, "before")
	b.must(err)
	for _, name := range names[2:] {
		b.must(b.client.Delete(ctx, files, name, client.WithVersionID("of-minio")))
	}
	b.must(errorOf(b.client.Undelete(ctx, files, "undeleted")))
	b.must(errorOf(b.client.Undelete(ctx, files, "undeleted-with-id", client.KeepingID())))
	job, err := b.client.RestorePrefix(ctx, files, "restored", snapshot.At, client.Restore{})
	b.must(err)
	b.must(errorOf(b.client.WaitPrefix(ctx, job, nil)))

	var old []string
	for _, name := range names {
		o, err := b.client.Stat(ctx, files, name)
		b.must(err)
		if halfway := now.Add(-age / 2); o.Modified.Before(halfway) && o.AgesFrom.Before(halfway) {
			old = append(old, name)
		}
	}
	b.expect("objects that have their age", old, "moved")
}
