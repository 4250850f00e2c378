//go:build scenarios

package install_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/tier"
)

// mostIndirect is the most modules that a program may get in addition when it imports the
// SDK.
const mostIndirect = 14

// TestInstall installs the command, and follows the README and the page about the SDK with it.
func TestInstall(t *testing.T) {
	tier.Need(t, tier.Full)
	base := cluster.ReserveBasePort(t)
	h := newHome(t, base)
	install(t, openTerminal(t, h, h.clone))
	t.Run("README", func(t *testing.T) { followReadme(t, h, readPage(t, "README.md", base)) })
	t.Run("SDK", func(t *testing.T) { followSDKPage(t, h, readPage(t, "docs/use/sdk.md", base)) })
	t.Run("ashlartest", func(t *testing.T) { buildTest(t, h) })
}

func install(t *testing.T, x *terminal) {
	t.Helper()
	for _, s := range pageSteps(t, readPage(t, "README.md", 0), "Install") {
		runStep(t, x, s)
	}
}

// openTwoTerminals returns shells in one folder that find the installed command.
func openTwoTerminals(t *testing.T, h *home) (server, user *terminal) {
	t.Helper()
	work := t.TempDir()
	server, user = openTerminal(t, h, work), openTerminal(t, h, work)
	for _, s := range pageSteps(t, readPage(t, "README.md", 0), "Install") {
		if strings.HasPrefix(s.command, "export ") {
			runStep(t, server, s)
			runStep(t, user, s)
		}
	}
	return server, user
}

// followReadme starts the server, pastes the lines that it prints, and uses aws.
func followReadme(t *testing.T, h *home, page string) {
	server, user := openTwoTerminals(t, h)
	steps := pageSteps(t, page, "Run")
	screen := cluster.OpenTerminal(t)
	server.typeCommand("exec " + steps[0].command + " >" + screen.Device.Name())
	printed := slices.DeleteFunc(screen.ReadUntil("export AWS_SECRET_ACCESS_KEY"), func(line string) bool { return line == "" })
	checkOutput(t, steps[0], printed)
	for _, line := range printed {
		if strings.HasPrefix(line, "  export ") {
			runStep(t, user, step{command: line})
		}
	}
	runStep(t, user, step{command: `[[ $AWS_ENDPOINT_URL == http://127.0.0.1:* ]] && head -c 3000000 /dev/urandom > cat.jpg`})
	for _, s := range steps[1:] {
		var status int
		if printed, status = user.run(s.command); status != 0 {
			t.Fatalf("%s: exit %d\n%s", s.command, status, strings.Join(printed, "\n"))
		}
	}
	if len(printed) != 1 || !strings.HasSuffix(printed[0], "3000000 cat.jpg") {
		t.Errorf("the bucket has %q", printed)
	}
	if err := server.close(); err != nil {
		t.Errorf("^C ended `ashlar server` with: %v", err)
	}
}

func followSDKPage(t *testing.T, h *home, page string) {
	server, user := openTwoTerminals(t, h)
	dev := pageSteps(t, page, "Put and get")[0]
	checkOutput(t, dev, server.runServer(dev.command, "admin"))
	for _, s := range pageSteps(t, page, "Use curl") {
		runStep(t, user, s)
	}
	buildProgram(t, h, page)
	if err := server.close(); err != nil {
		t.Errorf("^C ended `ashlar dev` with: %v", err)
	}
}

// runStep runs a step's command, which must succeed and print what the page says.
func runStep(t *testing.T, x *terminal, s step) {
	t.Helper()
	printed, status := x.run(s.command)
	if status != 0 {
		t.Fatalf("%s: exit %d\n%s", s.command, status, strings.Join(printed, "\n"))
	}
	if strings.HasPrefix(s.command, "go ") || strings.HasPrefix(s.command, "make ") {
		return // its output lists what it downloads
	}
	checkOutput(t, s, printed)
}

func checkOutput(t *testing.T, s step, printed []string) {
	t.Helper()
	t.Log(strings.Join(printed, "\n"))
	if line := firstDifference(s.output, printed); line != "" {
		t.Errorf("the page is out of date. After %q it has the line:\n%s\nand this is what came:\n%s", s.command, line, strings.Join(printed, "\n"))
	}
}

// buildProgram builds a program from the Go code of the page and runs it.
func buildProgram(t *testing.T, h *home, page string) {
	lines := strings.TrimSuffix(strings.Join(manual.BlocksIn(manual.Section(t, page, "Put and get"), "go"), ""), "\n")
	frame, err := os.ReadFile("testdata/program/main.go")
	if err != nil {
		t.Fatal(err)
	}
	const here = "// The page's lines."
	if !strings.Contains(string(frame), here) || !strings.Contains(lines, "client.Open") {
		t.Fatal("no program to build: its frame or the page's lines are gone")
	}
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "main.go"), strings.Replace(string(frame), here, lines, 1))
	x := openTerminal(t, h, dir)
	for _, command := range []string{"go mod init example.com/program", "go mod edit -replace " + path + "=" + h.clone, "go get " + path + "/client", "go mod tidy"} {
		runStep(t, x, step{command: command})
	}
	printed, status := x.run("go run .")
	if text := strings.Join(printed, "\n"); status != 0 || !strings.HasSuffix(text, "hello") {
		t.Errorf("the page's program ended with %d and printed:\n%s", status, text)
	}
	needs, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(needs), "// indirect"); n > mostIndirect {
		t.Errorf("a program that imports the SDK gets %d indirect modules, at most %d are right:\n%s", n, mostIndirect, needs)
	}
}

// buildTest runs a user's test that starts its own cluster.
func buildTest(t *testing.T, h *home) {
	text, err := os.ReadFile("testdata/program/backup_test.go")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "backup_test.go"), string(text))
	x := openTerminal(t, h, dir)
	for _, command := range []string{"go mod init example.com/backup", "go mod edit -replace " + path + "=" + h.clone, "go get " + path + "/client/ashlartest", "go mod tidy", "go test ."} {
		runStep(t, x, step{command: command})
	}
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
