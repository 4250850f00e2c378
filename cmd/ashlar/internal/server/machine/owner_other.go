//go:build !unix

package machine

import "io/fs"

// giveToOwner does nothing: the folder decides who owns a file.
func giveToOwner(_, _ string) error { return nil }

func ownerOf(fs.FileInfo) owner { return owner{} }
