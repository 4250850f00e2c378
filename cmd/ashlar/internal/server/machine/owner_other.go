//go:build !unix

package machine

// giveToOwner does nothing: the folder decides who owns a file.
func giveToOwner(_, _ string) error { return nil }
