//go:build scenarios

package browser

import (
	"testing"

	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// TestMovingBucket opens a bucket of which one part has moved in from MinIO.
func TestMovingBucket(t *testing.T) { runScript(t, "moving.mjs") }

// startPausedMove starts a server on a drive that MinIO has written.
func (s *site) startPausedMove() server.Started {
	folders, _ := miniotest.Unpack(s.t, "one-drive")
	s.first = server.NewMachine(s.t, ashlar, nil)
	s.first.Env = append(s.first.Env, "MINIO_ROOT_USER="+miniotest.RootUser, "MINIO_ROOT_PASSWORD="+miniotest.RootPassword,
		"MINIO_KMS_SECRET_KEY="+miniotest.KMSKey, "ASHLAR_MINIO_MOVE=pause")
	s.first.LaunchRole("minio", "server", "--address", "127.0.0.1:0", "--console-address", "127.0.0.1:0", "-o", "json", folders[0])
	started := s.first.Await()
	started.AccessKey, started.SecretKey = miniotest.RootUser, miniotest.RootPassword
	return started
}
