package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/restore"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// isExport tells an export from an S3 store, whose URL has no path.
func isExport(arg string) bool {
	u, err := url.Parse(arg)
	return !strings.Contains(arg, "://") || err == nil && strings.Trim(u.Path, "/") != ""
}

// isBareHost reports whether arg may be a URL without its scheme, because it does not even begin with a folder.
func isBareHost(arg string) bool {
	first, _, _ := strings.Cut(arg, "/")
	_, err := os.Lstat(first)
	return !strings.Contains(arg, "://") && !filepath.IsAbs(arg) && errors.Is(err, fs.ErrNotExist)
}

// importExport restores places from the export at arg. m has the flags that all imports share.
func (f *importFlags) importExport(cmd *cobra.Command, a *app.App, arg string, m s3.Import, places []s3.ImportPlace) error {
	if isBareHost(arg) { // The argument is not quoted, because it may contain credentials.
		return protocol.Errorf(protocol.InvalidArgument,
			"the source must be a URL without credentials, such as https://minio.example.com:9000, or an existing folder with an export or with MinIO's data")
	}
	if m.Verify || m.Quick || m.Delete {
		return protocol.Errorf(protocol.InvalidArgument, "--verify, --quick and --delete are for an S3 store, whose URL has no bucket; "+
			"`ashlar export verify` checks an export, and --dry-run compares it with the cluster")
	}
	if cmd.Flags().Changed("at") && f.at == "" {
		return protocol.Errorf(protocol.InvalidArgument, "--at must name a run, but is empty")
	}
	r, files, err := f.source.OpenExport(cmd.Context(), a, arg)
	if errors.Is(err, export.ErrNoExport) && isStoreURL(arg) {
		return app.WithHint(err, "to import an ordinary bucket, name it after the URL: `ashlar import URL BUCKET`")
	} else if err != nil {
		return err
	}
	defer files.Close()
	cfg := restore.Config{
		Export: r, Places: places, Parallel: cmp.Or(m.Parallel, restore.DefaultParallel), DryRun: m.DryRun, Overwrite: m.Overwrite,
		SkipFailed: m.SkipFailed, AcceptWiderAccess: f.acceptWiderAccess, AllowUnencrypted: m.AllowUnencrypted,
		Keys: f.keys || f.allKeys, AllKeys: f.allKeys, AcceptOldKeys: f.acceptOldKeys, Match: f.match,
	}
	if cfg.Run, err = restore.ChooseRun(r, f.at, time.Now()); err != nil {
		return err
	}
	cmdutil.UseAllDisks(a)
	return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
		cfg.Client = c
		return runRestore(cmd.Context(), a, cfg)
	})
}

func runRestore(ctx context.Context, a *app.App, cfg restore.Config) error {
	buckets, err := cfg.Export.Buckets(ctx, cfg.Run)
	if err != nil {
		return err
	}
	if !a.Screen.JSON {
		a.Screen.Notef("importing run %d of %s", cfg.Run.Number, text.Time(cfg.Run.Time.Local()))
	}
	view := &restoreView{app: a, dryRun: cfg.DryRun, sizes: map[string]int64{}, count: &terminal.Count{}}
	if !slices.ContainsFunc(cfg.Places, func(p s3.ImportPlace) bool { return p.Prefix != "" || p.Into != "" }) {
		for _, b := range buckets {
			view.sizes[b.Name] = b.Versions
		}
	}
	cfg.Progress, cfg.Problem = view.showProgress, view.showProblem
	keys, err := restore.Import(ctx, cfg)
	view.count.Done()
	if view.showKeys(keys); err != nil {
		return err
	}
	switch {
	case a.Screen.JSON || cfg.Run.Identities == nil:
	case cfg.Keys && cfg.DryRun:
		a.Screen.Notef("a dry run does not compare keys and identities")
	case len(keys) > 0:
		a.Screen.Notef("the keys and identities are those of %s; revoke again those that were revoked since", text.Time(cfg.Run.Time.Local()))
	case !cfg.Keys && len(cfg.Places) == 0:
		a.Screen.Notef("the export also has keys and identities; --keys imports them")
	}
	if (cfg.Run.Problems > 0 || cfg.Run.Expired) && len(cfg.Places) == 0 { // A whole bucket may be absent.
		a.Screen.Notef("%s", describeIncomplete(cfg.Run))
		view.outcome.Failed, view.outcome.All = view.outcome.Failed+1, view.outcome.All+1
	}
	if view.outcome.Failed > 0 {
		return &view.outcome
	}
	return nil
}

// redrawEvery bounds how often a line of progress is written.
const redrawEvery = 100 * time.Millisecond

// restoreView prints the progress and the outcome of the import of an export.
type restoreView struct {
	app    *app.App
	dryRun bool
	// sizes has the number of versions of each bucket, if it is known.
	sizes   map[string]int64
	count   *terminal.Count
	drawn   time.Time
	outcome app.Partial
}

func (v *restoreView) showProgress(p s3.ImportProgress) {
	switch {
	case p.Done:
		v.count.Done()
		printImported(v.app, s3.Import{DryRun: v.dryRun}, p)
		v.outcome.All += int(p.Copied + p.Present)
	case time.Since(v.drawn) >= redrawEvery:
		label := fmt.Sprintf("%s: %s copied; versions", p.Bucket, text.Size(uint64(p.Bytes)))
		if n := v.sizes[p.Bucket]; n > 0 {
			label += fmt.Sprintf(" (of %d)", n)
		}
		v.count, v.drawn = v.app.Screen.ShowCount(label), time.Now()
		v.count.Set(uint64(p.Copied + p.Present))
	}
}

func (v *restoreView) showProblem(p s3.ImportProblem) {
	if v.count.Done(); p.Bucket == "" && !v.app.Screen.JSON {
		p.Bucket = "--keys"
	}
	if printImportProblem(v.app, p); !p.Warning {
		v.outcome.Failed, v.outcome.All = v.outcome.Failed+1, v.outcome.All+1
	}
}

func (v *restoreView) showKeys(keys []replicate.KeyPromotion) {
	for _, k := range keys {
		if v.outcome.All++; k.Outcome == replicate.KeyFailed || k.Outcome == protocol.KeyKept {
			v.outcome.Failed++
		}
		printKeyPromotion(v.app, k)
	}
}
