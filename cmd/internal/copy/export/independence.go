package export

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/protocol"
)

// dataFolderMarkers have the cluster's id, in the folders of `ashlar server`, a metaserver and a blockserver.
var dataFolderMarkers = []string{"ashlar-server.json", "ashlar-meta.json", "data/ashlar-disk.json"}

// checkOutsideDataFolders refuses a folder that is lost or wiped together with the cluster's data, or in which the
// plain files of a bucket would go into a data folder.
func (w *writer) checkOutsideDataFolders(cluster []byte, buckets []string) error {
	if target.IsURL(w.Target.Name()) {
		return nil
	}
	dir := w.Target.Name()
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	folders := []string{dir}
	for _, bucket := range buckets {
		folders = append(folders, filepath.Join(dir, bucket))
	}
	for filepath.Dir(dir) != dir {
		dir = filepath.Dir(dir)
		folders = append(folders, dir)
	}
	for i, folder := range folders {
		// A client may have stored a copy of a marker in a bucket that is exported already.
		if i > 0 && i <= len(buckets) && w.hasWrittenTo(buckets[i-1]) {
			continue
		}
		if isDataFolder(folder, cluster) {
			return protocol.Errorf(protocol.PreconditionFailed,
				"an export to %s would write into the cluster's own data folder %s, and be lost with it; use a folder on another disk", w.Target.Name(), folder)
		}
	}
	return nil
}

// hasWrittenTo includes a bucket whose first copy was interrupted.
func (w *writer) hasWrittenTo(bucket string) bool {
	if w.Reader == nil {
		return false
	}
	_, err := os.Stat(filepath.Join(w.Target.Name(), journalFolder, w.folderOf(bucket)))
	return err == nil || w.manifest.Catalogs[bucket].Run > 0
}

func isDataFolder(folder string, cluster []byte) bool {
	const maxMarker = 1 << 20
	for _, marker := range dataFolderMarkers {
		file := filepath.Join(folder, marker)
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() > maxMarker {
			continue
		}
		content, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrPermission) || bytes.Contains(content, hex.AppendEncode(nil, cluster)) {
			return true
		}
	}
	return false
}

// checkOutsideCluster looks for the target's lock in the source, which works behind any proxy and any host name.
func (w *writer) checkOutsideCluster(ctx context.Context) error {
	bucket, lock := target.LockObject(w.Target)
	if bucket == "" {
		return nil
	}
	if _, err := w.Client.Stat(ctx, bucket, lock); err != nil {
		return ctx.Err()
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"%s is a bucket of the same cluster, so the export would be lost with it; use another store, or a folder on another disk", w.Target.Name())
}
