package miniofolder

import (
	"path/filepath"
	"strings"
)

// maxSearched bounds the entries that FindOrphan reads in each subfolder. In a bucket, the first few lead to an object.
const maxSearched = 2000

// Orphan is data of MinIO in a folder that is not one of its drives.
type Orphan struct {
	// Path is the metadata file of an object, or with IsDrive a drive further down. It is empty if there is no orphan.
	Path    string
	IsDrive bool
}

// FindOrphan searches a folder that lacks .minio.sys. It skips the subfolders that are hidden or begin with an underscore,
// which no bucket does. The objects of FS mode are ordinary files, so it finds only their drive.
func FindOrphan(folder string) Orphan {
	for entry, err := range readFolder(folder) {
		if err != nil {
			break
		}
		if !entry.IsDir() || strings.ContainsAny(entry.Name()[:1], "._") {
			continue
		}
		left := maxSearched
		if found := searchOrphan(filepath.Join(folder, entry.Name()), &left); found.Path != "" {
			return found
		}
	}
	return Orphan{}
}

func searchOrphan(folder string, left *int) Orphan {
	if isFile(formatPath(folder)) {
		return Orphan{Path: folder, IsDrive: true}
	}
	for _, name := range []string{metaFile, "xl.json"} {
		if path := filepath.Join(folder, name); isFile(path) {
			return Orphan{Path: path}
		}
	}
	for entry, err := range readFolder(folder) {
		*left--
		if err != nil || *left < 0 {
			break
		}
		if !entry.IsDir() {
			continue
		}
		if found := searchOrphan(filepath.Join(folder, entry.Name()), left); found.Path != "" {
			return found
		}
	}
	return Orphan{}
}
