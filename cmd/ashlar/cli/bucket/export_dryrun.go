package bucket

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/text"
)

func previewExport(ctx context.Context, a *app.App, cfg export.Config, pruneOnly bool) error {
	cfg.Notice = func(n export.Notice) { printExportNotice(a, n) }
	p, err := export.DryRun(ctx, cfg, pruneOnly)
	if err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSONLine(p)
	}
	for _, b := range p.Buckets {
		a.Screen.Printf("%s: %s (%s), would export %s (%s)\n",
			b.Bucket, text.Count(b.Versions, "version"), text.Size(uint64(b.Bytes)), text.Count(b.Sent, "new version"), text.Size(uint64(b.SentBytes)))
	}
	expired := "no run"
	if len(p.ExpiredRuns) > 0 {
		var numbers []string
		for _, n := range p.ExpiredRuns {
			numbers = append(numbers, fmt.Sprint(n))
		}
		expired = text.Plural(len(numbers), "run") + " " + strings.Join(numbers, ", ")
	}
	a.Screen.Printf("would expire %s, and keep %s; retention %s\n", expired, text.Count(p.KeptRuns, "run"), cmp.Or(p.Keep, "not set"))
	return nil
}
