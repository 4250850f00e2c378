package miniomode

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/minio/movein"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol"
)

// refuseOrphans keeps a new store from starting empty beside MinIO's objects that no move would find.
func (s *Start) refuseOrphans(CommandLine, *variables) error {
	if s.move.HasMinIOData || disks.HasAnyStore(s.Disks) {
		return nil
	}
	for _, w := range s.watched {
		switch orphan := miniofolder.FindOrphan(w.dir); {
		case orphan.Path != "":
			return describeOrphan(w.dir, orphan)
		case orphan.Closed != "":
			return protocol.Errorf(protocol.PreconditionFailed,
				"%s may have objects of MinIO, but the server's user may not read it; give it to that user with `chown -R`, or move it out of %s",
				orphan.Closed, w.dir)
		}
		if err := s.refuseBucketFiles(w.dir); err != nil {
			return err
		}
	}
	return nil
}

// refuseBucketFiles is for the objects of FS mode. They are ordinary files, so only MINIO_DEFAULT_BUCKETS tells their folder
// from one with certificates or scripts.
func (s *Start) refuseBucketFiles(dir string) error {
	for _, b := range s.buckets {
		path := filepath.Join(dir, b.name)
		if info, err := os.Lstat(path); err == nil && info.IsDir() && hasFiles(path) {
			return protocol.Errorf(protocol.PreconditionFailed,
				"%s has files, but the bucket %s of MINIO_DEFAULT_BUCKETS would be empty. If they are MinIO's objects, copy the hidden folder %s "+
					"from MinIO's volume, which `cp -r OLD/*` leaves out. Otherwise, or if that is lost, move the folder out of %s, start again, "+
					"and upload the files with `ashlar sync` or an S3 client",
				path, b.name, disks.MinIOFolder, dir)
		}
	}
	return nil
}

// checkOrphans is for a store that is older than the objects beside it. If clients use the store, it only logs them.
func (s *Start) checkOrphans(ctx context.Context, c *client.Client, log *slog.Logger) error {
	if s.move.HasMinIOData {
		return nil
	}
	for _, w := range s.watched {
		// The server reports a failed disk, and runs without it.
		orphan, _ := hung.Call(&hung.Guard{}, folderTimeout, func() (miniofolder.Orphan, error) { return miniofolder.FindOrphan(w.dir), nil })
		if orphan.Path == "" {
			continue
		}
		if hasMoved, err := movein.HasMoved(ctx, c); hasMoved || err != nil {
			return err
		}
		switch isUsed, err := hasObjects(ctx, c); {
		case err != nil:
			return err
		case !isUsed:
			return describeOrphan(w.dir, orphan)
		}
		log.Error("MinIO's objects are not served", "error", describeOrphan(w.dir, orphan))
		break
	}
	return nil
}

func hasObjects(ctx context.Context, c *client.Client) (bool, error) {
	for b, err := range c.ListBuckets(ctx) {
		if err != nil {
			return false, err
		}
		if b.Name == protocol.GatewayBucket || b.Name == protocol.BackupBucket {
			continue
		}
		for range c.ListVersions(ctx, b.Name, client.WithPageSize(1)) {
			return true, nil // A bucket whose policy refuses the listing is in use too.
		}
	}
	return false, nil
}

func describeOrphan(dir string, orphan miniofolder.Orphan) error {
	cause := fmt.Sprintf("%s has objects of MinIO, such as %s, but not the hidden folder %s with their settings and users, which `cp -r OLD/*` leaves out; "+
		"copy that from MinIO's volume. If it is lost, start MinIO once with its former command line, which creates it without settings and users",
		dir, orphan.Path, disks.MinIOFolder)
	if orphan.IsDrive {
		cause = fmt.Sprintf("MinIO's data is in %s, not in %s; name that as the data folder, or mount it there", orphan.Path, dir)
	}
	return protocol.Errorf(protocol.PreconditionFailed, "%s. To start without this data, move it out of %s", cause, dir)
}
