package miniotest

import (
	"archive/tar"
	"compress/gzip"
	"embed"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

//go:embed testdata
var fixtures embed.FS

// IdentitiesFile lies beside the drives of a fixture. It has the result of [Server.ExportIdentities].
const IdentitiesFile = "identities.zip"

const seenFile = "seen.json"

// Unpack returns the drives of a store that real MinIO wrote, and what Observe saw of it. All have compression.
//
//	one-drive    2025, with KMSKey
//	four-drives  2025
//	two-pools    2023, four drives each, with KMSKey
func Unpack(t testing.TB, name string) (folders []string, seen []Seen) {
	home := t.TempDir()
	packed, err := fixtures.Open("testdata/" + name + ".tar.gz")
	check(t, err)
	plain, err := gzip.NewReader(packed)
	check(t, err)
	for archive := tar.NewReader(plain); ; {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		check(t, err)
		path := filepath.Join(home, entry.Name)
		if entry.Typeflag == tar.TypeDir {
			check(t, os.Mkdir(path, 0o700))
			continue
		}
		content, err := io.ReadAll(archive)
		check(t, err)
		check(t, os.WriteFile(path, content, 0o600))
	}
	text, err := os.ReadFile(filepath.Join(home, seenFile))
	check(t, err)
	check(t, json.Unmarshal(text, &seen))
	folders, err = filepath.Glob(filepath.Join(home, "pool*"))
	check(t, err)
	backdate(t, folders)
	return folders, seen
}
