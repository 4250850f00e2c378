//go:build unix

package atrest

import "syscall"

// deviceOf returns a number that all files of one file system share. Package mount has the same, but the SDK imports
// this package and must not need the module of that one.
func deviceOf(path string) (uint64, error) {
	var st syscall.Stat_t
	err := syscall.Stat(path, &st)
	return uint64(st.Dev), err
}
