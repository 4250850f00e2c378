package metaserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/protocol"
)

// No cluster begins in a folder whose disk may be missing. And a failed start leaves no
// folder behind that looks like one.
func TestAMissingDiskIsNoNewCluster(t *testing.T) {
	tier.NeedLinux(t, "/proc")
	used := t.TempDir()
	if err := os.WriteFile(filepath.Join(used, identityFile+".tmp"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	formatted := t.TempDir()
	if err := os.Mkdir(filepath.Join(formatted, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	fresh := filepath.Join(t.TempDir(), "a", "b")
	for dir, refused := range map[string]bool{t.TempDir(): true, formatted: true, used: false, fresh: false, "/proc": false} {
		err := refuseUnmounted(dir)
		if (protocol.KindOf(err) == protocol.InvalidArgument) != refused || !refused && err != nil {
			t.Errorf("%s: %v", dir, err)
		}
		if refused && (!strings.Contains(err.Error(), "--format") || !strings.Contains(err.Error(), "remove the empty folder") || !strings.Contains(err.Error(), "--join")) {
			t.Errorf("%v names no way on", err)
		}
	}
	for _, how := range []Config{{Bootstrap: true}, {RestoreFrom: "backup", RestoreGeneration: 2}} {
		how.Dir = t.TempDir()
		how.RefuseEmpty = true
		if _, err := loadOrCreateIdentity(t.Context(), how, ports{}); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "--format") {
			t.Errorf("%+v: %v", how, err)
		}
	}
	id, err := loadOrCreateIdentity(t.Context(), Config{Dir: fresh, Bootstrap: true, RefuseEmpty: true}, ports{})
	if err != nil {
		t.Fatal(err)
	}
	if again, err := loadIdentity(fresh); err != nil || again.Server != id.Server {
		t.Errorf("%+v, %v", again, err)
	}
	if left, err := os.ReadDir(filepath.Dir(fresh)); err != nil || len(left) != 1 {
		t.Errorf("beside the new folder there is %v, %v", left, err)
	}
	if mounted, err := mount.IsPoint("/proc"); err != nil || !mounted {
		t.Errorf("/proc is a mount point: %v, %v", mounted, err)
	}
}

// No cluster begins in a new folder below a mount point without its disk.
func TestAMissingDiskAbove(t *testing.T) {
	tier.NeedLinux(t, "/proc")
	t.Parallel()
	place := filepath.Join(t.TempDir(), "a disk")
	if err := os.Mkdir(place, 0o700); err != nil {
		t.Fatal(err)
	}
	table := filepath.Join(t.TempDir(), "fstab")
	lines := "# comment\n/dev/vda1 / ext4 defaults 0 1\nnone none swap sw 0 0\nproc /proc proc defaults 0 0\n/dev/vdb1 " + strings.ReplaceAll(place, " ", `\040`) + " ext4 defaults 0 2\n"
	if err := os.WriteFile(table, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	links := t.TempDir()
	for name, to := range map[string]string{"disk": place, "meta0": filepath.Join(place, "meta0"), "loop": "loop", "above": filepath.Dir(place)} {
		if err := os.Symlink(to, filepath.Join(links, name)); err != nil {
			t.Fatal(err)
		}
	}
	for dir, refused := range map[string]bool{
		filepath.Join(place, "meta0"): true, filepath.Join(place, "a", "b"): true,
		filepath.Join(links, "disk", "meta0"): true, filepath.Join(links, "meta0"): true,
		place + "-beside": false, "/proc/meta0": false, "/srv/meta0": false,
	} {
		err := refuseBelowUnmounted(dir, table, mount.Now)
		if (protocol.KindOf(err) == protocol.InvalidArgument) != refused || refused && !strings.Contains(err.Error(), "--format") {
			t.Errorf("%s: %v", dir, err)
		}
	}
	if err := refuseBelowUnmounted(filepath.Join(links, "loop"), table, mount.Now); protocol.KindOf(err) != protocol.Disk {
		t.Errorf("a link to itself: %v", err)
	}
	for _, linked := range []string{filepath.Join(links, "above", "a disk"), filepath.Join(links, "disk")} {
		other := filepath.Join(t.TempDir(), "fstab")
		if err := os.WriteFile(other, []byte("/dev/vdb1 "+strings.ReplaceAll(linked, " ", `\040`)+" ext4 defaults 0 2\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{linked, place} {
			if err := refuseBelowUnmounted(filepath.Join(dir, "meta0"), other, mount.Now); protocol.KindOf(err) != protocol.InvalidArgument {
				t.Errorf("the table names %s, the folder is in %s: %v", linked, dir, err)
			}
		}
	}
	if err := refuseBelowUnmounted(filepath.Join(place, "meta0"), table+"-missing", mount.Now); err != nil {
		t.Errorf("without a table: %v", err)
	}
}

// A file system whose server is gone answers nobody. So a start looks at none that the new
// folder is not on. Here, a look would find a link and refuse the folder.
func TestOtherFileSystemsAreLeftAlone(t *testing.T) {
	t.Parallel()
	base, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	here, nas := filepath.Join(base, "here"), filepath.Join(base, "nas")
	table, now := filepath.Join(base, "fstab"), filepath.Join(base, "mountinfo")
	lines := func(format string, places ...string) (all []byte) {
		for _, p := range places {
			all = fmt.Appendf(all, format, p)
		}
		return all
	}
	sub := filepath.Join(nas, "sub")
	if err := errors.Join(
		os.Mkdir(here, 0o700), os.Mkdir(nas, 0o700), os.Symlink(here, sub),
		os.WriteFile(table, lines("nas:/ %s nfs defaults 0 0\n", nas, sub), 0o600),
		os.WriteFile(now, lines("36 35 0:50 / %s rw - nfs nas:/ rw\n", nas), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(here, "meta0")
	if err := refuseBelowUnmounted(dir, table, now); err != nil {
		t.Errorf("with the file system mounted: %v", err)
	}
	if err := refuseBelowUnmounted(dir, table, now+"-missing"); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("with nothing mounted: %v", err)
	}
	if err := refuseBelowUnmounted(filepath.Join(nas, "beside", "meta0"), table, now); err != nil {
		t.Errorf("on the file system itself: %v", err)
	}
}
