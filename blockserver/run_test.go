package blockserver

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// runningNode is a call of Run.
type runningNode struct {
	t      *testing.T
	server atomic.Pointer[Server]
	stop   func()
}

func runNode(t *testing.T, cfg Config) *runningNode {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	n := &runningNode{t: t, stop: func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}}
	cfg.Beside = func(_ context.Context, s *Server) { n.server.Store(s) }
	go func() { ended <- Run(ctx, cfg) }()
	return n
}

// awaitDisks waits until the node is registered with this many working and missing disks.
func (n *runningNode) awaitDisks(working, missing int) (disks []*pb.DiskStatus) {
	n.t.Helper()
	wait.Until(n.t, "the disks", func() bool {
		s := n.server.Load()
		if s == nil || s.Node() == 0 {
			return false
		}
		disks = s.Status().GetDisks()
		works := slices.DeleteFunc(slices.Clone(disks), func(d *pb.DiskStatus) bool { return d.GetFailure() != "" })
		return len(works) == working && len(disks) == working+missing
	})
	return disks
}

// newTwoDisks returns the settings of a stopped node, and the folder of its second disk.
func newTwoDisks(t *testing.T) (cfg Config, second string) {
	cfg, second = configFor(t, newRegistrar(t).addr), filepath.Join(t.TempDir(), "blocks")
	cfg.Data = []store.Dir{{Path: filepath.Join(t.TempDir(), "blocks")}, {Path: second}}
	n := runNode(t, cfg)
	n.awaitDisks(2, 0)
	n.stop()
	cfg.RefuseEmpty = true // The first start would have asked for a status, which the registrar lacks.
	return cfg, second
}

