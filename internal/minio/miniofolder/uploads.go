package miniofolder

import (
	"context"
	"path/filepath"
)

// UploadFolder is where each drive has the unfinished multipart uploads.
const UploadFolder = systemFolder + "/multipart"

// CountUploads returns the number of unfinished multipart uploads, as far as their folders can be read. Their names are
// unknown, because MinIO stores only a hash of each: UploadFolder/HASH/UPLOAD.
func (s *Store) CountUploads(ctx context.Context) (total int) {
	for _, drives := range s.sets {
		most := 0
		for _, d := range drives {
			if d.folder != "" {
				most = max(most, countUploads(ctx, filepath.Join(d.folder, UploadFolder)))
			}
		}
		total += most
	}
	return total
}

func countUploads(ctx context.Context, folder string) (count int) {
	for hash, err := range readFolder(folder) {
		if err != nil || ctx.Err() != nil {
			break
		}
		for upload, err := range readFolder(filepath.Join(folder, hash.Name())) {
			if err == nil && upload.IsDir() {
				count++
			}
		}
	}
	return count
}
