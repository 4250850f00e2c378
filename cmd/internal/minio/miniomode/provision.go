package miniomode

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/minio/movein"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The data folder is polled for new bucket folders for a while after startup, because hooks such as Kubernetes'
// postStart create them while the server starts.
const watchFor, watchEvery = time.Minute, 100 * time.Millisecond

// defaultBucket is a bucket to create at startup, with its initial bucket policy, which may be "".
type defaultBucket struct{ name, policy string }

func (s *Start) readDefaultBuckets(_ CommandLine, v *variables) error {
	const (
		download = `"s3:ListBucket","s3:GetObject"`
		upload   = `"s3:ListBucketMultipartUploads","s3:PutObject","s3:DeleteObject","s3:AbortMultipartUpload","s3:ListMultipartUploadParts"`
		policy   = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},` +
			`"Action":["s3:GetBucketLocation",%s],"Resource":["arn:aws:s3:::%[2]s","arn:aws:s3:::%[2]s/*"]}]}`
	)
	actionsOf := map[string]string{"": "", "none": "", "private": "", "download": download, "upload": upload, "public": download + "," + upload}
	for _, entry := range splitList(v.take("MINIO_DEFAULT_BUCKETS")) {
		name, kind, _ := strings.Cut(entry, ":")
		if err := s3.CheckBucketName(name); err != nil {
			return refuse("MINIO_DEFAULT_BUCKETS: %s", protocol.AsError(err).Detail)
		}
		b := defaultBucket{name: name}
		if actions, known := actionsOf[kind]; !known {
			s.warn("MINIO_DEFAULT_BUCKETS: bucket %s stays private, because its policy must be none, download, upload or public, not %s",
				name, protocol.Quote(kind))
		} else if actions != "" {
			b.policy = fmt.Sprintf(policy, actions, name)
		}
		s.buckets = append(s.buckets, b)
	}
	return nil
}

// Provision chooses a new store's erasure code, creates the root user and the webhooks, takes over MinIO's users and
// settings, and creates the buckets. It is idempotent. c needs the role admin.
func (s *Start) Provision(ctx context.Context, c *client.Client, log *slog.Logger) error {
	if err := s.SetRedundancy(ctx, c, log); err != nil {
		return err
	}
	if err := s.writeAlias(); err != nil {
		log.Warn("mc has not got the alias local; set it with `mc alias set`", "error", err)
	}
	if err := s.root.ensure(ctx, admin.New(c), s.move.HasMinIOData, log); err != nil {
		return err
	}
	if err := s.checkOrphans(ctx, c, log); err != nil {
		return err
	}
	s.registerWebhooks(ctx, admin.New(c), log)
	if err := s.Mover.Run(ctx, c, log); err != nil {
		return err
	}
	for _, b := range s.buckets {
		if err := b.create(ctx, c, log); err != nil {
			return err
		}
	}
	return s.createFolderBuckets(ctx, c, log)
}

// Watch copies MinIO's objects, and creates buckets for the folders that appear shortly after Provision.
func (s *Start) Watch(ctx context.Context, c *client.Client, log *slog.Logger) {
	var copying sync.WaitGroup
	defer copying.Wait()
	copying.Go(func() { s.Copy(ctx) })
	var err error
	for end := time.Now().Add(watchFor); time.Now().Before(end) && sleep.For(ctx, watchEvery); {
		err = s.createFolderBuckets(ctx, c, log)
	}
	if err != nil && ctx.Err() == nil {
		log.Warn("a folder has not become a bucket; the next start tries again", "error", err)
	}
}

// create creates the bucket with its policy. It leaves an existing bucket unchanged, so that a restart cannot make it
// public again after an operator has made it private.
func (b defaultBucket) create(ctx context.Context, c *client.Client, log *slog.Logger) error {
	setup, err := apply.Load(apply.Sources{Buckets: []string{b.name}})
	if err != nil {
		return err
	}
	done, err := setup.Ensure(ctx, c)
	for _, warning := range done.Warnings {
		log.Warn(warning)
	}
	if err != nil || len(done.Changes) == 0 {
		return err
	}
	log.Info("created a bucket", "bucket", b.name)
	if b.policy == "" {
		return nil
	}
	policy := client.Setting{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(b.policy)}
	if _, err = c.SetBucket(ctx, b.name, client.BucketChange{Settings: &client.Settings{policy}}); err != nil {
		log.Warn("a new bucket has not got its policy; set it with `mc anonymous set`", "bucket", b.name, "error", err)
	}
	return err
}

func (s *Start) createFolderBuckets(ctx context.Context, c *client.Client, log *slog.Logger) error {
	for _, w := range s.watched {
		// The server reports a failed disk, and runs without it.
		entries, _ := hung.Call(w.disk, folderTimeout, func() ([]fs.DirEntry, error) { return systemfile.ReadDirWithout(w.dir) })
		for _, e := range entries {
			path := filepath.Join(w.dir, e.Name())
			if !e.IsDir() || e.Name() == storeFolder || s.seen[path] {
				continue
			}
			if exists(filepath.Join(w.dir, disks.MinIOFolder, "buckets", e.Name())) { // A client may have deleted its copy.
				s.seen[path] = true
				continue
			}
			if strings.HasPrefix(e.Name(), movein.OldStorePrefix) || strings.HasPrefix(e.Name(), movein.SettingsPrefix) {
				log.Info("a folder was set aside; delete it when you no longer need it", "folder", path)
			} else if err := s3.CheckBucketName(e.Name()); err != nil {
				log.Warn("a folder does not become a bucket", "folder", path, "error", err)
			} else if hasFiles(path) {
				log.Warn("a folder with files is not served; if they are ordinary files, upload them with `ashlar sync` or an S3 client. "+
					"If they are MinIO's objects, copy the hidden folder "+disks.MinIOFolder+" from its volume too, and start again", "folder", path)
			} else if err := (defaultBucket{name: e.Name()}).create(ctx, c, log); err != nil {
				return err
			} else if point, _ := mount.PointOf(path); point == path {
				log.Warn("a bucket's objects are not stored on the volume at its folder; mount the volume at the data folder", "folder", path)
			}
			s.seen[path] = true
		}
	}
	return nil
}

// hasFiles reports whether dir contains any file, other than hidden ones such as .gitkeep. An unreadable folder is
// assumed to have files.
func hasFiles(dir string) bool {
	return filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && !systemfile.Is(e.Name()) {
			return fs.ErrExist
		}
		return err
	}) != nil
}
