package mount

import "golang.org/x/sys/unix"

// isMountRoot reports whether dir is the root of a mount. Linux reports this since version
// 5.8. On older versions, isOnOwnDevice decides.
func isMountRoot(dir string) (bool, error) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, 0, 0, &st)
	if err != nil || st.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return isOnOwnDevice(dir)
	}
	return st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, nil
}
