package export

import (
	"os"
	"path/filepath"
)

// maxNearby bounds the entries of a folder that FindNearby examines.
const maxNearby = 256

// FindNearby returns the folder of an export that contains the absolute path dir, or else of one directly inside dir.
// It returns "" if it finds none.
func FindNearby(dir string) string {
	for below := dir; filepath.Dir(below) != below; {
		if below = filepath.Dir(below); hasManifest(below) {
			return below
		}
	}
	folder, err := os.Open(dir + string(filepath.Separator)) // Without the separator, a named pipe would block.
	if err != nil {
		return ""
	}
	defer folder.Close()
	names, _ := folder.Readdirnames(maxNearby) // The result only improves a message.
	for _, name := range names {
		if inside := filepath.Join(dir, name); hasManifest(inside) {
			return inside
		}
	}
	return ""
}

func hasManifest(dir string) bool {
	_, plainErr := os.Stat(filepath.Join(dir, manifestPath))
	_, encryptedErr := os.Stat(filepath.Join(dir, manifestPath+ageSuffix))
	return plainErr == nil || encryptedErr == nil
}
