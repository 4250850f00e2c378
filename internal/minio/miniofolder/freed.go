package miniofolder

import (
	"os"
	"path/filepath"
	"slices"
)

const (
	// AshlarFolder is the subfolder of a drive in which Ashlar stores its data.
	AshlarFolder = "_ashlar"
	// FreedMarker is a file in each AshlarFolder. It is written before any original is deleted.
	FreedMarker = "minio-freed"
)

// HasFreedMarker reports whether an AshlarFolder has the FreedMarker.
func HasFreedMarker(folder string) bool {
	_, err := os.Lstat(filepath.Join(folder, FreedMarker))
	return err == nil
}

// IsFreed reports whether Ashlar has deleted originals. A version that the store lacks may then exist only in Ashlar.
func (s *Store) IsFreed() bool {
	return slices.ContainsFunc(s.config.Folders, func(drive string) bool { return HasFreedMarker(filepath.Join(drive, AshlarFolder)) })
}
