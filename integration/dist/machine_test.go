//go:build scenarios

package dist_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// machine is a throwaway machine with systemd. It has the output of `make dist` at /dist.
type machine struct {
	t       *testing.T
	ctx     context.Context
	address string
	// systemd is the process id of its first process.
	systemd string
	// home is the folder in which root's commands keep their files.
	home string
	// env has more variables for those commands.
	env []string
}

// boot starts machines on one network. They end with the test.
func boot(ctx context.Context, t *testing.T, count int) (all []*machine) {
	t.Helper()
	tier.NeedProgram(t, "systemctl")
	network, err := machines.New()
	check(t, err)
	t.Cleanup(func() { _ = network.Close() })
	for i := range count {
		host, err := network.Add(fmt.Sprint("host", i))
		check(t, err)
		all = append(all, bootOn(ctx, t, host))
	}
	return all
}

func bootOn(ctx context.Context, t *testing.T, host *machines.Machine) *machine {
	t.Helper()
	line := slices.Concat(
		[]string{"-ec", `echo $$ >"$0/cgroup.procs"; exec "$@"`, makeCgroup(t)},
		host.EnterCommand(),
		strings.Fields("unshare --mount --pid --uts --ipc --cgroup --kill-child sh testdata/boot"),
		[]string{t.TempDir(), os.Getenv(distVariable)},
	)
	cmd := exec.Command("sh", line...)
	cmd.Stderr = os.Stderr
	cluster.EndWithTest(cmd)
	check(t, cmd.Start())
	m := &machine{t: t, ctx: ctx, address: host.Address, home: "/tmp"}
	t.Cleanup(func() {
		if t.Failed() {
			m.ctx = context.WithoutCancel(ctx)
			log, _ := m.try("journalctl --unit 'ashlar*' --output cat --lines 60; for name in $(podman ps --all --quiet); do podman logs --tail 60 $name 2>&1; done")
			t.Logf("the log of %s:\n%s", host.Name, log)
		}
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	wait.Until(t, "systemd runs", func() bool {
		child, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", cmd.Process.Pid))
		pid := strings.TrimSpace(string(child))
		// Until the script has become systemd, its root may still be the real one.
		if name, _ := os.ReadFile("/proc/" + pid + "/comm"); pid == "" || string(name) != "systemd\n" {
			return false
		}
		m.systemd = pid
		return m.succeeds("systemctl is-system-running")
	})
	return m
}

// makeCgroup makes a cgroup below that of the test, for a systemd to manage.
func makeCgroup(t *testing.T) string {
	t.Helper()
	membership, err := os.ReadFile("/proc/self/cgroup")
	check(t, err)
	own, mount := regexp.MustCompile(`(?m)^0::(.*)$`).FindSubmatch(membership), ""
	for _, dir := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if _, err := os.Stat(dir + "/cgroup.controllers"); err == nil {
			mount = dir
		}
	}
	if own == nil || mount == "" {
		t.Skip("systemd needs version 2 of cgroups")
	}
	group, err := os.MkdirTemp(mount+string(own[1]), "ashlar-test")
	if err != nil {
		t.Skip("systemd needs a cgroup of its own: ", err)
	}
	t.Cleanup(func() {
		wait.Until(t, "all processes of the machine have ended", func() bool { return removeCgroup(group) })
	})
	return group
}

func removeCgroup(group string) bool {
	var dirs []string
	_ = filepath.WalkDir(group, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			dirs = append(dirs, path)
		}
		return nil
	})
	for _, dir := range slices.Backward(dirs) {
		if os.Remove(dir) != nil {
			return false
		}
	}
	return true
}

// useHomeOfRoot lets root's commands find the services, which they do only with root's usual home folder.
func (m *machine) useHomeOfRoot() {
	m.t.Helper()
	m.home = m.must("mount -t tmpfs -o mode=700 none ~root; echo ~root")
}

// onlyThrowaway ends a script that is on another machine by mistake.
const onlyThrowaway = "test -e /run/throwaway; "

// try runs a script as root. args are its $1 and so on.
func (m *machine) try(script string, args ...string) (string, error) {
	line := []string{"--target", m.systemd, "--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup", "bash", "-o", "pipefail", "-ec", onlyThrowaway + script, "bash"}
	cmd := exec.CommandContext(limitStep(m.ctx, m.t), "nsenter", append(line, args...)...)
	cmd.Env = append([]string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + m.home, "LC_ALL=C"}, m.env...)
	return output(cmd)
}

func (m *machine) succeeds(script string, args ...string) bool {
	_, err := m.try(script, args...)
	return err == nil
}

func (m *machine) must(script string, args ...string) string {
	m.t.Helper()
	out, err := m.try(script, args...)
	check(m.t, err)
	return out
}

// expect checks that the output of a script matches a regular expression.
func (m *machine) expect(script, pattern string) {
	m.t.Helper()
	if out := m.must(script); !regexp.MustCompile(pattern).MatchString(out) {
		m.t.Fatalf("%s printed %q, want %q", script, out, pattern)
	}
}

// await repeats a script until it succeeds.
func (m *machine) await(script string, args ...string) {
	m.t.Helper()
	var err error
	defer func() {
		if err != nil {
			m.t.Log(err)
		}
	}()
	wait.Within(m.t, limitStep(m.ctx, m.t), script, func() bool {
		if _, failed := m.try(script, args...); m.ctx.Err() == nil {
			err = failed
		}
		return err == nil && m.ctx.Err() == nil
	})
}

// s3Key is a key for S3 clients.
type s3Key struct{ id, secret string }

func newKey() s3Key { return s3Key{rand.Text(), rand.Text()} }

// createKey makes a key for all buckets. ashlar is how a command of Ashlar begins on this machine.
func (m *machine) createKey(ashlar string) s3Key {
	m.t.Helper()
	var created struct{ ID, Secret string }
	check(m.t, json.Unmarshal([]byte(m.must(ashlar+"key create --name first --allow 'all:*' --output json")), &created))
	return s3Key{created.ID, created.Secret}
}

// object is an object of 3 MB in the bucket docs.
type object struct {
	key          s3Key
	name, digest string
}

const curl = `curl --silent --show-error --fail-with-body --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$1" -H x-amz-content-sha256:UNSIGNED-PAYLOAD ${GATEWAY:-http://127.0.0.1:7480}/docs/$2`

func (m *machine) createBucket(key s3Key) {
	m.t.Helper()
	m.must(curl+" --request PUT", key.id+":"+key.secret)
}

// put stores an object through the gateway of this machine.
func (m *machine) put(key s3Key) object {
	m.t.Helper()
	o := object{key: key, name: rand.Text()}
	o.digest = m.must("head -c 3000000 /dev/urandom >/tmp/object; "+curl+" --upload-file /tmp/object >&2; sha256sum </tmp/object", key.id+":"+key.secret, o.name)
	return o
}

// readBack reads an object through the gateway of this machine. It retries, as S3 clients do during a failover.
func (m *machine) readBack(o object) {
	m.t.Helper()
	if digest := m.must(curl+" --retry 8 --output /tmp/object; sha256sum </tmp/object", o.key.id+":"+o.key.secret, o.name); digest != o.digest {
		m.t.Fatalf("%s has changed", o.name)
	}
}
