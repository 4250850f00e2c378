//go:build scenarios

package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// tryFunc runs the command of a deployment, and returns all that it has printed.
type tryFunc func(args ...string) (string, error)

func (try tryFunc) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := try(args...)
	if err != nil {
		t.Fatalf("ashlar %q: %v: %s", args, err, out)
	}
	return out
}

func (try tryFunc) await(t *testing.T, part string, args ...string) string {
	t.Helper()
	var out string
	if !wait.For(func() bool {
		out, _ = try(args...)
		return strings.Contains(out, part)
	}) {
		t.Fatalf("ashlar %q has not printed %q:\n%s", args, part, out)
	}
	return out
}

func tryOn(m *Machine) tryFunc {
	return func(args ...string) (string, error) {
		out, err := m.Command(args...).CombinedOutput()
		return string(out), err
	}
}

// writeRandomFiles returns a folder with files of 256 KiB that do not compress.
func writeRandomFiles(t *testing.T, mebibytes int) string {
	dir := t.TempDir()
	for i := range 4 * mebibytes {
		must(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), randomBytes(256<<10), 0o600))
	}
	return dir
}

func TestAStoreThatMoreCopiesHaveFilledTakesWritesAgain(t *testing.T) {
	tier.Need(t, tier.Full)
	released := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	t.Run("ashlar server", func(t *testing.T) {
		m, args := newMachines(t, "one")[0], []string{"a=32MiB", "b=32MiB", "c=32MiB", "--metadata-dir", "meta"}
		t.Parallel()
		m.SetBinary(released)
		m.Start(args...)
		awaitStatus(m, "three nodes", func(s status) bool { return s.hasCopies(3) })
		fillAndRecover(t, tryOn(m), func() {
			m.Stop()
			m.SetBinary(ashlar)
			m.Start(args...)
		})
	})
	t.Run("separate roles", func(t *testing.T) {
		needMachines(t)
		t.Parallel()
		disks := map[string]int64{"block-1": 32 << 20, "block-2": 32 << 20, "block-3": 32 << 20}
		c, ctx := cluster.StartTest(t, cluster.Config{Binary: released, Released: true, Disks: disks})
		try := func(args ...string) (string, error) {
			out, err := c.Command(ctx, args...).CombinedOutput()
			return string(out), err
		}
		fillAndRecover(t, try, func() { must(t, c.Install(ctx, ashlar)) })
	})
}

func fillAndRecover(t *testing.T, try tryFunc, upgrade func()) {
	files, back := writeRandomFiles(t, 40), t.TempDir()
	probe := filepath.Join(t.TempDir(), "probe")
	put := func(args ...string) (string, error) {
		must(t, os.WriteFile(probe, randomBytes(20<<10), 0o600))
		return try(args...)
	}
	try.run(t, "bucket", "create", "docs")
	try.run(t, "bucket", "create", "cache", "--copies", "1", "--versioning", "enabled")
	try.run(t, "cp", "-r", files, "ashlar://cache/")
	before := try.run(t, "ls", "-r", "--versions", "cache")
	try.run(t, "bucket", "set", "cache", "--copies", "3")
	tryFunc(put).await(t, "is full", "put", probe, "docs/probe")

	upgrade()
	try.await(t, "the replication factor 3 of bucket cache needs about", "doctor")
	lower := []string{"bucket", "set", "cache", "--copies", "1"}
	try.await(t, "ashlar cluster upgrade finalize", lower...)
	try.run(t, "cluster", "upgrade", "finalize")
	try.await(t, "--accept-less-redundancy", lower...)
	expect(t, try.run(t, append(lower, "--accept-less-redundancy")...), "from 3 copies to 1 copy", "frees about")
	wait.Until(t, "a write to the other bucket", func() bool {
		_, err := put("put", probe, "docs/probe")
		return err == nil
	})
	// Now the same mistake is refused.
	try.await(t, "fit beside the space that is kept for clients", "bucket", "set", "cache", "--copies", "3")

	if after := try.run(t, "ls", "-r", "--versions", "cache"); after != before {
		t.Errorf("the versions were\n%s\nand are\n%s", before, after)
	}
	try.run(t, "cp", "-r", "ashlar://cache/", back)
	names, err := os.ReadDir(files)
	must(t, err)
	for _, name := range names {
		if readFile(t, filepath.Join(files, name.Name())) != readFile(t, filepath.Join(back, name.Name())) {
			t.Fatalf("object %s has other bytes", name.Name())
		}
	}
}

func TestASecondDiskThatIsTooSmallWaits(t *testing.T) {
	m := newMachines(t, "one")[0]
	t.Parallel()
	try, files := tryOn(m), writeRandomFiles(t, 20)
	m.Start("large=100MiB", "--metadata-dir", "meta", "--buckets", "docs")
	try.run(t, "cp", "-r", files, "ashlar://docs/")
	m.Stop()
	m.Start("large=100MiB", "small=16MiB", "--metadata-dir", "meta")
	expect(t, try.await(t, "is not used yet", "doctor"), "from 1 copy to 2 copies", "cluster set --copies 1")
	try.run(t, "cp", "-r", writeRandomFiles(t, 20), "ashlar://docs/more/")
	try.run(t, "cluster", "set", "--copies", "1")
	awaitStatus(m, "the small disk adds capacity", func(s status) bool {
		return s.hasCopies(1) && len(s.Blockservers) == 2 && s.Blockservers[1].State == "up"
	})
}
