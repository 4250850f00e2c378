package bucket

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/estimate"
	"github.com/ashlar/ashlar/cmd/internal/minio/movein"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// estimateFlags are the flags of `ashlar estimate`.
type estimateFlags struct {
	config    estimate.Config
	code      string
	blockSize string
	asJSON    bool
	choice    cmdutil.FilterFlags
	source    cmdutil.StoreFlags
	// minio is set if the arguments begin with MinIO's drives, and buckets has the others.
	minio   *s3.MinIOFolders
	buckets []string
}

// EstimateCommand returns `ashlar estimate`.
func EstimateCommand(a *app.App) *cobra.Command {
	var f estimateFlags
	cmd := &cobra.Command{
		Use:   "estimate FOLDER... | URL [BUCKET[/PREFIX]...]",
		Short: "Show the space that folders or another S3 store would take in Ashlar",
		Long: "estimate reads folders as `ashlar cp -r` does, or another S3 store as `ashlar import` does. It needs no\n" +
			"cluster, and stores nothing. It prints the space that the data would take on all disks after\n" +
			"deduplication and compression: with fixed-size blocks and content-defined chunking, each with\n" +
			"replication and erasure coding. It ends with the command that gives the best result.\n\n" +
			"On the drives of a stopped MinIO, it reads the objects, and assumes the replication factor and erasure\n" +
			"code that `ashlar minio server` would choose there.\n\n" +
			"It reads every byte once, in bounded memory. For a large source it samples the blocks, and prints the\n" +
			"margin of error. If it cannot read something, it names that, and exits with 10.\n\n" + cmdutil.FilterHelp,
		Example: "  ashlar estimate /srv/backups\n  ashlar estimate /srv/data --exclude cache/ --code 6+3 --json\n" +
			"  ashlar estimate http://127.0.0.1:9000 backups/db/ --source-key /etc/default/minio",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.assumeMove(cmd, a, args); err != nil {
				return err
			}
			return f.run(cmd.Context(), a, args)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&f.config.Copies, "copies", 3, "the replication factor to assume")
	flags.StringVar(&f.code, "code", "4+2", "the erasure code `K+M` to assume")
	flags.StringVar(&f.blockSize, "block-size", "4MiB", "the `size` of fixed-size blocks to assume")
	flags.IntVar(&f.config.Parallel, "parallel", estimate.DefaultParallel, "read this many files or objects at once")
	flags.BoolVar(&f.asJSON, "json", false, "the same as -o json")
	f.choice.BindFilter(cmd, "")
	f.source.Bind(cmd, "source")
	return cmd
}

// assumeMove takes the defaults of --copies and --code from MinIO's drives, if args name any.
func (f *estimateFlags) assumeMove(cmd *cobra.Command, a *app.App, args []string) error {
	drives, buckets := splitDrives(args)
	if drives == nil {
		return nil
	}
	for _, drive := range drives {
		entries, _ := systemfile.ReadDirWithout(drive) // A drive may be lost.
		if len(entries) > 0 && !miniofolder.IsDrive(drive) {
			return protocol.Errorf(protocol.InvalidArgument, "%s is not a drive of MinIO, unlike other folders; estimate it separately", protocol.Quote(drive))
		}
	}
	source, variables, err := readMinIOSecrets(cmd, a)
	if err != nil {
		return err
	}
	source.Folders = drives
	f.minio, f.buckets = &source, buckets
	r, err := movein.PlanRedundancy(cmd.Context(), source, variables[movein.ParityVariable])
	if err != nil {
		return err
	}
	if !config.IsGiven(cmd, "copies") {
		f.config.Copies = r.Copies
	}
	if !config.IsGiven(cmd, "code") && r.Code != 0 {
		f.code = r.Code.String()
	}
	if !a.Screen.JSON && !f.asJSON {
		a.Screen.Printf("On these drives of MinIO, `ashlar minio server` uses fixed blocks and %s.\n", r)
	}
	return nil
}

func (f *estimateFlags) run(ctx context.Context, a *app.App, args []string) (err error) {
	a.Screen.JSON = a.Screen.JSON || f.asJSON
	cfg := f.config
	if cfg.Code, err = protocol.ParseCode(f.code); err != nil {
		return err
	}
	size, err := bucketsetting.ParseDefaultBlockSize(f.blockSize)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "--block-size must be %w", err)
	}
	cfg.BlockSize = int(size)
	source, progress, err := f.openSource(ctx, a, args)
	if err != nil {
		return err
	}
	cfg.Progress = progress
	cfg.Failed = func(name string, err error) { progress.Notef(a.Screen, "ashlar: %s: %s", text.SafeName(name), err) }
	cfg.Vanished = func(name string) {
		progress.Notef(a.Screen, "ashlar: %s: was deleted or renamed before it was read, so it is not counted", text.SafeName(name))
	}
	result, err := estimate.Run(ctx, cfg, source)
	if progress.Done(); err != nil {
		return err
	}
	if err = printEstimate(a, result); err == nil && result.Unread > 0 {
		return &app.Partial{Failed: result.Unread, All: result.Unread + int(result.Objects)}
	}
	return err
}

