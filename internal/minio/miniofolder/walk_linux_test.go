package miniofolder

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// obeyPermissions takes from root the right to read everything. That holds for this thread, which ends with the test.
func obeyPermissions(t *testing.T) {
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var none [2]unix.CapUserData
	expect(t, unix.Capset(&header, &none[0]), nil)
}

func closeFolder(t *testing.T, path string) {
	expect(t, os.Chmod(path, 0o100), nil)
	t.Cleanup(func() { expect(t, os.Chmod(path, 0o700), nil) })
}

func TestWalkGoesOnAfterAnUnreadableFolder(t *testing.T) {
	folders, seen := miniotest.Unpack(t, "one-drive")
	s := open(t, folders...)
	obeyPermissions(t)
	for _, name := range []string{"plain/outer", "locked", systemFolder + "/" + identityFolder + "groups"} {
		closeFolder(t, filepath.Join(folders[0], name))
	}
	got, failed := observe(t, s)
	same(t, 2, len(failed))
	expect(t, failed["plain/outer/"], ErrDamaged)
	expect(t, failed["locked/"], ErrDamaged)
	var want []miniotest.Seen
	for _, v := range seen {
		if v.Bucket != "locked" && v.Name != "outer/inner" && v.Name != "outer/x/y" {
			want = append(want, v)
		}
	}
	same(t, want, got)
	same(t, []string{"outer/x"}, names(t, s, "plain", "outer/x"))
	same(t, []string{"outer/x/y"}, names(t, s, "plain", "outer/x/"))
	must(s.Fingerprint(t.Context()))

	// A missing group may have had a Deny.
	_, err := s.Identities(t.Context())
	expect(t, err, ErrDamaged)
}
