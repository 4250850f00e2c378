// Package otherstores starts a real MinIO, SeaweedFS or rclone on loopback, and stand-ins for clouds. The programs come from the folders in
// ASHLAR_S3_CLIENTS, or from PATH.
package otherstores

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// Each store has this key, and this empty bucket.
const (
	KeyID  = "other"
	Secret = "other-secret"
	Bucket = "backup"
)

// Each runs a subtest of the full tier with each store.
func Each(t *testing.T, test func(t *testing.T, endpoint string)) {
	tier.Need(t, tier.Full)
	t.Run("MinIO", func(t *testing.T) { test(t, StartMinIO(t)) })
	t.Run("SeaweedFS", func(t *testing.T) { test(t, startSeaweedFS(t)) })
}

// StartMinIO returns the URL of a new server.
func StartMinIO(t *testing.T) string {
	address := "127.0.0.1:" + ChoosePorts(t, 1)[0]
	Start(t, t.TempDir(), "minio", "server", "--quiet", "--address", address, "data")
	return awaitBucket(t, "http://"+address)
}

// StartRclone returns the URL of a new `rclone serve s3`, which ignores the subresources that it does not know.
func StartRclone(t *testing.T) string {
	home, address := t.TempDir(), "127.0.0.1:"+ChoosePorts(t, 1)[0]
	if err := os.Mkdir(filepath.Join(home, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	Start(t, home, "rclone-server", "serve", "s3", "--addr", address, "--auth-key", KeyID+","+Secret, "data")
	return awaitBucket(t, "http://"+address)
}

func startSeaweedFS(t *testing.T) string {
	home, ports := t.TempDir(), ChoosePorts(t, 8)
	// Without these files, weed reads those in /etc.
	for name, text := range map[string]string{
		"s3.json":    fmt.Sprintf(`{"identities":[{"name":"test","credentials":[{"accessKey":%q,"secretKey":%q}],"actions":["Admin"]}]}`, KeyID, Secret),
		"filer.toml": "[leveldb2]\nenabled = true\ndir = \"filer\"\n", "master.toml": "", "security.toml": "", "notification.toml": "", "credential.toml": "",
	} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	args := []string{
		"-config_dir=" + home, "-logtostderr", "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=" + home, "-master.peers=none",
		"-master.telemetry=false", "-volume.max=32", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock",
	}
	for i, role := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, "-"+role+".port="+ports[2*i], "-"+role+".port.grpc="+ports[2*i+1])
	}
	Start(t, home, "weed", args...)
	return awaitBucket(t, "http://127.0.0.1:"+ports[0])
}

// ChoosePorts returns ports that are free on loopback.
func ChoosePorts(t *testing.T, count int) (ports []string) {
	for range count {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		ports = append(ports, strconv.Itoa(l.Addr().(*net.TCPAddr).Port))
	}
	return ports
}

// FindProgram returns the path of a program such as mc.
func FindProgram(t *testing.T, name string) string { return miniotest.FindProgram(t, name) }

// Start runs a program in the folder home, until the test ends.
func Start(t *testing.T, home, program string, args ...string) {
	server := exec.Command(FindProgram(t, program), args...)
	server.Env = []string{
		"HOME=" + home, "AWS_EC2_METADATA_DISABLED=true",
		"MINIO_ROOT_USER=" + KeyID, "MINIO_ROOT_PASSWORD=" + Secret, "MINIO_UPDATE=off", "MINIO_BROWSER=off",
	}
	server.Dir, server.Stdout, server.Stderr = home, t.Output(), t.Output()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = server.Process.Kill(), server.Wait() })
}

func awaitBucket(t *testing.T, endpoint string) string {
	wait.Until(t, "the store has created a bucket", func() bool { return CreateBucket(t, endpoint) })
	store, err := remote.New(remote.Config{Endpoint: endpoint, KeyID: KeyID, Secret: Secret, Region: "us-east-1"})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	w := remote.Writer{Store: store, Bucket: Bucket}
	wait.Until(t, "the store accepts objects", func() bool {
		return w.Put(t.Context(), "probe", "", []byte("x")) == nil && w.Delete(t.Context(), "probe") == nil
	})
	return endpoint
}

// CreateBucket tries once to create Bucket, and reports whether it exists.
func CreateBucket(t *testing.T, endpoint string) bool {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, endpoint+"/"+Bucket, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	sigv4.Sign(r, KeyID, Secret, "us-east-1", "", time.Now())
	response, err := http.DefaultClient.Do(r)
	return err == nil && response.Body.Close() == nil && (response.StatusCode == http.StatusOK || response.StatusCode == http.StatusConflict)
}
