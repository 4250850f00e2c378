// Package systemfile recognizes the files that file systems, NAS software and file managers put into any folder. Servers
// ignore them, so a folder with nothing else counts as empty.
package systemfile

import (
	"os"
	"slices"
	"strings"
)

var names = []string{
	"lost+found", "aquota.user", "aquota.group", "snapraid.content", "snapraid.content.lock", "cachedir.tag",
	"thumbs.db", "desktop.ini", "$recycle.bin", "system volume information", "network trash folder", "temporary items", "icon\r",
}

// Is reports whether name is a file or folder that system software creates by itself, like .DS_Store, @eaDir, #recycle
// or Thumbs.db.
func Is(name string) bool {
	return strings.IndexAny(name, ".@#") == 0 || slices.Contains(names, strings.ToLower(name))
}

// ReadDirWithout is os.ReadDir without system-generated entries such as .DS_Store (see Is).
func ReadDirWithout(dir string) ([]os.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e os.DirEntry) bool { return Is(e.Name()) }), err
}
