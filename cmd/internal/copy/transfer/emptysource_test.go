package transfer

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/protocol"
)

// syncSourceWithoutFiles: in no direction does such a source delete anything, unless that is forced.
func syncSourceWithoutFiles(t *testing.T, cfg Config) {
	ctx, plain := t.Context(), cfg
	plain.Delete = false
	must(t, cfg.Filter.Add(".DS_Store", false))
	forced := cfg
	forced.Force = true
	// The target has a file with the name of the folder "taxes/".
	for i, left := range []string{"", "lost+found/", "photos/2024/", "taxes/", ".DS_Store", "photos/.DS_Store"} {
		dir, local := t.TempDir(), writeFiles(t, t.TempDir(), "photos/1.jpg", "taxes")
		if left == "" || strings.HasSuffix(left, "/") {
			must(t, os.MkdirAll(filepath.Join(dir, left), 0o700))
		} else {
			writeFiles(t, dir, left)
		}
		source := location.Object{Bucket: "fileless", Key: fmt.Sprint(i)}
		up, within := location.Object{Bucket: "uploaded", Key: source.Key}, location.Object{Bucket: "copied", Key: source.Key}
		for to, from := range map[location.Object]string{source: dir, up: local, within: local} {
			_, err := Upload(ctx, plain, from, to)
			must(t, err)
		}
		hasObject := func(to location.Object) func(string) bool {
			return func(name string) bool {
				_, err := cfg.Client.Stat(ctx, to.Bucket, to.Below()+name)
				return err == nil
			}
		}
		for _, way := range []struct {
			name string
			run  func(Config) (Summary, error)
			has  func(name string) bool
		}{
			{"up", func(cfg Config) (Summary, error) { return Upload(ctx, cfg, dir, up) }, hasObject(up)},
			{"within", func(cfg Config) (Summary, error) { return Copy(ctx, cfg, source, within) }, hasObject(within)},
			{"down", func(cfg Config) (Summary, error) { return Download(ctx, cfg, source, local) }, func(name string) bool {
				info, err := os.Stat(filepath.Join(local, name))
				return err == nil && !info.IsDir()
			}},
		} {
			_, err := way.run(cfg)
			if protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), "--force") || !way.has("photos/1.jpg") || !way.has("taxes") {
				t.Errorf("%s from %q: not refused, or a file is gone: %v", way.name, left, err)
			}
			if _, err := way.run(forced); err != nil || way.has("photos/1.jpg") || way.has("taxes") {
				t.Errorf("%s from %q with Force: a file is left: %v", way.name, left, err)
			}
			if _, err := way.run(cfg); err != nil {
				t.Errorf("%s from %q with nothing to delete: %v", way.name, left, err)
			}
		}
	}
}