func mustDo(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestLateDiskIsUsed(t *testing.T) {
	t.Parallel()
	cfg, second := newTwoDisks(t)
	mustDo(t, os.Rename(second, second+".away"))
	n := runNode(t, cfg)
	defer n.stop()
	missing := n.awaitDisks(1, 1)[1]
	if _, err := os.Stat(second); err == nil || missing.GetPath() != second {
		t.Errorf("the folder was created, or the missing disk is %v", missing)
	}
	address := n.server.Load().Addr()
	mustDo(t, os.Rename(second+".away", second))
	if back := n.awaitDisks(2, 0)[1]; !slices.Equal(back.GetDisk(), missing.GetDisk()) || n.server.Load().Addr() != address {
		t.Errorf("%s has %v in place of %v", n.server.Load().Addr(), back, missing)
	}
}

func TestWipedDiskIsNoticedAndReplaced(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cfg, second := newTwoDisks(t)
	cfg.probeEvery = 20 * time.Millisecond
	n := runNode(t, cfg)
	defer n.stop()
	wiped := n.awaitDisks(2, 0)[1].GetDisk()
	wait.Until(t, "the end of the deletion", func() bool { return os.RemoveAll(second) == nil })
	n.awaitDisks(1, 1)
	wait.Until(t, "the node to forget the disk", func() bool {
		return n.server.Load().ForgetDisk(t.Context(), &pb.ForgetDiskRequest{Disk: wiped, AcceptLoss: true}) == nil
	})
	if next := n.awaitDisks(2, 0)[1]; slices.Equal(next.GetDisk(), wiped) || next.GetPath() != second {
		t.Errorf("the new disk is %v", next)
	}
}

func TestOnlyAForgottenDiskIsReplaced(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cfg, second := newTwoDisks(t)
	mustDo(t, os.WriteFile(filepath.Join(second, "data", "ashlar-disk.json"), []byte("bit rot"), 0o600))
	n := runNode(t, cfg)
	missing := n.awaitDisks(1, 1)[1]
	mustDo(t, os.RemoveAll(second))
	mustDo(t, os.Mkdir(second, 0o700))
	wait.Until(t, "a look at the empty folder", func() bool { return strings.Contains(n.awaitDisks(1, 1)[1].GetFailure(), "is empty") })

	// A foreign file keeps the folder from being taken, also by the next start.
	notes := filepath.Join(second, "notes.txt")
	mustDo(t, os.WriteFile(notes, nil, 0o600))
	forget := &pb.ForgetDiskRequest{Disk: missing.GetDisk()}
	if err := n.server.Load().ForgetDisk(t.Context(), forget); protocol.KindOf(err) != protocol.Unavailable {
		t.Errorf("without a leader that counts the last copies: %v", err)
	}
	forget.AcceptLoss = true
	mustDo(t, n.server.Load().ForgetDisk(t.Context(), forget))
	n.stop()
	n = runNode(t, cfg)
	defer n.stop()
	n.awaitDisks(1, 0)

	mustDo(t, os.Remove(notes))
	if next := n.awaitDisks(2, 0)[1]; slices.Equal(next.GetDisk(), missing.GetDisk()) || next.GetPath() != second {
		t.Errorf("the new disk is %v", next)
	}
}

func TestNewDiskWaitsForAFailedOneWithLastCopies(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cfg, second := newTwoDisks(t)
	third := filepath.Join(t.TempDir(), "blocks")
	cfg.Data, cfg.Format = append(cfg.Data, store.Dir{Path: third}), true
	n := runNode(t, cfg)
	n.awaitDisks(3, 0)
	n.stop()
	mustDo(t, os.RemoveAll(third))
	cfg.Format = false
	var waits atomic.Bool
	cfg.Logger = slog.New(slog.NewTextHandler(textWatcher{"the new disk in " + third + " waits", &waits}, nil))
	n = runNode(t, cfg)
	defer n.stop()
	missing := n.awaitDisks(2, 1)[2]

	// The second disk takes no more writes, and no leader can say that its blocks have other copies.
	server := n.server.Load()
	failed := server.store.Disks()[1].ID
	mustDo(t, os.Mkdir(filepath.Join(second, ".ashlar-probe"), 0o700))
	mustDo(t, os.RemoveAll(filepath.Join(second, "tmp")))
	mustDo(t, os.WriteFile(filepath.Join(second, "tmp"), nil, 0o600))
	writer, seed := &node{Server: server, t: t, http: &http.Client{}}, uint64(0)
	defer writer.http.CloseIdleConnections()
	wait.Until(t, "the failure of the disk", func() bool {
		seed++
		plain := randomBytes(seed, protocol.DefaultBlockSize)
		writer.do(http.MethodPut, pathOf(plain), plain)
		return server.isRetired(failed)
	})
	mustDo(t, server.ForgetDisk(t.Context(), &pb.ForgetDiskRequest{Disk: missing.GetDisk(), AcceptLoss: true}))
	wait.Until(t, "a decision on the empty folder", func() bool { return waits.Load() || n.server.Load() != server })
	if n.server.Load() != server {
		t.Error("the node has closed the failed disk")
	}
}

// textWatcher notes that a text was written.
type textWatcher struct {
	text string
	seen *atomic.Bool
}

func (w textWatcher) Write(p []byte) (int, error) {
	if strings.Contains(string(p), w.text) {
		w.seen.Store(true)
	}
	return len(p), nil
}

func TestDiskThatLeavesWhileTheNodeClosesIsNotFormatted(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cfg, second := newTwoDisks(t)
	first := cfg.Data[0].Path
	mustDo(t, os.RemoveAll(second))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var starts atomic.Int32
	cfg.Beside = func(life context.Context, s *Server) {
		if starts.Add(1) > 1 {
			cancel()
			return
		}
		<-s.Ready()
		// The empty folder then counts as a new disk, so the node closes.
		forgotten := s.ForgetDisk(life, &pb.ForgetDiskRequest{Disk: s.store.MissingDisks()[0].ID[:], AcceptLoss: true})
		if forgotten != nil {
			t.Error(forgotten)
			cancel()
		}
		<-life.Done()
		if err := os.Rename(first, first+".away"); err != nil {
			t.Error(err)
		}
	}
	if err := Run(ctx, cfg); protocol.KindOf(err) != protocol.Disk {
		t.Errorf("Run returns %v", err)
	}
	if _, err := os.Stat(first); err == nil {
		t.Error("another node has begun in the folder of the disk")
	}
}
