package export

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// maxNearby bounds the entries of a folder that FindNearby examines.
const maxNearby = 256

var manifestNames = []string{manifestPath, manifestPath + ageSuffix, copyOf(manifestPath), copyOf(manifestPath + ageSuffix)}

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
	return slices.ContainsFunc(manifestNames, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// checkNotNested refuses a new export inside another, whose runs could move or prune its files.
func (w *writer) checkNotNested(ctx context.Context) error {
	if outer := w.Target.FindParent(ctx, manifestNames); outer != "" {
		return protocol.Errorf(protocol.PreconditionFailed,
			"the target %s must not be inside the export in %s; name that export instead (--bucket chooses buckets), or a target outside it",
			w.Target.Name(), outer)
	}
	return nil
}
