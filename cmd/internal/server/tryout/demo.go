// Package tryout runs the two clusters for trying Ashlar. [Dev] keeps six servers, a gateway and the console in one
// process. [Demo] copies a folder into a temporary store and back, and prints each step.
package tryout

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxDifferences bounds the differences that demo prints.
	maxDifferences = 20
	// maxComparisons is how many times the demo repeats its folder comparison, excluding source files that changed
	// meanwhile.
	maxComparisons = 3
	// demoDisks is enough for the full replication factor.
	demoDisks = protocol.DefaultRedundancy
)

// Demo copies the folder from into a temporary store twice, copies it back and compares the result.
func Demo(ctx context.Context, a *app.App, from string) error {
	logger, err := a.NewLogger(slog.LevelError)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(spill.DefaultParent(), "ashlar-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	start := time.Now()
	cfg := machine.Config{Logger: logger}
	for i := range demoDisks {
		cfg.Disks = append(cfg.Disks, store.Dir{Path: filepath.Join(dir, "disk"+strconv.Itoa(i+1))})
	}
	m, err := machine.Open(cfg)
	if err != nil {
		return err
	}
	defer m.Close()
	running, stop := context.WithCancel(ctx)
	group, touring := errgroup.WithContext(running)
	group.Go(func() error { return m.Run(running) })
	group.Go(func() error {
		defer stop()
		c, err := m.AwaitClient(touring)
		if err != nil {
			return err
		}
		a.Screen.Printf("started  a server with %d disks, %.1f s\n", demoDisks, time.Since(start).Seconds())
		t := demoTour{a: a, c: c, from: from, back: filepath.Join(dir, "back")}
		return t.run(touring)
	})
	return group.Wait()
}

// demoTour is one run of demo.
type demoTour struct {
	a          *app.App
	c          *client.Client
	from, back string
	// before is the state of the source folder at the start. An editor or git may change the folder meanwhile.
	before map[string]localfs.Item
}

func (t *demoTour) run(ctx context.Context) (err error) {
	if t.before, err = localfs.ReadItems(ctx, t.from); err != nil {
		return err
	}
	in, err := t.copyTree("put", func(cfg transfer.Config) (transfer.Summary, error) {
		return transfer.Upload(ctx, cfg, t.from, location.Object{Bucket: "demo", Key: "first"})
	})
	if err != nil {
		return err
	}
	if _, err := t.copyTree("again", func(cfg transfer.Config) (transfer.Summary, error) {
		return transfer.Upload(ctx, cfg, t.from, location.Object{Bucket: "demo", Key: "second"})
	}); err != nil {
		return err
	}
	if err := t.printSizes(ctx, in); err != nil {
		return err
	}
	if _, err := t.copyTree("get", func(cfg transfer.Config) (transfer.Summary, error) {
		return transfer.Download(ctx, cfg, location.Object{Bucket: "demo", Key: "first"}, t.back)
	}); err != nil {
		return err
	}
	return t.compare(ctx)
}

func (t *demoTour) copyTree(name string, move func(transfer.Config) (transfer.Summary, error)) (transfer.Summary, error) {
	p := t.a.Screen.ShowProgress(name, 0)
	s, err := move(transfer.Config{Client: t.c, Parallel: transfer.DefaultParallel, Progress: p, Failed: func(name string, err error) {
		t.a.Screen.Notef("ashlar: %s: %s", text.SafeName(name), err)
	}})
	p.Done()
	t.a.Screen.Printf("%-8s %d files, %d links, %s in %.1f s\n", name, s.Files, s.Links, text.Size(uint64(s.Bytes)), s.Seconds)
	return s, err
}

func (t *demoTour) printSizes(ctx context.Context, in transfer.Summary) error {
	status, err := t.c.Status(ctx)
	if err != nil {
		return err
	}
	n := status.GetCounters()
	t.a.Screen.Printf("kept     %s of objects as %s of blocks (compressed, one copy of %d) and %s inline\n",
		text.Size(n.GetLogicalBytes()), text.Size(n.GetLiveStoredBytes()), status.GetRedundancy(), text.Size(n.GetInlineBytes()))
	changed, err := localfs.FindChanged(ctx, t.from, t.before)
	if err == nil && len(changed) == 0 && n.GetLivePlainBytes() > uint64(in.Bytes) {
		return protocol.Errorf(protocol.Internal,
			"deduplication has failed: the cluster keeps %d bytes of blocks for %d bytes of files; please report this as a bug",
			n.GetLivePlainBytes(), in.Bytes)
	}
	return err
}

func (t *demoTour) compare(ctx context.Context) error {
	differences, err := localfs.Compare(ctx, t.from, t.back, maxDifferences)
	var changed []string
	// A file may also change while it is compared.
	for try := 0; try < maxComparisons && (err != nil || len(differences) > 0); try++ {
		if changed, err = localfs.FindChanged(ctx, t.from, t.before); err == nil {
			differences, err = localfs.Compare(ctx, t.from, t.back, maxDifferences, changed...)
		}
	}
	if err != nil {
		return err
	}
	if len(changed) > 0 {
		t.a.Screen.Printf("skipped  %d files that have changed meanwhile, such as %s\n", len(changed), text.SafeName(slices.Min(changed)))
	}
	for _, d := range differences {
		t.a.Screen.Printf("differs  %s\n", d)
	}
	if len(differences) > 0 {
		return protocol.Errorf(protocol.HashMismatch,
			"the files that were copied back differ from the originals; if nothing changed them meanwhile, please report this as a bug")
	}
	t.a.Screen.Printf("same     what came back is what went in\n")
	return nil
}
