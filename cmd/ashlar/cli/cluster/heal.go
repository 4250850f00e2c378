package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/heal"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// healerMemory is the soft memory limit of `ashlar heal`, in bytes.
const healerMemory = 512 << 20

type healFlags struct {
	heal.Config
	from        app.Remote
	keyFrom     cmdutil.KeyFlags
	export      string
	exportFlags cmdutil.TargetFlags
}

// HealCommand returns `ashlar heal`.
func HealCommand(a *app.App) *cobra.Command {
	var f healFlags
	cmd := &cobra.Command{
		Use:   "heal [BUCKET...]",
		Short: "Recover lost blocks from another site, an export, an old disk or files",
		Long: "heal reads every block of the objects, with their old versions, the trash and snapshots. It looks for\n" +
			"the unreadable ones in the sources that you name, verifies them by their hashes, and stores them\n" +
			"again. No object is rewritten, so ids, dates and locks stay. The sources are only read.\n\n" +
			"It finishes when the recovered blocks are replicated and read back. You can stop it, and run it again.\n" +
			"Without a source it shows what is damaged. It names the objects that stay damaged, and then exits\n" +
			"with 7.",
		Example: "  ashlar heal --from-login site-b.pem --from-key site-b.key\n" +
			"  ashlar heal --from-export /mnt/usb/ashlar\n" +
			"  ashlar heal --from-disk /mnt/old1 --from-disk /mnt/old2 --quick\n" +
			"  ashlar heal photos --from-files ~/Pictures --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("from-export") && f.export == "" {
				return protocol.Errorf(protocol.InvalidArgument, "--from-export must name a folder or a URL, but is empty")
			}
			return f.run(cmd.Context(), a, args)
		},
	}
	flags := cmd.Flags()
	f.from.BindFlags(flags)
	f.keyFrom.Add(cmd)
	f.exportFlags.Bind(cmd, "source")
	flags.StringVar(&f.export, "from-export", "", "`folder` or URL of an export; all its kept runs are searched")
	flags.StringArrayVar(&f.Disks, "from-disk", nil, "`folder` of a server or blockserver that was declared lost; repeat it for each disk")
	flags.StringArrayVar(&f.Files, "from-files", nil, "`folder` with the original files, under any names; can be repeated")
	flags.BoolVar(&f.DryRun, "dry-run", false, "find and verify the blocks, but store nothing")
	flags.BoolVar(&f.Quick, "quick", false, "read only the blocks that the metadata suspects; misses lost files and bit rot that nobody has noticed yet")
	flags.DurationVar(&f.Wait, "wait", heal.DefaultWait, "stop waiting for copies of recovered blocks after this `time` without progress")
	cmdutil.BindRetry(cmd, a)
	cmdutil.BindBandwidth(cmd, a, &f.BytesPerSecond)
	return cmd
}

func (f *healFlags) run(ctx context.Context, a *app.App, args []string) (err error) {
	if f.Disks, err = disks.ExpandFolders(f.Disks...); err != nil {
		return err
	}
	if f.Wait <= 0 {
		return protocol.Errorf(protocol.InvalidArgument, "--wait must be more than 0, as in 1m")
	}
	for _, arg := range args {
		bucket := strings.TrimSuffix(strings.TrimPrefix(arg, "ashlar://"), "/")
		if err := protocol.CheckBucket(bucket); err != nil {
			return err
		}
		f.Buckets = append(f.Buckets, bucket)
	}
	if f.Keys, err = f.keyFrom.Load(ctx, a); err != nil {
		return err
	}
	if f.export != "" {
		var files io.Closer
		if f.Export, files, err = f.exportFlags.OpenExport(ctx, a, f.export); err != nil {
			return err
		}
		defer files.Close()
	}
	if f.from.IsSet() {
		from, err := a.RemoteConfig(f.from)
		if err == nil {
			f.Site, err = a.OpenRemote(ctx, from)
		}
		if err != nil {
			return err
		}
		defer f.Site.Close()
	}
	if f.Cluster, err = a.OpenClient(ctx); err != nil {
		return err
	}
	defer f.Cluster.Close()
	app.LimitMemory(healerMemory)
	for _, bucket := range f.Buckets {
		if err := app.CheckBucketExists(ctx, f.Cluster, bucket); err != nil {
			return err
		}
	}
	done := f.showProgress(a)
	result, err := heal.Run(ctx, f.Config)
	if done(); err != nil {
		return err
	}
	if err := f.print(a, result); err != nil {
		return err
	}
	switch err := cmp.Or(result.Err(), result.RepairErr()); {
	case err == nil:
		return nil
	case result.DamagedObjects > 0:
		return app.WithHint(err, "name all sources in one run, because their shards together may decode a stripe")
	default:
		return app.WithHint(err, "start the nodes that are down; --wait waits longer")
	}
}

