package bucket

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/estimate"
	"github.com/ashlar/ashlar/internal/text"
)

func showUnique(ctx context.Context, a *app.App, c *client.Client, scope estimate.Scope) error {
	ofAll := ""
	// The total serves only the progress line. The scan reports any error that matters.
	if usage, err := c.Usage(ctx, scope.Bucket); err == nil && scope.Prefix == "" && scope.Snapshot == "" && !usage.Counting {
		ofAll = fmt.Sprintf(" of %d", usage.Total.Objects)
	}
	status := a.Screen.ShowStatus("examined")
	u, err := estimate.FindUnique(ctx, estimate.UniqueConfig{
		Scope: scope, Ask: c.Ask, Progress: func(objects uint64) { status.Setf("%d%s objects", objects, ofAll) },
	})
	status.Clear()
	if err == nil && u.ExaminedObjects == 0 {
		err = app.CheckBucketExists(ctx, c, scope.Bucket)
	}
	if err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(u)
	}
	if err := a.Screen.PrintTable(uniqueRows(u)); err != nil {
		return err
	}
	printUniqueNotes(a, u)
	return nil
}

func uniqueRows(u estimate.Unique) [][]string {
	rows := [][]string{{"KEPT BY", "ON DISK"}}
	add := func(kind string, x estimate.DiskBytes) { rows = append(rows, []string{kind, diskBytesText(x)}) }
	if also := u.AlsoKeptBy; also != nil {
		add("only this snapshot", u.Unique)
		add("this snapshot and noncurrent versions", also.Noncurrent)
		add("this snapshot and the trash", also.Trash)
		add("this snapshot and locked versions", also.Locks)
		return rows
	}
	add("current objects", u.KeptBy.Current)
	add("multipart uploads", u.KeptBy.Uploads)
	add("noncurrent versions", u.KeptBy.Noncurrent)
	add("trash", u.KeptBy.Trash)
	add("snapshots", u.KeptBy.Snapshots)
	add("object locks", u.KeptBy.Locks)
	add("total unique", u.Unique)
	add("shared (not in the total)", u.Shared)
	return rows
}

func diskBytesText(x estimate.DiskBytes) string {
	if x.MarginBytes == 0 {
		return text.Size(x.Bytes)
	}
	return text.Size(x.Bytes) + " ± " + text.Size(x.MarginBytes)
}

func printUniqueNotes(a *app.App, u estimate.Unique) {
	what := "all of this"
	if u.Snapshot != "" {
		what = "the snapshot"
	}
	a.Screen.Printf("\nDeleting %s frees %s after garbage collection.\n", what, diskBytesText(u.Unique))
	if u.InStripes.Bytes > 0 {
		a.Screen.Printf("Of that, %s is erasure coded. A stripe that also has other data frees its part when it is re-encoded.\n",
			text.Size(u.InStripes.Bytes))
	}
	if u.InlineBytes > 0 {
		a.Screen.Printf("It also frees %s of small objects on each metaserver.\n", text.Size(u.InlineBytes))
	}
	if u.Exact {
		a.Screen.Printf("Every block was counted.\n")
	} else {
		a.Screen.Printf("These are estimates from a sample of %d of about %d blocks. Each margin holds with 99.9 %% confidence.\n",
			u.CountedBlocks, u.Blocks)
	}
	if u.UnreleasedReferences > 0 && u.Shared.Bytes > 0 {
		a.Screen.Notef("ashlar: deleted objects still held %s, whose blocks count as shared; `ashlar gc status` shows that backlog",
			text.Count(u.UnreleasedReferences, "block reference"))
	}
}
