package cluster

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/recovery/drill"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/server/rebuild"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
)

// drillFlags has the flags of `ashlar cluster drill`.
type drillFlags struct {
	cfg     drill.Config
	keyFile string
	// named holds the blockservers to read from, if the operator lists them explicitly.
	named rebuild.Config
}

func clusterDrillCommand(a *app.App) *cobra.Command {
	d := drillFlags{}
	cmd := &cobra.Command{
		Use:   "drill [FILE]",
		Short: "Test that a restore of the metadata would work, and change nothing",
		Long: "drill finds the newest automatic backup as `ashlar rebuild` would, or takes a backup FILE. It opens the\n" +
			"backup with your recovery key, looks for each of its blocks on the blockservers, and reads a random\n" +
			"sample of objects by its metadata. Then it says what a restore would lose.\n\n" +
			"It only reads from the cluster, so it is safe in production. Its scratch folder needs twice the size of\n" +
			"the backup. That folder is encrypted, and deleted at the end.\n\n" +
			"The exit code is 0 only if a restore would work. It is 3 if there is no complete backup, 4 if the\n" +
			"recovery key or the CA does not match or backups are overdue, and 7 if the newest backup is damaged or\n" +
			"objects would be unreadable.",
		Example: "  ashlar cluster drill --recovery-key-file -\n  ashlar cluster drill /backups/ashlar-monday --recovery-key-file recovery.key --all",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				if d.cfg.File = args[0]; d.cfg.File == "" {
					return protocol.Errorf(protocol.InvalidArgument,
						"the name of the backup file is empty; name a file, or leave it out to test the automatic backup")
				}
			}
			return d.run(cmd.Context(), a)
		},
	}
	f := cmd.Flags()
	f.StringVar(&d.keyFile, "recovery-key-file", "", "`file` with the recovery key; - asks for it, or reads standard input")
	f.Uint64Var(&d.cfg.Sample, "sample", 100, "`number` of objects to read; about 64 MiB of each larger one")
	f.BoolVar(&d.cfg.All, "all", false, "read every byte of every object")
	cmdutil.BindRetry(cmd, a)
	cmdutil.BindScratch(cmd, a, &d.cfg.Scratch)
	cmdutil.BindScratchAlias(cmd, &d.cfg.Scratch)
	f.StringSliceVar(&d.named.Servers, "blockservers", nil, "`addresses` of blockservers, or hosts of machines; then no metaserver is asked")
	f.IntVar(&d.named.BasePort, "base-port", ports.DefaultBase, "first `port` of those machines, as for ashlar server")
	cmd.MarkFlagsMutuallyExclusive("sample", "all")
	return cmd
}

func (d *drillFlags) run(ctx context.Context, a *app.App) (err error) {
	cfg := d.cfg
	if cfg.Sample == 0 {
		return protocol.Errorf(protocol.InvalidArgument, "--sample must be at least 1, not 0")
	}
	if d.keyFile != "" {
		typed, err := cmdutil.ReadRecoveryKey(ctx, a, d.keyFile)
		if err != nil {
			return err
		}
		key, err := sealed.ParseKey(typed)
		if err != nil {
			return err
		}
		cfg.Key = &key
	}
	if len(d.named.Servers) > 0 {
		cfg.Sources, err = d.named.OpenSources(ctx, a, atrest.Keys{})
	} else if cfg.Live, err = a.OpenClient(ctx); err == nil {
		defer cfg.Live.Close()
		cfg.Sources, err = drill.OpenNodes(ctx, a, cfg.Live)
	}
	if err != nil {
		return err
	}
	defer func() { _ = inventory.CloseAll(cfg.Sources) }()
	if cfg.Trust, err = a.Trust(); err != nil {
		return err
	}
	steps := &drillProgress{screen: a.Screen, count: a.Screen.ShowCount("")}
	cfg.Progress, cfg.Notef = steps.show, steps.notef
	result, err := drill.Run(ctx, cfg)
	steps.count.Done()
	if result == nil {
		return err
	}
	return cmp.Or(err, printDrill(a, result))
}

// drillRedraw is the minimum interval between redraws of the progress counter.
const drillRedraw = 100 * time.Millisecond

type drillProgress struct {
	screen *terminal.Screen
	count  *terminal.Count
	step   string
	drawn  time.Time
}

func (p *drillProgress) show(step string, n uint64) {
	if step != p.step {
		p.step, p.count = step, p.screen.ShowCount(step)
	} else if time.Since(p.drawn) < drillRedraw {
		return
	}
	p.count.Set(n)
	p.drawn = time.Now()
}

func (p *drillProgress) notef(format string, args ...any) { p.count.Notef(format, args...) }

func printDrill(a *app.App, r *drill.Result) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(r)
	}
	l := r.Loss
	origin, secrets := "made "+text.Time(r.Made.Local()), "none, because the cluster has no TLS"
	if r.File != "" {
		origin = "from " + text.SafeName(r.File)
	}
	if l.RecoveryKey != "" {
		secrets = "opened with the recovery key that ends in " + l.RecoveryKey
	}
	newer := fmt.Sprintf("%s (%s)", text.Count(l.Newer, "block"), text.Size(l.NewerBytes))
	if r.NewerObjects != nil {
		newer = text.Count(*r.NewerObjects, "object") + " and " + newer
	}
	rows := [][]string{
		{"backup", fmt.Sprintf("metadata of version %s, %s", l.Version, origin)},
		{"secrets", secrets},
		{"blocks", fmt.Sprintf("%d of %d found", l.Blocks-l.Missing, l.Blocks)},
		{"read", fmt.Sprintf("%d of %s with blocks, %s; %d failed", r.Read, text.Count(r.Objects, "object"), text.Size(r.ReadBytes), r.Failed)},
		{"would lose", newer + " written after the backup, and all other changes since"},
	}
	if computed := l.Decodable + l.Salvageable; computed > 0 {
		rows = append(rows, []string{
			"parity", fmt.Sprintf("%s found only in stripes; %d would need `ashlar salvage`", text.Count(computed, "block"), l.Salvageable),
		})
	}
	for _, name := range r.Unreadable {
		rows = append(rows, []string{"unreadable", text.SafeName(name)})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	if r.OK {
		a.Screen.Printf("\nA restore would work. Nothing was changed.\n")
	}
	return nil
}