func isStoreURL(arg string) bool {
	return strings.HasPrefix(arg, "http://") || strings.HasPrefix(arg, "https://")
}

// openSource opens the folders or the S3 store to sample. It also starts the progress display, which the caller must
// stop.
func (f *estimateFlags) openSource(ctx context.Context, a *app.App, args []string) (estimate.Source, *terminal.Progress, error) {
	if f.minio != nil {
		places, err := parsePlaces(f.buckets, "")
		if err != nil {
			return nil, nil, err
		}
		return estimate.Store(s3.ImportSource{MinIO: f.minio}, places, f.choice.Filter), a.Screen.ShowStream("estimate"), nil
	}
	if isStoreURL(args[0]) {
		places, err := parsePlaces(args[1:], "")
		if err != nil {
			return nil, nil, err
		}
		store, err := f.source.Read(a, args[0])
		if err != nil {
			return nil, nil, err
		}
		return estimate.Store(store, places, f.choice.Filter), a.Screen.ShowStream("estimate"), nil
	}
	if at := slices.IndexFunc(args, func(arg string) bool { return strings.Contains(arg, "://") }); at >= 0 {
		return nil, nil, protocol.Errorf(protocol.InvalidArgument,
			"%s must be a folder; for an S3 store, give its http:// or https:// URL first, and then its buckets", protocol.Quote(args[at]))
	}
	progress := a.Screen.ShowProgress("estimate", 0)
	if progress.IsShown() {
		progress.AddTotal(estimate.SizeOfFolders(ctx, args, f.choice.Filter))
	}
	return estimate.Folders(args, f.choice.Filter), progress, nil
}

var wayTexts = map[estimate.Way]string{
	estimate.Fixed: "fixed", estimate.ByContentInParts: "content-defined, 8 MiB parts", estimate.ByContent: "content-defined, single part",
}

func printEstimate(a *app.App, r estimate.Result) error {
	best := r.ChooseBest()
	command := settingsCommand(r, best)
	if a.Screen.JSON {
		return a.Screen.PrintJSON(struct {
			estimate.Result
			Best    estimate.Choice `json:"best"`
			Command string          `json:"command"`
		}{r, best, command})
	}
	a.Screen.Printf("%s, %s\n\n", text.Count(r.Objects, "object"), text.Size(r.Bytes))
	rows := [][]string{{"CUT", "DEDUPLICATED", "COMPRESSED", fmt.Sprintf("COPIES %d", r.Copies), "CODE " + r.Code.String()}}
	for _, o := range r.Ways {
		rows = append(rows, []string{
			wayTexts[o.Cut], text.Size(o.UniqueBytes), text.Size(o.StoredBytes),
			text.Size(o.WithCopies.Bytes), text.Size(o.WithCode.Bytes),
		})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	a.Screen.Printf("\nThe last two columns are the space on all disks, with the metadata on %s.\n%s\n",
		text.Count(r.Metaservers, "metaserver"), exactnessText(r))
	if r.Unread > 0 {
		a.Screen.Printf("This is incomplete: %d could not be read.\n", r.Unread)
	}
	how := "with copies"
	if best.Coded {
		how = fmt.Sprintf("with the code %s, which needs %d disks", r.Code, r.Code.Pieces())
	}
	a.Screen.Printf("\nThe best is %s: %s, %s.\n", text.Size(best.Bytes), wayTexts[best.Cut], how)
	if best.Cut == estimate.ByContent {
		a.Screen.Printf("`ashlar cp` uploads each file as a single part, as does an S3 client without multipart uploads.\n")
	}
	a.Screen.Printf("\n  %s\n", command)
	return nil
}

func exactnessText(r estimate.Result) string {
	worst := 0.0
	for _, o := range r.Ways {
		for _, s := range []estimate.Space{o.WithCopies, o.WithCode} {
			worst = max(worst, float64(s.MarginBytes)/float64(max(1, s.Bytes)))
		}
	}
	const cluster = "Expect real block files within 10 %, and metadata within 30 %."
	if worst == 0 {
		return "Every block was counted. " + cluster
	}
	return fmt.Sprintf("A sample of the blocks was counted, with a margin of error of %.1f %%. %s", math.Ceil(1000*worst)/10, cluster)
}

// settingsCommand returns the command line that configures a bucket with the chunking and redundancy of c.
func settingsCommand(r estimate.Result, c estimate.Choice) string {
	cut, protection := estimate.ByContent, fmt.Sprintf("--copies %d", r.Copies)
	if c.Cut == estimate.Fixed {
		cut = estimate.Fixed
	}
	if c.Coded {
		protection = "--code " + r.Code.String()
	}
	return fmt.Sprintf("ashlar bucket set BUCKET --cut %s %s", cut, protection)
}
