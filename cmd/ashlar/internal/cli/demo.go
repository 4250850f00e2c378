package cli

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/place"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/terminal"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/transfer"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/tree"
	"github.com/ashlar/ashlar/protocol"
)

// maxDifferences bounds the differences that demo prints.
const maxDifferences = 20

// demoCommand shows the main use of Ashlar: it copies a folder into a cluster twice,
// copies it back and compares the result.
func demoCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "demo [DIR]",
		Short: "Copy a folder into a temporary cluster and back, and compare",
		Long: "demo starts 3 metaservers and 3 blockservers in a temporary folder, copies DIR (default: this\n" +
			"folder) into them twice, copies it back, and compares every file. Then it removes the cluster.",
		Example: "  ashlar demo\n  ashlar demo \"$(go env GOROOT)/src\"",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := filepath.Abs(append(args, ".")[0])
			if err != nil {
				return err
			}
			// Without this check, the user would wait for a cluster first.
			if info, err := os.Stat(from); err != nil {
				return err
			} else if !info.IsDir() {
				return protocol.Errorf(protocol.InvalidArgument, "%s is not a folder", protocol.Quote(from))
			}
			return runDemo(cmd.Context(), a, from)
		},
	}
}

func runDemo(ctx context.Context, a *app.App, from string) (err error) {
	logger, err := a.NewLogger(slog.LevelError)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "ashlar-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	start := time.Now()
	cluster, err := embedded.Start(ctx, embedded.Config{Dir: filepath.Join(dir, "cluster"), Metaservers: 3, Blockservers: 3, Logger: logger})
	if err != nil {
		return err
	}
	defer func() {
		a.SetLogLevel(app.Silent)
		closing, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		err = errors.Join(err, cluster.Close(closing))
	}()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster.Endpoints()})
	if err != nil {
		return err
	}
	defer c.Close()
	t := demoTour{a: a, c: c, from: from, back: filepath.Join(dir, "back")}
	a.Screen.Printf("started  3 metaservers, 3 blockservers, %.1f s\n", time.Since(start).Seconds())
	return t.run(ctx)
}

// demoTour is one run of demo.
type demoTour struct {
	a          *app.App
	c          *client.Client
	from, back string
}

func (t *demoTour) run(ctx context.Context) error {
	in, err := t.copyTree("put", func(cfg transfer.Config) (transfer.Summary, error) {
		return transfer.Upload(ctx, cfg, t.from, place.Object{Bucket: "demo", Key: "first"})
	})
	if err != nil {
		return err
	}
	if _, err := t.copyTree("again", func(cfg transfer.Config) (transfer.Summary, error) {
		return transfer.Upload(ctx, cfg, t.from, place.Object{Bucket: "demo", Key: "second"})
	}); err != nil {
		return err
	}
	if err := t.printSizes(ctx, in); err != nil {
		return err
	}
	if _, err := t.copyTree("get", func(cfg transfer.Config) (transfer.Summary, error) {
		return transfer.Download(ctx, cfg, place.Object{Bucket: "demo", Key: "first"}, t.back)
	}); err != nil {
		return err
	}
	return t.compare(ctx)
}

func (t *demoTour) copyTree(name string, move func(transfer.Config) (transfer.Summary, error)) (transfer.Summary, error) {
	p := t.a.Screen.ShowProgress(name, 0)
	s, err := move(transfer.Config{Client: t.c, Parallel: transfer.DefaultParallel, Progress: p, Failed: func(name string, err error) {
		t.a.Screen.Notef("ashlar: %s: %s", terminal.SafeName(name), err)
	}})
	p.Done()
	t.a.Screen.Printf("%-8s %d files, %d links, %s in %.1f s\n", name, s.Files, s.Links, terminal.FormatBytes(uint64(s.Bytes)), s.Seconds)
	return s, err
}

func (t *demoTour) printSizes(ctx context.Context, in transfer.Summary) error {
	status, err := t.c.Status(ctx)
	if err != nil {
		return err
	}
	n := status.GetCounters()
	t.a.Screen.Printf("kept     %s of objects as %s of blocks (compressed, one copy of %d) and %s inline\n",
		terminal.FormatBytes(n.GetLogicalBytes()), terminal.FormatBytes(n.GetLiveStoredBytes()), status.GetRedundancy(), terminal.FormatBytes(n.GetInlineBytes()))
	if n.GetLivePlainBytes() > uint64(in.Bytes) {
		return protocol.Errorf(protocol.Internal, "the second copy added blocks: %d plain bytes kept for %d", n.GetLivePlainBytes(), in.Bytes)
	}
	return nil
}

func (t *demoTour) compare(ctx context.Context) error {
	differences, err := tree.Compare(ctx, t.from, t.back, maxDifferences)
	if err != nil {
		return err
	}
	for _, d := range differences {
		t.a.Screen.Printf("differs  %s\n", d)
	}
	if len(differences) > 0 {
		return protocol.Errorf(protocol.HashMismatch, "what came back is not what went in")
	}
	t.a.Screen.Printf("same     what came back is what went in\n")
	return nil
}
