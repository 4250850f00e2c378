//go:build !unix

package disks

import "io/fs"

// GiveToOwner does nothing: the folder decides who owns a file.
func GiveToOwner(_, _ string) error { return nil }

// OwnerOf returns zero, because files have no numeric owner here.
func OwnerOf(fs.FileInfo) Owner { return Owner{} }
