package cli

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
)

// runCommand runs one command line, without a cluster, and returns what it printed.
func runCommand(t *testing.T, env map[string]string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, err bytes.Buffer
	code = Run(t.Context(), app.Config{
		In: strings.NewReader(""), Out: &out, Err: &err, Version: "v9",
		Env: func(name string) (string, bool) { v, ok := env[name]; return v, ok },
	}, args)
	return code, out.String(), err.String()
}

// TestWrongCommandLines: each of them exits with 2, says what is wrong, and suggests what
// was probably meant. Standard output stays empty.
func TestWrongCommandLines(t *testing.T) {
	for line, want := range map[string]string{
		"cluster bakcup x":                        "`ashlar cluster backup`",
		"gc puase":                                "`ashlar gc pause`",
		"node rm 3":                               "`ashlar node remove`",
		"node lst --stale":                        "`ashlar node list`",
		"sttaus --watch":                          "`ashlar status`",
		"backup x":                                "`ashlar cluster backup`",
		"frobnicate":                              "unknown command \"frobnicate\" for `ashlar`; see `ashlar help all`",
		"trash lst docs":                          "unknown command \"lst\" for `ashlar trash`; see `ashlar trash --help`",
		"completion tcsh":                         "unknown command",
		"help cluster bakcup":                     "`ashlar cluster backup`",
		"status --wacth":                          "`--watch`",
		"status --frobnicate":                     "unknown flag: --frobnicate; see `ashlar status --help`",
		"node remove 3 --force":                   "unknown flag: --force; see `ashlar node remove --help`",
		"node remove 3 --accept":                  "unknown flag: --accept; see `ashlar node remove --help`",
		"cluster start-generation --ye":           "unknown flag: --ye; see `ashlar cluster start-generation --help`",
		"scrub pace 1m":                           "give a time from 1h0m0s to 3650d",
		"explain 2f5e81":                          "give its first 12 to 64 digits",
		"block get 2f5e81c09a4z":                  "is not the hash of a block",
		"resync retry --class seal 2f5e":          "is not the id of a stripe",
		"bucket create a1b --policy a --policy b": "a bucket has one policy",
		"snapshot publish a1b s c1d --policy a --policy b": "a bucket has one policy",
		"mb s3://docs":                   "`ashlar bucket create BUCKET`",
		"rb docs --force":                "`ashlar bucket rm BUCKET`",
		"mirror --remove a docs":         "`ashlar sync SOURCE TARGET`",
		"sync --delete a docs":           "sync does not guess",
		"sync a s3://docs":               "write \"ashlar://docs\"",
		"sync ./a docs --bwlimit 100":    "a size with a unit",
		"sync ./a docs --exclude [a":     "has a [ without a ]",
		"rm docs/a --dry-run":            "only with -r",
		"rm docs/a --exclude a":          "only with -r",
		"cp ./a docs/a --dry-run":        "only with -r",
		"rm -r a1b --dry-run --no-wait":  "start no job",
		"server d --cost 1":              "unknown flag: --cost; did you mean `--code`",
		"server d --listen :9000":        "`--s3-listen :9000`",
		"server d --listen 9000":         "`--s3-listen 127.0.0.1:9000`",
		"server d --listen http://a:1":   "`--s3-listen HOST:PORT`",
		"server d --console-listen 9001": "write 127.0.0.1:9001",
		"server d :9000":                 "write --s3-listen :9000",
		"s3 --listen 9000":               "write 127.0.0.1:9000",
		"blockserver --listen 9000":      "write 127.0.0.1:9000",
		"key rm app":                     "`ashlar key revoke`",
		"key create --for 1d":            "`--expires`",
		"cat docs/a":                     "`ashlar get BUCKET/KEY -`",
		"size docs":                      "`ashlar du BUCKET`",
		"cp docs/a s3://docs/b":          "write \"ashlar://docs/b\"",
		"ls s3://docs":                   "write \"ashlar://docs\"",
		"stat":                           "stat BUCKET/KEY",
		"put a":                          "put FILE|-|DIR BUCKET/KEY",
		"rm":                             "rm BUCKET/KEY...",
		"status -o yaml":                 "--output must be table or json",
		"cluster -o yaml":                "--output must be table or json",
		"status --every":                 "needs an argument",
		"status --every 5":               "--every: \"5\" has no unit",
		"status --every -5s":             "--every: a duration must not be negative",
		"gc plan --limit -1":             "--limit: want a whole number from 0 to 4294967295, not \"-1\"",
		"gc plan --limit 99999999999":    "--limit: want a whole number from 0 to 4294967295",
		"dev --base-port many":           "--base-port: want a whole number of 0 or more, not \"many\"",
		"node may-stop 1 --limit -1":     "--limit: want a whole number of 0 or more",
		"node show -1":                   "-1 is read as a flag; write -- before",
		"get docs/a - --offset -1":       "--offset: \"-1\" is not a size",
		"put a docs/a --if-version x":    "--if-version: a version must have the form GENERATION.COUNTER",
		"status --watch=maybe":           "--watch: want true or false, not \"maybe\"",
	} {
		code, stdout, stderr := runCommand(t, nil, strings.Fields(line)...)
		if code != app.ExitUsage || stdout != "" || !strings.Contains(stderr, want) || strings.Contains(stderr, `\u0009`) {
			t.Errorf("ashlar %s: exit %d, printed %q, %q; want %s", line, code, stdout, stderr, want)
		}
	}
}

