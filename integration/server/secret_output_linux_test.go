//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// kindsOfSecrets has the form in which each is printed.
var kindsOfSecrets = map[string]*regexp.Regexp{
	"the secret of a key": printedSecret,
	"a join token":        printedToken,
	"a recovery key":      regexp.MustCompile(`\b([0-9A-Z]{5}-){5}[0-9A-Z]{5}\b`),
	"a sign-in link":      regexp.MustCompile(`/signin#link=`),
}

// runUntilTheEnd starts a command, which runs until the test ends.
func runUntilTheEnd(m *Machine, out *os.File, args ...string) {
	m.t.Helper()
	cmd := m.Command(args...)
	cmd.Stdout, cmd.Stderr = out, out
	must(m.t, cmd.Start())
	m.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

// checkLogHasNoSecret starts a command with a file as its output, and reads that once it has the text last.
func checkLogHasNoSecret(m *Machine, last string, args ...string) {
	m.t.Helper()
	log, err := os.Create(filepath.Join(m.Dir, args[0]+".log"))
	must(m.t, err)
	runUntilTheEnd(m, log, args...)
	must(m.t, log.Close())
	var text string
	hasStarted := wait.For(func() bool {
		text = readFile(m.t, log.Name())
		return strings.Contains(text, last)
	})
	if !hasStarted {
		m.t.Fatalf("the log of %q lacks %q:\n%s", args, last, text)
	}
	for kind, form := range kindsOfSecrets {
		if form.MatchString(text) {
			m.t.Errorf("the log of %q has %s:\n%s", args, kind, text)
		}
	}
}

// TestALogGetsNoSecret takes its places from the commands that package serve exports.
func TestALogGetsNoSecret(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	checkLogHasNoSecret(m, "Ashlar serves S3", "server", "disk")
	checkLogHasNoSecret(m, "ashlar console link", "console", "--listen", "127.0.0.1:0")
	checkLogHasNoSecret(m, "^C stops", "s3", "--listen", "127.0.0.1:0")

	const isChecked = "it is checked above"
	reasons := map[string]string{
		"Server":      isChecked,
		"Console":     isChecked,
		"S3":          isChecked,
		"Metaserver":  "--bootstrap and --restore-from ask for the tokens; see TestTheJournalGetsNoSecret and TestLogGetsNoRecoveryKey",
		"Service":     "it ends, and the tokens are the result that --bootstrap asks for",
		"Blockserver": "its role can make no secret",
		"Dev":         "its cluster has no TLS, so its key and its link protect nothing",
		"Demo":        "it deletes its store when it ends",
		"Notify":      "it runs no server",
	}
	files, err := filepath.Glob("../../cmd/ashlar/cli/serve/*.go")
	must(t, err)
	constructor := regexp.MustCompile(`(?m)^func ([A-Z]\w*)Commands?\(\w+ \*app\.App`)
	for _, file := range files {
		for _, found := range constructor.FindAllStringSubmatch(readFile(t, file), -1) {
			if reasons[found[1]] == "" {
				t.Errorf("%s has the command %s; check its log here, or say why it needs no check", file, found[1])
			}
			delete(reasons, found[1])
		}
	}
	for name := range reasons {
		t.Errorf("there is no command %s", name)
	}
}

// A server that other machines can reach has every kind of secret to print.
func TestOnlyATerminalGetsTheSecretsOfAFirstStart(t *testing.T) {
	all := newMachines(t, "logged", "watched")
	t.Parallel()
	logged, watched := all[0], all[1]
	must(t, os.WriteFile(filepath.Join(logged.Dir, "setup.yaml"), []byte("keys:\n  app:\n    allow: [\"read:*\"]\n"), 0o600))
	checkLogHasNoSecret(logged, "Ashlar serves S3", "server", "disk", "--listen", logged.Address, "--setup", "setup.yaml")

	terminal := cluster.OpenTerminal(t)
	runUntilTheEnd(watched, terminal.Device, "server", "disk", "--listen", watched.Address)
	shown := strings.Join(terminal.ReadUntil("ASHLAR_SERVER_TOKEN="), "\n")
	for kind, form := range kindsOfSecrets {
		if !form.MatchString(shown) {
			t.Errorf("the terminal lacks %s:\n%s", kind, shown)
		}
	}
}
