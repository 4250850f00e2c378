package bucket

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/foldersize"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
)

// maxListedFolders is the most folders that `ashlar du --depth` prints. It bounds the command's memory.
const maxListedFolders = 10_000

// showFolders adds up the current objects of a prefix, and of its folders to a depth.
func showFolders(ctx context.Context, a *app.App, c *client.Client, o location.Object, depth int) error {
	// The usage serves only the progress line and a note. The scan reports any error that matters.
	var usage client.Usage
	if o.Key == "" {
		usage, _ = c.Usage(ctx, o.Bucket)
	}
	ofAll := ""
	if usage.Current.Objects > 0 && !usage.Counting {
		ofAll = fmt.Sprintf(" of %d", usage.Current.Objects)
	}
	scan := foldersize.New(foldersize.Config{Bucket: o.Bucket, Prefix: o.Key, Depth: depth, MaxFolders: maxListedFolders})
	status := a.Screen.ShowStatus("listed")
	_, err := scan.Run(ctx, c, func(total client.Amount) bool {
		status.Setf("%d%s objects, %s", total.Objects, ofAll, sizeOf(total))
		return true
	})
	status.Clear()
	found := scan.Result()
	if err == nil && found.Total.Objects == 0 {
		err = app.CheckBucketExists(ctx, c, o.Bucket)
	}
	switch {
	case err != nil:
		return err
	case a.Screen.JSON:
		return a.Screen.PrintJSON(describePrefix(o, depth, found))
	case depth == 0:
		a.Screen.Printf("%s in %s\n", sizeOf(found.Total), text.Count(uint64(found.Total.Objects), "current object"))
		return nil
	}
	if err := a.Screen.PrintTable(folderRows(o, found)); err != nil {
		return err
	}
	if found.Omitted > 0 {
		a.Screen.Notef("ashlar: these are the largest %d of %d folders; for others, name a longer prefix or a lower --depth",
			maxListedFolders, maxListedFolders+found.Omitted)
	}
	if slices.ContainsFunc(found.Folders, func(f foldersize.Folder) bool { return o.Key != "" && f.Prefix == o.Key+"/" }) {
		a.Screen.Notef("ashlar: to count the depth from inside that folder, end it with a slash: `%s`",
			formatDu(o.Bucket+"/"+o.Key+"/", "--depth", strconv.Itoa(depth)))
	}
	if other := usage.Total.Bytes - usage.Current.Bytes; other > 0 {
		a.Screen.Notef("ashlar: the bucket has another %s in noncurrent versions, the trash, snapshots or uploads; `%s` shows which",
			text.Size(uint64(other)), formatDu(o.Bucket))
	}
	return nil
}

func formatDu(bucket string, flags ...string) string {
	return advice.Join(advice.WithName(bucket, append([]string{"ashlar", "du"}, flags...)...)...)
}

func describePrefix(o location.Object, depth int, found foldersize.Result) report.PrefixUsage {
	u := report.PrefixUsage{Bucket: o.Bucket, Prefix: o.Key, Current: report.Amount(found.Total)}
	if depth == 0 {
		return u
	}
	u.FolderSizes = &report.FolderSizes{Folders: []report.FolderUsage{}, Direct: report.Amount(found.Direct), OmittedFolders: found.Omitted}
	for _, f := range found.Folders {
		u.Folders = append(u.Folders, report.FolderUsage{Prefix: f.Prefix, Amount: report.Amount(f.Amount)})
	}
	return u
}

func folderRows(o location.Object, found foldersize.Result) [][]string {
	rows := [][]string{{"SIZE", "SHARE", "OBJECTS", "FOLDER"}}
	add := func(name string, x client.Amount) {
		share := "-"
		if found.Total.Bytes > 0 {
			share = fmt.Sprintf("%.0f%%", math.Floor(100*float64(x.Bytes)/float64(found.Total.Bytes)))
		}
		rows = append(rows, []string{sizeOf(x), share, strconv.FormatInt(x.Objects, 10), name})
	}
	for _, f := range found.Folders {
		add(o.Bucket+"/"+f.Prefix, f.Amount)
	}
	if found.Direct.Objects > 0 {
		add("(not in a folder)", found.Direct)
	}
	add("(total)", found.Total)
	return rows
}
