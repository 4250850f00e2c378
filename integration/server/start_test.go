//go:build scenarios

package server

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// One command makes a store of an empty folder. It stays the same store, with more disks and other paths.
func TestTheSameStoreAtEveryStart(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	must(t, os.Mkdir(filepath.Join(m.Dir, "a"), 0o700))
	first := m.Start("a")
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Write(c, 4)
	expect(t, m.Run("ls", "load"), "1", "4")
	stranger := m.S3(first, s3.OneKey{ID: first.AccessKey, Secret: "guessed"})
	if a, err := stranger.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/load/1"}); err != nil || a.Status != http.StatusForbidden {
		t.Errorf("a wrong secret: %+v, %v", a, err)
	}
	other := NewMachine(t, ashlar, nil)
	expect(t, other.Refused(filepath.Join(m.Dir, "a")), "in use by another")
	m.Kill()

	must(t, os.Rename(filepath.Join(m.Dir, "a"), filepath.Join(m.Dir, "moved")))
	expect(t, m.Refused("a"), "was a disk of cluster "+first.Cluster, "--format")
	second := m.Start("b", "moved")
	if second.Cluster != first.Cluster || second.SecretKey != "" || len(second.Disks) != 2 {
		t.Errorf("after %+v: %+v", first, second)
	}
	expect(t, m.Log(), "one file system")
	awaitStatus(m, "both disks have all", func(s status) bool { return s.Redundancy == 2 && s.voters() == 2 })
	load.Write(c, 4)
	load.Verify(c)
	m.Stop()

	m.Start("moved")
	load.Verify(c)
	awaitForgetAdvice(m, filepath.Join(m.Dir, "b"))
	m.Stop()
	// A container loses the configuration folder at each restart.
	must(t, os.RemoveAll(filepath.Join(m.Dir, "home")))
	m.Launch("moved", "--lost", "0123abcd")
	wait.Until(t, "the server says why it waits", func() bool { return strings.Contains(m.Log(), "Reads cannot be served either") })
	expect(t, m.Log(), "--lost is ignored", "names no disk")
	m.Kill()
	expect(t, m.Refused("moved", "b", other.Dir), "is not empty")
	expect(t, m.Refused("moved", "b", "--lost", "typo"), "names no disk")
	expect(t, other.Refused("c", "--join", "127.0.0.1"), "--token")
}

func TestFromAnEmptyFolderToAWS(t *testing.T) {
	tier.Need(t, tier.Full)
	path := os.Getenv("ASHLAR_S3_CLIENTS") + ":" + os.Getenv("PATH")
	t.Setenv("PATH", path)
	if _, err := exec.LookPath("aws"); err != nil {
		t.Skip(err)
	}
	m := NewMachine(t, ashlar, nil)
	began := time.Now()
	s := m.Start("data")
	t.Logf("S3 is usable after %v", time.Since(began))
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `head -c 100000000 /dev/urandom > large
		aws s3 mb s3://docs
		aws s3 cp --quiet large s3://docs/large
		aws s3 cp s3://docs/large - | cmp - large`)
	cmd.Dir = m.Dir
	cmd.Env = append(m.Env, "AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=us-east-1",
		"AWS_ENDPOINT_URL="+s.Endpoint, "AWS_ACCESS_KEY_ID="+s.AccessKey, "AWS_SECRET_ACCESS_KEY="+s.SecretKey)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// The first start is killed again and again, each time when it has got one step further.
func TestAKilledFirstStartGoesOn(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	var key s3.OneKey
	for _, step := range []string{
		"a/ashlar-server.lock", "a/ashlar-server.json", "b/ashlar-server.json", "a/meta/ashlar-meta.json", "a/meta/ashlar-authority.pem", "a/meta/replica",
		"a/login.pem", "a/blocks", "b/blocks/ashlar-tls.pem", "b/meta", "b/meta/replica", "c/meta", "c/meta/replica",
	} {
		m.Launch("a", "b", "c")
		wait.Until(t, step, func() bool {
			_, err := os.Stat(filepath.Join(m.Dir, step))
			return err == nil || !m.IsRunning()
		})
		if !m.IsRunning() {
			t.Fatalf("the server has ended before %s", step)
		}
		if m.Kill(); strings.Contains(m.Output(), "secret_key") {
			key = m.Await().Key()
		}
	}
	s := m.Start("a", "b", "c")
	if s.SecretKey != "" {
		key = s.Key()
	}
	c := m.S3(s, key)
	NewLoad(t, c).Write(c, 4)
	awaitStatus(m, "each disk has both roles", func(s status) bool { return len(s.Blockservers) == 3 && len(s.Metaservers) == 3 && s.voters() == 3 })
}

func TestCommandsNeedNoLogin(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	far := NewMachine(t, ashlar, nil)
	theirs := far.Start("disk")
	words := far.JoinWords()

	m := NewMachine(t, ashlar, nil)
	m.Run("login", words[1], "--token", words[3])
	ours := m.Start("disk")
	expect(t, m.Run("status"), theirs.Cluster)
	expect(t, m.Run("status", "--endpoints", ours.Endpoints[0]), ours.Cluster)
	m.Stop()

	// Even root cannot make a folder below a file.
	m.Env = append(m.Env, "HOME="+filepath.Join(m.Dir, "start1.log"))
	m.Start("disk")
	expect(t, m.Run("status"), ours.Cluster)
}
