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
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/pb"
)

// page runs the commands of a page of the manual. It changes only the ports, to ones that
// are free on this machine.
type page struct {
	t     *testing.T
	ctx   context.Context
	dir   string
	ports map[string]string
	text  string
}

var pagePort = regexp.MustCompile(`127\.0\.0\.1:74\d\d`)

func (p *page) replacePorts(commands string) string {
	return pagePort.ReplaceAllStringFunc(commands, func(at string) string {
		if p.ports[at] == "" {
			free, err := cluster.FreeAddresses(1)
			if err != nil {
				p.t.Fatal(err)
			}
			p.ports[at] = free[0]
		}
		return p.ports[at]
	})
}

// run runs commands in a shell. It returns a function that kills the processes which the
// commands have left running.
func (p *page) run(commands string) (end func()) {
	p.t.Helper()
	log, err := os.OpenFile(filepath.Join(p.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	cmd := exec.CommandContext(p.ctx, "bash", "-ec", p.replacePorts(commands))
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.dir, log, log
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"),
		"ASHLAR_ENDPOINTS="+p.replacePorts("127.0.0.1:7400,127.0.0.1:7401,127.0.0.1:7402"),
		// A metaserver without flags for its ports listens on these.
		"ASHLAR_METASERVER_CLIENT_LISTEN="+p.replacePorts("127.0.0.1:7400"),
		"ASHLAR_METASERVER_RAFT_LISTEN="+p.replacePorts("127.0.0.1:7410"),
		"ASHLAR_METASERVER_ADMIN_LISTEN="+p.replacePorts("127.0.0.1:7430"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err = cmd.Run()
	group := cmd.Process.Pid
	end = func() { _ = syscall.Kill(-group, syscall.SIGKILL) }
	p.t.Cleanup(end)
	if err != nil {
		text, _ := os.ReadFile(log.Name())
		p.t.Fatalf("%s\n%v: %s", commands, err, text[max(0, len(text)-3000):])
	}
	return end
}

// openPage opens a page of docs/how-to. Its commands will run in an empty folder.
func openPage(t *testing.T, ctx context.Context, name string) *page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../docs/how-to", name+".md"))
	if err != nil {
		t.Fatal(err)
	}
	return &page{t: t, ctx: ctx, dir: t.TempDir(), ports: map[string]string{}, text: string(text)}
}

// startSixProcesses runs the commands of docs/how-to/run-six-processes.md and waits until all
// servers work together.
func (p *page) startSixProcesses() (end func()) {
	p.t.Helper()
	text, _, _ := strings.Cut(openPage(p.t, p.ctx, "run-six-processes").text, "\n## ")
	commands, shown := strings.CutSuffix(strings.Join(p.commandsIn(text), "\n"), "\nashlar status")
	if !shown {
		p.t.Fatal("the page does not end with a look at the cluster")
	}
	end = p.run(commands)
	sdk := p.openClient()
	defer func() { _ = sdk.Close() }()
	wait.Within(p.t, p.ctx, "six servers", func() bool {
		s, err := sdk.Status(p.ctx)
		if err != nil || len(s.GetMembers()) != 3 || len(s.GetNodes()) != 3 {
			return false
		}
		return !slices.ContainsFunc(s.GetMembers(), func(m *pb.MetaMember) bool { return !m.GetVoter() }) &&
			!slices.ContainsFunc(s.GetNodes(), func(n *pb.BlockNode) bool { return !n.GetReachable() })
	})
	return end
}

// commandsBelow returns the commands below a heading.
func (p *page) commandsBelow(heading string) string {
	p.t.Helper()
	return strings.Join(p.blocksBelow(heading), "\n")
}

// blocksBelow returns the commands of each block below a heading.
func (p *page) blocksBelow(heading string) []string {
	p.t.Helper()
	_, text, found := strings.Cut(p.text, "\n## "+heading+"\n")
	if !found {
		p.t.Fatalf("the page has no %q", heading)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	out := p.commandsIn(text)
	if len(out) == 0 {
		p.t.Fatalf("%q has no commands", heading)
	}
	return out
}

// commandsIn returns the commands of each block in text. A block has only commands, or it
// shows commands after "$ ", each with its output.
func (p *page) commandsIn(text string) (out []string) {
	for i, block := range strings.Split(text, "\n```\n") {
		switch {
		case i%2 == 0:
		case strings.HasPrefix(block, "$ "):
			out = append(out, shownCommands(block))
		default:
			out = append(out, block)
		}
	}
	return out
}

// shownCommands returns the commands of a block that also shows their output. If the output
// is an error of ashlar, the command has to fail. If "echo $?" follows, it has to fail with
// the exit code that the page shows.
func shownCommands(block string) string {
	var out []string
	shown := strings.Split("\n"+block, "\n$ ")[1:]
	for i, one := range shown {
		command, output, _ := strings.Cut(one, "\n")
		switch {
		case command == "echo $?":
			continue
		case !strings.HasPrefix(output, "ashlar: "):
			out = append(out, command)
			continue
		}
		want := "!= 0"
		if i+1 < len(shown) {
			if code, ok := strings.CutPrefix(shown[i+1], "echo $?\n"); ok {
				want = "= " + strings.TrimSpace(code)
			}
		}
		out = append(out, "code=0; "+command+" || code=$?; test $code "+want)
	}
	return strings.Join(out, "\n")
}

// countMembers returns how many metaservers answer and how many do not.
func (p *page) countMembers() (answer, silent int) {
	c, err := client.Open(p.ctx, client.Config{Endpoints: strings.Split(p.replacePorts("127.0.0.1:7400,127.0.0.1:7401"), ",")})
	if err != nil {
		return 0, 0
	}
	defer func() { _ = c.Close() }()
	list, err := admin.New(c).Members(p.ctx, false)
	if err != nil {
		return 0, 0
	}
	for _, m := range list.GetMembers() {
		switch {
		case m.GetSilent():
			silent++
		case m.GetVoter():
			answer++
		}
	}
	return answer, silent
}
