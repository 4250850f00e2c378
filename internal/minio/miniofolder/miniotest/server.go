// Package miniotest makes MinIO stores for tests. [Start] runs a real MinIO on loopback, [Server.WriteHistory] fills it, and
// [Observe] records what clients see of it, or of any other S3 server. [Unpack] returns stores that were made this way
// earlier, for tests that run without MinIO.
package miniotest

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
)

// Every store has these credentials, and this static key if it has one.
const (
	RootUser     = "owner"
	RootPassword = "a-long-enough-secret"
	KMSKey       = "test-key:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
)

// FindProgram returns the path of a program such as mc.
func FindProgram(t *testing.T, name string) string {
	for _, dir := range append(filepath.SplitList(os.Getenv("ASHLAR_S3_CLIENTS")), "") {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	if _, err := exec.LookPath("micromamba"); err != nil {
		t.Skipf("%s comes from conda-forge, and this machine has no micromamba", name)
	}
	t.Fatalf("there is no %s; set ASHLAR_S3_CLIENTS=$(.ci/tools full)", name)
	return ""
}

// Releases returns the programs of the newest release and of one of 2023.
func Releases(t *testing.T) []string {
	return []string{FindProgram(t, "minio"), FindProgram(t, "minio-2023")}
}

// Config describes a server.
type Config struct {
	Program string
	// Drives is the number of drives in each pool. Zero means one, for both.
	Pools, Drives int
	// Compress compresses the objects whose names end in .txt.
	Compress, KMS bool
	// TLS is needed for SSE-C.
	TLS bool
	// Env has further variables.
	Env []string
}

// Server is a MinIO process and its drives.
type Server struct {
	URL     string
	Folders []string

	t       *testing.T
	config  Config
	home    string
	args    []string
	process *exec.Cmd
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Start returns a new, empty server that is ready.
func Start(t *testing.T, c Config) *Server {
	s := &Server{t: t, config: c, home: t.TempDir()}
	for pool := range max(c.Pools, 1) {
		stem := filepath.Join(s.home, fmt.Sprintf("pool%d-drive", pool+1))
		for drive := range max(c.Drives, 1) {
			s.Folders = append(s.Folders, fmt.Sprint(stem, drive+1))
		}
		if c.Drives > 1 {
			s.args = append(s.args, fmt.Sprintf("%s{1...%d}", stem, c.Drives))
		} else {
			s.args = append(s.args, stem+"1")
		}
	}
	if c.TLS {
		s.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test",
			"-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "private.key", "-out", "public.crt")
		s.args = append([]string{"--certs-dir", s.home}, s.args...)
	}
	t.Cleanup(func() { s.end(os.Kill) })
	s.Restart()
	return s
}

// Restart starts the server again, with a new URL.
func (s *Server) Restart() {
	s.Stop()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(s.t, err)
	check(s.t, l.Close())
	address := l.Addr().String()
	s.URL = "http://" + address
	if s.config.TLS {
		s.URL = "https://" + address
	}
	p := exec.Command(s.config.Program, append([]string{"server", "--quiet", "--address", address}, s.args...)...)
	p.Env = append([]string{
		"HOME=" + s.home, "AWS_EC2_METADATA_DISABLED=true", "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CI_CD=on",
		"MINIO_ROOT_USER=" + RootUser, "MINIO_ROOT_PASSWORD=" + RootPassword,
	}, s.config.Env...)
	if s.config.Compress {
		p.Env = append(p.Env, "MINIO_COMPRESSION_ENABLE=on", "MINIO_COMPRESSION_ALLOW_ENCRYPTION=on", "MINIO_COMPRESSION_EXTENSIONS=.txt")
	}
	if s.config.KMS {
		p.Env = append(p.Env, "MINIO_KMS_SECRET_KEY="+KMSKey)
	}
	p.Dir, p.Stdout, p.Stderr = s.home, s.t.Output(), s.t.Output()
	check(s.t, p.Start())
	s.process = p
	s.Await("minio/admin/v3/list-canned-policies")
	wait.Until(s.t, "MinIO is healthy", s.isHealthy)
}

// isHealthy is false while the newest release loads the settings of its buckets. That of 2023 refuses a signed request.
func (s *Server) isHealthy() bool {
	response, err := httpClient.Get(s.URL + "/minio/health/cluster/read")
	return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
}

// Await waits until a GET of target succeeds. After a start, MinIO responds before it has loaded its users.
func (s *Server) Await(target string) {
	wait.Until(s.t, "MinIO serves "+target, func() bool {
		_, _, err := s.client().try(http.MethodGet, target, nil)
		return err == nil
	})
}

// Stop ends the process, if it runs.
func (s *Server) Stop() {
	s.end(os.Interrupt)
	backdate(s.t, s.Folders)
}

// backdate makes MinIO's last sign of life a minute older, so that a reader does not wait for the next one.
func backdate(t testing.TB, folders []string) {
	for _, folder := range folders {
		for _, pattern := range []string{"tmp", "tmp/*"} {
			paths, err := filepath.Glob(filepath.Join(folder, ".minio.sys", pattern))
			check(t, err)
			for _, path := range paths {
				check(t, os.Chtimes(path, time.Time{}, time.Now().Add(-time.Minute)))
			}
		}
	}
}

func (s *Server) end(signal os.Signal) {
	if s.process != nil {
		httpClient.CloseIdleConnections()
		_ = s.process.Process.Signal(signal) // It may have ended by itself.
		_ = s.process.Wait()
		s.process = nil
	}
}

// MC runs mc, whose alias for the server is "m".
func (s *Server) MC(args ...string) {
	s.t.Helper()
	s.run("mc", append([]string{"--insecure", "--config-dir", "mc"}, args...)...)
}

func (s *Server) run(program string, args ...string) {
	s.t.Helper()
	c := exec.CommandContext(s.t.Context(), FindProgram(s.t, program), args...)
	c.Dir = s.home
	c.Env = []string{
		"HOME=" + s.home, "PATH=" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true",
		"MC_HOST_m=" + strings.Replace(s.URL, "//", "//"+RootUser+":"+RootPassword+"@", 1),
	}
	out, err := c.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
}
