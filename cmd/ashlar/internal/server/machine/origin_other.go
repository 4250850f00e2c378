//go:build !linux

package machine

// identifyFile cannot tell a copy from its original here.
func identifyFile(string) string { return "" }
