//go:build scenarios

package exports_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
)

var binary string

func TestMain(m *testing.M) {
	os.Exit(cluster.Main(func(built string) int {
		binary = built
		return m.Run()
	}))
}

// shell runs scripts beside a cluster. Its folder "originals" has the objects of the bucket "photos".
type shell struct {
	*testing.T
	client *client.Client
	dir    string
	env    []string
}

func newShell(t *testing.T) *shell {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	tier.NeedProgram(t, "rclone")
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	s := newShellBeside(t, c)
	s.run("touch .rclone.conf; ashlar bucket create photos --versioning enabled")
	return s
}

func newShellBeside(t *testing.T, c *ashlartest.Cluster) *shell {
	s := &shell{T: t, client: c.Client(), dir: t.TempDir()}
	s.check(os.Symlink(binary, filepath.Join(s.dir, "ashlar")))
	s.env = []string{
		"HOME=" + s.dir, "TMPDIR=" + t.TempDir(), "PATH=" + s.dir + ":" + os.Getenv("PATH"), "ASHLAR_ENDPOINTS=" + strings.Join(c.Endpoints(), ","),
		"AWS_EC2_METADATA_DISABLED=true", "AWS_ACCESS_KEY_ID=" + otherstores.KeyID, "AWS_SECRET_ACCESS_KEY=" + otherstores.Secret,
	}
	return s
}

func (s *shell) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// addRemote tells rclone about an S3 store.
func (s *shell) addRemote(name, endpoint string) {
	for _, setting := range []string{
		"TYPE=s3", "PROVIDER=Other", "ENDPOINT=" + endpoint, "ACCESS_KEY_ID=" + otherstores.KeyID, "SECRET_ACCESS_KEY=" + otherstores.Secret,
		"NO_CHECK_BUCKET=true",
	} {
		s.env = append(s.env, "RCLONE_CONFIG_"+strings.ToUpper(name)+"_"+setting)
	}
}

// put stores an object, and its original with the same date. The name and the size decide the content.
func (s *shell) put(name string, size int) error {
	content, seed := make([]byte, size), [32]byte{byte(size)}
	copy(seed[1:], name)
	_, _ = rand.NewChaCha8(seed).Read(content)
	if _, err := s.client.Put(s.Context(), "photos", name, bytes.NewReader(content)); err != nil {
		return err
	}
	o, err := s.client.Stat(s.Context(), "photos", name)
	path := filepath.Join(s.dir, "originals", name)
	return errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600), os.Chtimes(path, o.Modified, o.Modified))
}

func (s *shell) command(script string) *exec.Cmd {
	cmd := exec.CommandContext(s.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = s.dir, s.env
	return cmd
}

// expect runs a script, whose output must match all patterns.
func (s *shell) expect(code int, script string, patterns ...string) {
	s.Helper()
	cmd := s.command(script)
	out, err := cmd.CombinedOutput()
	if s.Logf("$ %s\n%s", script, out); cmd.ProcessState.ExitCode() != code {
		s.Fatalf("want exit code %d: %v", code, err)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).Match(out) {
			s.Fatalf("the output must match %q", pattern)
		}
	}
}

func (s *shell) run(script string, patterns ...string) {
	s.Helper()
	s.expect(0, script, patterns...)
}
