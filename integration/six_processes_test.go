//go:build scenarios

package integration_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestRunSixProcesses runs the first commands of docs/reference/servers.md, on ports that are free. They are
// about loopback without TLS. Package secure follows the pages for production.
func TestRunSixProcesses(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	ctx, cancel := context.WithTimeout(t.Context(), cluster.StartTimeout)
	defer cancel()
	block := manual.FirstBlockIn(t, manual.Read(t, "../docs/reference/servers.md"), "")
	commands, shown := strings.CutSuffix(block, "\nashlar status\n")
	if !shown {
		t.Fatal("the commands do not end with a look at the cluster")
	}
	ports := map[string]string{}
	free := func(at string) string {
		if ports[at] == "" {
			found, err := cluster.FreeAddresses(1)
			if err != nil {
				t.Fatal(err)
			}
			ports[at] = found[0]
		}
		return ports[at]
	}
	cmd := exec.CommandContext(ctx, "bash", "-ec", "exec >log 2>&1\n"+regexp.MustCompile(`127\.0\.0\.1:74\d\d`).ReplaceAllStringFunc(commands, free))
	cmd.Dir = t.TempDir()
	cmd.Env = append(cluster.Environment(filepath.Join(cmd.Dir, "config")), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"),
		// A metaserver without flags for its ports listens on these.
		"ASHLAR_METASERVER_CLIENT_LISTEN="+free("127.0.0.1:7400"),
		"ASHLAR_METASERVER_RAFT_LISTEN="+free("127.0.0.1:7410"),
		"ASHLAR_METASERVER_ADMIN_LISTEN="+free("127.0.0.1:7430"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		if log, _ := os.ReadFile(filepath.Join(cmd.Dir, "log")); t.Failed() {
			t.Logf("%s", log[max(0, len(log)-3000):])
		}
	})
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, ctx, "six servers", func() bool {
		sdk, err := client.Open(ctx, client.Config{Endpoints: []string{free("127.0.0.1:7400")}})
		if err != nil {
			return false
		}
		defer func() { _ = sdk.Close() }()
		s, err := sdk.Status(ctx)
		return err == nil && len(s.GetMembers()) == 3 && len(s.GetNodes()) == 3 &&
			!slices.ContainsFunc(s.GetMembers(), func(m *pb.MetaMember) bool { return !m.GetVoter() }) &&
			!slices.ContainsFunc(s.GetNodes(), func(n *pb.BlockNode) bool { return !n.GetReachable() })
	})
}
