//go:build !unix

package app

import (
	"io/fs"
	"os"
)

// isPrivate is always false on platforms that cannot run a server.
func isPrivate(string) bool { return false }

// isOpenToOthers is always false, because on Windows every file's mode looks world-readable.
func isOpenToOthers(string, fs.FileInfo) bool { return false }

func isLockedByOther(*os.File, bool) bool { return false }

func findTemporaryFolderOfOwner(string) string { return "" }
