package transfer

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/protocol"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeFiles creates files that contain their own names.
func writeFiles(t *testing.T, dir string, names ...string) string {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, []byte(name), 0o644))
	}
	return dir
}

func wantObjects(t *testing.T, c *client.Client, bucket string, want ...string) {
	t.Helper()
	var names []string
	for e, err := range c.List(t.Context(), bucket) {
		must(t, err)
		names = append(names, e.Name)
	}
	if !slices.Equal(names, want) {
		t.Errorf("%s has %q, not %q", bucket, names, want)
	}
}

func TestSync(t *testing.T) {
	cfg := Config{Client: ashlartest.Start(t).Client(), Parallel: 8, Sync: true, Delete: true}
	t.Run("RandomTrees", func(t *testing.T) { syncRandomTrees(t, cfg) })
	t.Run("SourceInTrouble", func(t *testing.T) { syncSourceInTrouble(t, cfg) })
	t.Run("SourceWithoutFiles", func(t *testing.T) { syncSourceWithoutFiles(t, cfg) })
	t.Run("OddObjects", func(t *testing.T) { syncOddObjects(t, cfg) })
	t.Run("OtherPrograms", func(t *testing.T) { syncWithOtherPrograms(t, cfg) })
	t.Run("WrittenMeanwhile", func(t *testing.T) {
		m, err := newMover(cfg, "delete")
		must(t, err)
		must(t, m.deleteObjects(t.Context(), location.Object{Bucket: "busy"}, func(emit func(client.Object) error) error {
			listed, err := cfg.Client.Put(t.Context(), "busy", "a", strings.NewReader("old"))
			must(t, err)
			_, err = cfg.Client.Put(t.Context(), "busy", "a", strings.NewReader("new"))
			return errors.Join(err, emit(listed))
		}))
		wantObjects(t, cfg.Client, "busy", "a")
	})
}

// syncRandomTrees sends trees through two buckets into a folder. The names sort around "/", and each is a file,
// a link or a folder in turn. A dry run must count the same and change nothing, and a second run does nothing.
func syncRandomTrees(t *testing.T, cfg Config) {
	const seed = 31
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	var fill func(dir string, depth int)
	fill = func(dir string, depth int) {
		for _, name := range []string{"a", "a b", "a.é", "a0%2F*"} {
			switch path, kind := filepath.Join(dir, name), random.IntN(5); {
			case kind == 0:
				must(t, os.Symlink("a b", path))
			case kind == 1:
				must(t, os.WriteFile(path, fmt.Append(nil, random.Int()), 0o644))
			case kind < 4 && depth < 2:
				must(t, errors.Join(os.Mkdir(path, 0o755), os.Chmod(path, 0o755)))
				fill(path, depth+1)
			}
		}
	}
	first, second, back := location.Object{Bucket: "first", Key: "p"}, location.Object{Bucket: "second"}, filepath.Join(t.TempDir(), "back")
	for round := range 8 {
		dir := writeFiles(t, t.TempDir(), "top")
		fill(dir, 0)
		for i, run := range []func(Config) (Summary, error){
			func(cfg Config) (Summary, error) { return Upload(t.Context(), cfg, dir, first) },
			func(cfg Config) (Summary, error) { return Copy(t.Context(), cfg, first, second) },
			func(cfg Config) (Summary, error) { return Download(t.Context(), cfg, second, back) },
		} {
			dry := cfg
			dry.DryRun = true
			var steps [3][2]int64
			for n, cfg := range []Config{dry, cfg, cfg} {
				cfg.Failed = func(name string, err error) { t.Errorf("%s: %v", name, err) }
				s, err := run(cfg)
				must(t, err)
				steps[n] = [2]int64{s.Files + s.Links + s.Folders, s.Deleted}
			}
			if steps[0] != steps[1] || steps[2] != [2]int64{} {
				t.Errorf("round %d, way %d: copies and deletions of a dry run and two runs are %v", round, i, steps)
			}
		}
		if differences, err := localfs.Compare(t.Context(), dir, back, 10); err != nil || len(differences) > 0 {
			t.Fatalf("round %d: %v, %q", round, err, differences)
		}
	}
}