// showProgress counts the checked blocks on a terminal, and the repaired blocks while their number grows.
func (f *healFlags) showProgress(a *app.App) (done func()) {
	checked, mended := a.Screen.ShowCount("blocks checked"), a.Screen.ShowCount("lost blocks recovered")
	var last heal.Progress
	f.Progress = func(p heal.Progress) {
		if p.Checked > last.Checked {
			checked.Set(p.Checked)
		} else {
			mended.Set(p.Mended)
		}
		last = p
	}
	return checked.Done
}

func (f *healFlags) print(a *app.App, r heal.Result) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(r)
	}
	for _, note := range r.Notes {
		a.Screen.Notef("%s", text.SafeName(note))
	}
	if err := printStillDamaged(a, r); err != nil {
		return err
	}
	checked, verb := text.Count(r.CheckedBlocks, "block"), "mended"
	if f.Quick {
		checked += "; --quick trusts the metadata about the others"
	}
	if r.DryRun {
		verb = "can mend"
	}
	mended := fmt.Sprintf("%s, %s, %s", text.Count(r.MendedObjects, "object"), text.Count(r.MendedBlocks, "block"), text.Size(r.MendedBytes))
	for _, source := range slices.Sorted(maps.Keys(r.MendedFrom)) {
		mended += fmt.Sprintf("; %d from %s", r.MendedFrom[source], source)
	}
	rows := [][]string{
		{"checked", checked},
		{verb, mended},
		{"damaged", text.Count(r.DamagedObjects, "object") + ", " + text.Count(r.LostBlocks, "block")},
	}
	if r.ShortOfNodes > 0 {
		rows = append(rows, []string{"copies", text.Count(r.ShortOfNodes, "mended block") + " should have more copies than the cluster has nodes; add nodes"})
	}
	if r.UnderReplicatedBlocks > 0 && r.DamagedObjects == 0 && !r.DryRun {
		rows = append(rows, []string{"repair", "the cluster still lacks copies of " + text.Count(r.UnderReplicatedBlocks, "block") + "; see `ashlar status`"})
	}
	if err := a.Screen.PrintTable(rows); err != nil || !r.DryRun {
		return err
	}
	a.Screen.Printf("nothing was stored\n")
	return nil
}

func printStillDamaged(a *app.App, r heal.Result) error {
	if len(r.Damaged) == 0 {
		return nil
	}
	rows := [][]string{{"STILL DAMAGED", "KIND", "VERSION", "MISSING BLOCKS"}}
	for _, o := range r.Damaged {
		rows = append(rows, []string{
			text.SafeName(o.Bucket + "/" + o.Name), o.Kind, o.Version + report.IDText(o.VersionID), fmt.Sprint(o.MissingBlocks),
		})
	}
	err := a.Screen.PrintTable(rows)
	if more := r.DamagedObjects - uint64(len(r.Damaged)); more > 0 {
		a.Screen.Printf("and %d more; `ashlar scrub damaged` lists all\n", more)
	}
	a.Screen.Printf("\n")
	return err
}
