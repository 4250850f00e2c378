package miniofolder

import (
	"cmp"
	"errors"
	"io/fs"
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
	// Closed is set if Path is empty, and this folder in what may be a bucket cannot be read for lack of permission.
	Closed string
}

// FindOrphan searches a folder that lacks .minio.sys. It skips the subfolders that are hidden or begin with an underscore,
// which no bucket does. The objects of FS mode are ordinary files, so it finds only their drive.
func FindOrphan(folder string) Orphan {
	closed := ""
	for entry, err := range readFolder(folder) {
		if err != nil {
			break
		}
		if !entry.IsDir() || strings.ContainsAny(entry.Name()[:1], "._") {
			continue
		}
		left := maxSearched
		found := searchOrphan(filepath.Join(folder, entry.Name()), &left)
		if found.Path != "" {
			return found
		}
		if isBucketName(entry.Name()) {
			closed = cmp.Or(closed, found.Closed)
		}
	}
	return Orphan{Closed: closed}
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
	closed := ""
	for entry, err := range readFolder(folder) {
		*left--
		if errors.Is(err, fs.ErrPermission) {
			closed = folder
		}
		if err != nil || *left < 0 {
			break
		}
		if !entry.IsDir() {
			continue
		}
		found := searchOrphan(filepath.Join(folder, entry.Name()), left)
		if found.Path != "" {
			return found
		}
		closed = cmp.Or(closed, found.Closed)
	}
	return Orphan{Closed: closed}
}