func syncSourceInTrouble(t *testing.T, cfg Config) {
	ctx, to := t.Context(), location.Object{Bucket: "trouble"}
	dir := writeFiles(t, t.TempDir(), "a", "d/b", "z")
	_, err := Upload(ctx, cfg, dir, to)
	must(t, err)
	marked := location.Object{Bucket: "marked", Key: "p"}
	_, err = Upload(ctx, cfg, t.TempDir(), marked)
	must(t, err)
	for _, source := range []string{filepath.Join(dir, "missing"), filepath.Join(dir, "a"), t.TempDir()} {
		if _, err := Upload(ctx, cfg, source, to); err == nil {
			t.Errorf("%s is accepted", source)
		}
	}
	for _, source := range []location.Object{{Bucket: "missing"}, {Bucket: "marked", Key: "missing"}, marked} {
		_, down := Download(ctx, cfg, source, dir)
		if _, err := Copy(ctx, cfg, source, to); err == nil || down == nil {
			t.Errorf("%s: %v, %v", source, down, err)
		}
	}
	if items, err := localfs.ReadItems(ctx, dir); len(items) < 3 {
		t.Errorf("the folder has %v, %v", items, err)
	}
	wantObjects(t, cfg.Client, to.Bucket, "a", "d/b", "z")

	// Not even root can read a folder whose path is too long.
	must(t, os.Remove(filepath.Join(dir, "z")))
	root, err := os.OpenRoot(dir)
	must(t, err)
	defer root.Close()
	must(t, root.MkdirAll("deep/"+strings.Repeat(strings.Repeat("x", 250)+"/", 20), 0o755))
	if s, err := Upload(ctx, cfg, dir, to); app.ExitCode(err) != app.ExitPartial || s.Deleted > 0 {
		t.Errorf("with an unreadable folder: %+v, %v", s, err)
	}
	// It may also become unreadable after the copies.
	m, err := newMover(cfg, "upload")
	must(t, err)
	m.root.path = dir
	m.root.info, err = os.Stat(dir)
	must(t, err)
	if err := m.deleteExtraObjects(ctx, to); err == nil {
		t.Error("an unreadable folder does not stop the deletions")
	}
	wantObjects(t, cfg.Client, to.Bucket, "a", "d/b", "z")

	must(t, cfg.Filter.Add("deep/", false))
	_, err = Upload(ctx, cfg, dir, to)
	must(t, err)
	wantObjects(t, cfg.Client, to.Bucket, "a", "d/b")
}

// syncOddObjects: names that are no paths fail, and then nothing is deleted. No link leads a write or a deletion
// out of the folder.
func syncOddObjects(t *testing.T, cfg Config) {
	for _, name := range []string{"../outside/new", "/abs", "both", "both/below", "link/new"} {
		_, err := cfg.Client.Put(t.Context(), "odd", name, strings.NewReader("x"))
		must(t, err)
	}
	top := writeFiles(t, t.TempDir(), "outside/kept", "target/extra")
	dir, outside := filepath.Join(top, "target"), filepath.Join(top, "outside")
	must(t, errors.Join(os.Symlink(outside, filepath.Join(dir, "link")), os.Symlink(outside, filepath.Join(dir, "other"))))
	cfg.Parallel = 1
	for range 2 {
		s, err := Download(t.Context(), cfg, location.Object{Bucket: "odd"}, dir)
		if _, gone := os.Stat(filepath.Join(dir, "extra")); app.ExitCode(err) != app.ExitPartial || s.Failed != 3 || gone != nil {
			t.Errorf("%+v, %v, %v", s, err, gone)
		}
	}
	for _, pattern := range []string{"../", "//abs", "both/"} {
		must(t, cfg.Filter.Add(pattern, false))
	}
	if s, err := Download(t.Context(), cfg, location.Object{Bucket: "odd"}, dir); err != nil || s.Deleted != 2 || s.Skipped != 2 {
		t.Errorf("%+v, %v", s, err)
	}
	if entries, err := os.ReadDir(outside); err != nil || len(entries) != 1 || entries[0].Name() != "kept" {
		t.Errorf("outside are %v, %v", entries, err)
	}
}

// syncWithOtherPrograms: objects as rclone, the AWS CLI and a console store them are copied once in each direction.
func syncWithOtherPrograms(t *testing.T, cfg Config) {
	ctx, c, dir := t.Context(), cfg.Client, t.TempDir()
	from, to := location.Object{Bucket: "foreign"}, location.Object{Bucket: "foreign2"}
	rclone := client.WithUserMetadata(map[string]string{"mtime": "1700000000.25"})
	_, err1 := c.Put(ctx, from.Bucket, "rclone", strings.NewReader(strings.Repeat("x", 100_000)), rclone)
	_, err2 := c.Put(ctx, from.Bucket, "aws", strings.NewReader("y"))
	_, err3 := c.Put(ctx, from.Bucket, "folder/", strings.NewReader(""))
	_, err4 := c.Compose(ctx, from.Bucket, "parts", slices.Repeat([]client.Source{{Bucket: from.Bucket, Name: "rclone"}}, 2), rclone)
	must(t, errors.Join(err1, err2, err3, err4))
	for _, want := range []int64{0, 4} {
		down, err1 := Download(ctx, cfg, from, dir)
		within, err2 := Copy(ctx, cfg, from, to)
		up, err3 := Upload(ctx, cfg, dir, from)
		if err := errors.Join(err1, err2, err3); err != nil || down.Skipped != want || within.Skipped != want || up.Skipped != 4 {
			t.Errorf("%v: %+v, %+v, %+v", err, down, within, up)
		}
	}
	_, err := Upload(ctx, cfg, dir, location.Object{Bucket: "own"})
	must(t, err)
	if o, err := c.Stat(ctx, "own", "rclone"); err != nil || o.UserMetadata["mtime"] != "1700000000.25" {
		t.Errorf("%v, %v", o.UserMetadata, err)
	}

	// 300,001 bytes need at least 0.2 s at this rate.
	cfg.BytesPerSecond = 1_500_000
	up, err1 := Upload(ctx, cfg, dir, location.Object{Bucket: "slow"})
	down, err2 := Download(ctx, cfg, from, t.TempDir())
	if err := errors.Join(err1, err2); err != nil || min(up.Seconds, down.Seconds) < 0.19 {
		t.Errorf("%v: %+v, %+v", err, up, down)
	}
	if _, err := Copy(ctx, cfg, from, location.Object{Bucket: from.Bucket, Key: "below"}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("a target below the source: %v", err)
	}
}
