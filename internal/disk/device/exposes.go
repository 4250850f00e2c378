package device

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Exposes reports whether the file secret may be readable from any physical drive that backs folder. Unlike [Of], it
// considers each drive of an array or a volume. A nonexistent path is evaluated where it would be created. The result
// is false if a path cannot be examined. Systems other than Linux compare only the file systems.
func Exposes(folder, secret string) bool {
	folder, secret = findExisting(folder), findExisting(secret)
	ofFolder, errFolder := statDevice(folder)
	ofSecret, errSecret := statDevice(secret)
	if errFolder != nil || errSecret != nil {
		return false
	}
	return ofFolder == ofSecret || overlap(listLayers(folder, true), listLayers(secret, false))
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// findExisting returns path, or the nearest folder above it that exists.
func findExisting(path string) string {
	for {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			return path
		}
		path = filepath.Dir(path)
	}
}
