//go:build !linux

package mount

func isMountRoot(dir string) (bool, error) { return isOnOwnDevice(dir) }
