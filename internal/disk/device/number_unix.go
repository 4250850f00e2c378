//go:build unix

package device

import "syscall"

// statDevice returns a number that all files of one file system share.
func statDevice(path string) (uint64, error) {
	var st syscall.Stat_t
	err := syscall.Stat(path, &st)
	return uint64(st.Dev), err
}
