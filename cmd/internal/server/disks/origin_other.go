//go:build !linux

package disks

// identifyFile cannot tell a copy from its original here.
func identifyFile(string) string { return "" }
