package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// command runs this test's binary as the ashlar command (TestMain).
func command(t *testing.T, dir, endpoint string, args ...string) *exec.Cmd {
	t.Helper()
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(binary, args...)
	cmd.Args[0] = "ashlar"
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "ASHLAR_ENDPOINTS="+endpoint, "HOME="+dir, "XDG_CONFIG_HOME="+dir)
	return cmd
}

// startDev runs `ashlar dev` in dir and waits until it has printed the text until. It
// returns what dev has printed so far, and a function that stops it with a signal.
func startDev(t *testing.T, dir, until string, args ...string) (printed string, end func(syscall.Signal) string) {
	t.Helper()
	cmd := command(t, dir, "", append([]string{"dev"}, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		printed += lines.Text() + "\n"
		if strings.Contains(lines.Text(), until) {
			break
		}
	}
	if !strings.Contains(printed, until) {
		t.Fatalf("dev ended early: %v\n%s%s", cmd.Wait(), printed, stderr.String())
	}
	return printed, func(signal syscall.Signal) string {
		if err := cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Fatalf("dev did not end well: %v\n%s", err, stderr.String())
		}
		return stderr.String()
	}
}

// TestDevStopsAndResumes: dev starts, stops cleanly on a signal, and continues with its
// data at the next start, without the node that was removed meanwhile.
func TestDevStopsAndResumes(t *testing.T) {
	tier.Need(t, tier.CI)
	base, err := freeBase()
	if err != nil {
		t.Fatal(err)
	}
	dir, endpoint := t.TempDir(), "127.0.0.1:"+strconv.Itoa(base)
	content := bytes.Repeat([]byte("some bytes "), 200_000)
	if err := os.WriteFile(filepath.Join(dir, "file"), content, 0o644); err != nil {
		t.Fatal(err)
	}

	printed, end := startDev(t, dir, "stops the cluster", "--base-port", strconv.Itoa(base))
	for _, want := range []string{endpoint, "ashlar put FILE docs/first", "AWS_ENDPOINT_URL=http://127.0.0.1:" + strconv.Itoa(base+9), "127.0.0.1:" + strconv.Itoa(base+32)} {
		if !strings.Contains(printed, want) {
			t.Errorf("dev did not print %q:\n%s", want, printed)
		}
	}
	if out, err := command(t, dir, endpoint, "put", "file", "docs/file").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := command(t, dir, endpoint, "node", "remove", "3", "--accept-loss").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	// A busy machine can cause warnings while dev runs. The stop itself has to be silent.
	if stderr := end(syscall.SIGINT); !strings.HasSuffix(stderr, "stopping; a second ^C stops at once\n") || strings.Contains(stderr, "level=ERROR") {
		t.Errorf("dev complained:\n%s", stderr)
	}

	first := printed
	printed, end = startDev(t, dir, `"endpoints":["`+endpoint, "--base-port", strconv.Itoa(base), "-o", "json")
	out, err := command(t, dir, endpoint, "get", "docs/file", "-").Output()
	if err != nil || !bytes.Equal(out, content) {
		t.Errorf("after a restart: %v, %d of %d bytes", err, len(out), len(content))
	}
	var up struct {
		Blockservers []string
		S3           struct {
			Endpoint  string
			AccessKey string `json:"access_key"`
			SecretKey string `json:"secret_key"`
		}
	}
	if err := json.Unmarshal([]byte(printed), &up); err != nil {
		t.Fatalf("%v: %s", err, printed)
	}
	if len(up.Blockservers) != 2 {
		t.Errorf("dev says that it runs blockservers at %v, after one of 3 was removed", up.Blockservers)
	}
	info, err := os.Stat(filepath.Join(dir, "ashlar-dev", "s3.key"))
	if err != nil || info.Mode().Perm() != 0o600 || !strings.Contains(first, "="+up.S3.AccessKey+" AWS_SECRET_ACCESS_KEY="+up.S3.SecretKey+"\n") {
		t.Errorf("dev has not kept its key in a file for its user alone: %v, %v", info, err)
	}
	share := command(t, dir, endpoint, "share", "docs/file", "--for", "1d")
	share.Env = append(share.Env, "AWS_ENDPOINT_URL="+up.S3.Endpoint, "AWS_ACCESS_KEY_ID="+up.S3.AccessKey, "AWS_SECRET_ACCESS_KEY="+up.S3.SecretKey)
	link, err := share.Output()
	if err != nil {
		t.Fatalf("share: %v", err)
	}
	resp, err := http.Get(strings.TrimSpace(string(link)))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if shared, err := io.ReadAll(resp.Body); err != nil || !bytes.Equal(shared, content) {
		t.Errorf("the link %s: %v, %s, %d of %d bytes", link, err, resp.Status, len(shared), len(content))
	}
	if stderr := end(syscall.SIGTERM); !strings.Contains(stderr, "blockserver 3 was removed from the cluster") {
		t.Errorf("dev says nothing about the removed node:\n%s", stderr)
	}
}

// freeBase finds a base port for dev whose ports are free now.
func freeBase() (int, error) {
	const attempts = 100
	for range attempts {
		base := 32_000 + rand.IntN(350) // no other package uses these, nor does the system give them out
		if areAllFree(base) {
			return base, nil
		}
	}
	return 0, errors.New("no free ports")
}

func areAllFree(base int) bool {
	for _, offset := range []int{0, 1, 2, 8, 9, 10, 11, 12, 20, 21, 22, 30, 31, 32} {
		ln, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(base+offset))
		if err != nil {
			return false
		}
		defer ln.Close()
	}
	return true
}
