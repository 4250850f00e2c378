package transfer

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

func errorOfKind(k protocol.Kind) error { return fmt.Errorf("wrapped: %w", &protocol.Error{Kind: k}) }

// TestRunGoesOnUnlessAllWouldFail: an error of one item does not stop the others. An
// error that all items would meet does.
func TestRunGoesOnUnlessAllWouldFail(t *testing.T) {
	for _, c := range []struct {
		kind protocol.Kind
		ends bool
	}{{protocol.InvalidArgument, false}, {protocol.DataLost, false}, {protocol.Unavailable, false}, {protocol.Full, true}, {protocol.WrongCluster, true}} {
		var names []string
		m, err := newMover(Config{Parallel: 1, Failed: func(name string, _ error) { names = append(names, name) }}, "upload")
		if err != nil {
			t.Fatal(err)
		}
		var done atomic.Int64
		err = runWorkers(t.Context(), m, func(emit func(int) error) error {
			for i := range 100 {
				if err := emit(i); err != nil {
					return err
				}
			}
			return nil
		}, func(_ context.Context, i int) (string, error) {
			done.Add(1)
			if i == 3 {
				return "three", errorOfKind(c.kind)
			}
			return "", nil
		})
		if c.ends != (protocol.KindOf(err) == c.kind) || c.ends != (done.Load() < 100) || len(names) != 1 {
			t.Errorf("%s: %v after %d, failed %q", c.kind, err, done.Load(), names)
		}
		want := app.ExitPartial
		if c.kind == protocol.Unavailable {
			want = app.ExitUnavailable
		}
		if _, err := m.summarize(nil); app.ExitCode(err) != want {
			t.Errorf("%s: finish says %v", c.kind, err)
		}
	}
}

func TestRunStopsWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	m, err := newMover(Config{Parallel: 2, Failed: func(name string, err error) { t.Errorf("told of %s: %v", name, err) }}, "upload")
	if err != nil {
		t.Fatal(err)
	}
	err = runWorkers(ctx, m, func(emit func(int) error) error {
		for i := 0; ; i++ {
			if err := emit(i); err != nil {
				return err
			}
		}
	}, func(_ context.Context, i int) (string, error) {
		if i == 5 {
			cancel()
			return "five", context.Canceled
		}
		return "", nil
	})
	if app.ExitCode(err) != app.ExitCanceled {
		t.Fatalf("got %v", err)
	}
}

func TestParallelHasBounds(t *testing.T) {
	for _, n := range []int{-1, 0, MaxParallel + 1} {
		if _, err := newMover(Config{Parallel: n}, "upload"); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%d: %v", n, err)
		}
	}
}

// TestDownloadOfOddObjects: names below a prefix that are not valid paths do not break a
// download.
func TestDownloadOfOddObjects(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t).Client()
	for _, name := range []string{"p/plain", "p/", "p/dir/", "p/a//b", "p/plain/below", "p/x/../y"} {
		if _, err := c.Put(t.Context(), "odd", name, strings.NewReader("x")); err != nil {
			t.Fatal(err)
		}
	}
	failed := map[string]bool{}
	s, err := Download(t.Context(), Config{Client: c, Parallel: 1, Failed: func(name string, _ error) { failed[name] = true }}, location.Object{Bucket: "odd", Key: "p"}, t.TempDir())
	if app.ExitCode(err) != app.ExitPartial || s.Files != 1 || len(failed) != 4 || failed["odd/p/plain"] {
		t.Fatalf("%+v, %v, failed %v", s, err, failed)
	}
}