// TestHelpOfEveryCommand: a command that only groups others prints its help and exits
// with 0, like --help. No help text contains an escape sequence.
func TestHelpOfEveryCommand(t *testing.T) {
	tier.Need(t, tier.CI)
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		words := strings.Fields(c.CommandPath())[1:]
		lines := [][]string{append(words, "--help"), append([]string{"help"}, words...)}
		if onlyPrintsHelp(c) || !c.HasParent() {
			lines = append(lines, words)
		}
		for _, line := range lines {
			code, stdout, stderr := runCommand(t, nil, line...)
			if code != 0 || !strings.Contains(stdout, "Usage:") || stderr != "" || strings.Contains(stdout, `\u00`) {
				t.Errorf("ashlar %s: exit %d, printed %q, %q", strings.Join(line, " "), code, stdout, stderr)
			}
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(testRoot())
}

// TestResultsThatNobodyGot: if the result of a command cannot be written, the command
// fails.
func TestResultsThatNobodyGot(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip(err)
	}
	defer full.Close()
	for _, line := range []string{"help", "help all", "server --help", "status --help", "completion bash", "version", "version -o json", "config view --resolved"} {
		code := Run(t.Context(), app.Config{Out: full, Err: io.Discard, Env: func(string) (string, bool) { return "", false }}, strings.Fields(line))
		if code != app.ExitFailed {
			t.Errorf("ashlar %s exits with %d on a full disk", line, code)
		}
	}
}

func TestVersionFlag(t *testing.T) {
	for _, line := range [][]string{{"--version"}, {"version"}} {
		if code, stdout, _ := runCommand(t, nil, line...); code != 0 || !strings.HasPrefix(stdout, "ashlar v9, go") {
			t.Errorf("%v: exit %d, printed %q", line, code, stdout)
		}
	}
	if code, stdout, _ := runCommand(t, nil, "--version", "-o", "json"); code != 0 || !strings.HasPrefix(stdout, "{") {
		t.Errorf("as JSON: exit %d, printed %q", code, stdout)
	}
}

// TestOnlyTheCommandLineConfirms: --yes counts only on the command line, not in the
// environment or the configuration file.
func TestOnlyTheCommandLineConfirms(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte("cluster:\n  start-generation:\n    yes: true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for source, env := range map[string]map[string]string{
		"ASHLAR_CLUSTER_START_GENERATION_YES": {"ASHLAR_CLUSTER_START_GENERATION_YES": "true"},
		"config.yaml:3":                       {"ASHLAR_CONFIG": path},
	} {
		code, _, stderr := runCommand(t, env, "cluster", "start-generation", "--admin", "127.0.0.1:1")
		if code != app.ExitUsage || !strings.Contains(stderr, source+" is ignored") || !strings.Contains(stderr, "confirm it with --yes") {
			t.Errorf("%s: exit %d, printed %q", source, code, stderr)
		}
	}
	if code, _, _ := runCommand(t, nil, "cluster", "start-generation", "--yes", "--admin", "127.0.0.1:1"); code != app.ExitUnavailable {
		t.Errorf("on the command line: exit %d", code)
	}
}

// TestErrorsNameTheirSource: an error about a value says where the value is set.
func TestErrorsNameTheirSource(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte("output: xml\ndev:\n  base-port: 70000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := runCommand(t, map[string]string{"ASHLAR_CONFIG": path}, "version"); code != app.ExitUsage || !strings.Contains(stderr, path+":1") {
		t.Errorf("exit %d, printed %q", code, stderr)
	}
	if code, _, stderr := runCommand(t, map[string]string{"ASHLAR_CONFIG": path}, "dev", "-o", "table"); code != app.ExitUsage || !strings.Contains(stderr, path+":3") {
		t.Errorf("exit %d, printed %q", code, stderr)
	}
	if code, _, stderr := runCommand(t, map[string]string{"ASHLAR_DEV_BASE_PORT": "0"}, "dev"); code != app.ExitUsage || !strings.Contains(stderr, "environment ASHLAR_DEV_BASE_PORT") {
		t.Errorf("exit %d, printed %q", code, stderr)
	}
}

// TestEmptyArguments: every command refuses empty arguments, which usually come from
// variables that are not set.
func TestEmptyArguments(t *testing.T) {
	for _, line := range [][]string{{"put", "", "docs/x"}, {"get", "docs/x", ""}, {"ls", ""}, {"rm", "docs/x", ""}, {"cluster", "backup", ""}, {"job", "cancel", ""}, {"block", "put", ""}} {
		code, stdout, stderr := runCommand(t, nil, line...)
		if code != app.ExitUsage || stdout != "" || !strings.Contains(stderr, "is empty; write `ashlar "+line[0]) {
			t.Errorf("%q: exit %d, printed %q, %q", line, code, stdout, stderr)
		}
	}
}
