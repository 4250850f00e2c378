//go:build scenarios

package kubernetes_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/integration/cluster"
)

const (
	repository = "../.."
	// The node's users are those from firstUser on, which own nothing on this machine.
	firstUser, users = 1_000_000, 70_000
)

var (
	programs = strings.Fields("buildah busybox containerd coredns ctr etcd helm ip kube-apiserver kube-controller-manager kube-proxy " +
		"kube-scheduler kubectl kubelet make nft nsenter openssl runc")
	// path has the folders of .ci/tools first, because the system may have a containerd without its plugins, or a busybox with libraries.
	path = strings.TrimPrefix(os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH")+":/usr/sbin:/sbin", ":")
	// shared is nil until a test needs it. The tests run one after the other.
	shared *node
)

func TestMain(m *testing.M) {
	code := m.Run()
	if shared != nil {
		shared.stop()
	}
	os.Exit(code)
}

// node is a whole Kubernetes.
type node struct {
	dir   string
	first *exec.Cmd
	// alive is the standard input of the first process. When it is closed, the kernel ends all processes of the node.
	alive io.Closer
	isUp  bool
}

func findNode(ctx context.Context, t *testing.T) *node {
	t.Helper()
	if shared == nil {
		skipWithoutTools(t)
		shared = &node{}
		shared.start(ctx, t)
	}
	if !shared.isUp {
		t.Fatal("Kubernetes has not started")
	}
	return shared
}

func skipWithoutTools(t *testing.T) {
	t.Helper()
	cluster.SkipRaced(t)
	if os.Geteuid() != 0 {
		t.Skip("Kubernetes needs root")
	}
	skipWithoutPrograms(t, programs...)
	trial := exec.Command("true")
	trial.Dir, trial.SysProcAttr = "/", newNamespaces()
	if err := trial.Run(); err != nil {
		t.Skip("Kubernetes needs a user namespace: ", err)
	}
}

func skipWithoutPrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, program := range names {
		if err := exec.Command("env", "PATH="+path, "sh", "-c", "command -v "+program).Run(); err != nil {
			t.Skipf("%s is not installed; put the output of `.ci/tools full` into ASHLAR_S3_CLIENTS", program)
		}
	}
}

func newNamespaces() *syscall.SysProcAttr {
	ids := []syscall.SysProcIDMap{{HostID: firstUser, Size: users}}
	return &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC,
		UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true, Credential: &syscall.Credential{},
	}
}

func (n *node) start(ctx context.Context, t *testing.T) {
	t.Helper()
	pause, ashlar := buildImage(ctx, t, "pause", ""), buildImage(ctx, t, "latest", repository)
	script, err := os.ReadFile("testdata/node")
	check(t, err)
	n.dir, err = os.MkdirTemp("", "ashlar-kubernetes")
	check(t, err)
	check(t, errors.Join(os.Chown(n.dir, firstUser, firstUser), os.Chmod(n.dir, 0o711)))
	log, err := os.Create(filepath.Join(n.dir, "node.log"))
	check(t, err)
	defer log.Close()

	cmd := exec.Command("bash", "-c", string(script))
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = n.dir, log, newNamespaces()
	cmd.Env = []string{"PATH=" + path, "HOME=" + n.dir, "AWS_EC2_METADATA_DISABLED=true"}
	n.alive, err = cmd.StdinPipe()
	check(t, err)
	said, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	n.first = cmd
	if _, err := bufio.NewReader(said).ReadString('\n'); err != nil {
		text, _ := os.ReadFile(log.Name())
		t.Fatalf("Kubernetes does not start; all users must be able to reach TMPDIR and the programs:\n%s", text)
	}
	n.load(ctx, t, pause)
	n.load(ctx, t, ashlar)
	n.isUp = true
}

func (n *node) stop() {
	if n.first != nil {
		_ = n.alive.Close()
		_ = n.first.Wait()
	}
	_ = os.RemoveAll(n.dir)
}

// buildImage returns the file with the image of testdata/image.
func buildImage(ctx context.Context, t *testing.T, name, source string) string {
	t.Helper()
	dir := t.TempDir()
	build := exec.CommandContext(ctx, "bash", "testdata/image", name, dir, source)
	build.Env = append(build.Environ(), "PATH="+path)
	_, err := output(build)
	check(t, err)
	return filepath.Join(dir, "image.tar")
}

func (n *node) load(ctx context.Context, t *testing.T, image string) {
	t.Helper()
	file, err := os.Open(image)
	check(t, err)
	defer file.Close()
	load := n.onNode(ctx, "ctr --namespace k8s.io images import -")
	load.Stdin = file
	_, err = output(load)
	check(t, err)
}

// onNode prepares a script that runs as the node's root.
func (n *node) onNode(ctx context.Context, script string) *exec.Cmd {
	return n.enter(ctx, script, "--user", "--mount", "--pid")
}

// enter prepares a script that runs in the node's network, and in the namespaces of these flags of nsenter.
func (n *node) enter(ctx context.Context, script string, flags ...string) *exec.Cmd {
	flags = append(flags, "--net", "--target", strconv.Itoa(n.first.Process.Pid), "bash", "--norc", "-euo", "pipefail", "-c", script)
	cmd := exec.CommandContext(ctx, "nsenter", flags...)
	cmd.Env = []string{"PATH=" + path}
	cluster.EndWithTest(cmd)
	return cmd
}

// dial connects to an IP address and port in the node's network.
func (n *node) dial(ctx context.Context, address string) (net.Conn, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	here, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer here.Close()
	there, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", n.first.Process.Pid))
	if err != nil {
		return nil, err
	}
	defer there.Close()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp4", address)
	return conn, errors.Join(err, unix.Setns(int(here.Fd()), unix.CLONE_NEWNET))
}

// output runs a command and returns its standard output. An error has all of its output.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd.Args[len(cmd.Args)-1], err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
