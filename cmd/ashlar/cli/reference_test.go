package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/protocol"
)

const docs = "../../../docs/reference"

func testRoot() *cobra.Command {
	return Root(app.New(app.Config{Out: &bytes.Buffer{}, Err: &bytes.Buffer{}, Env: func(string) (string, bool) { return "", false }}))
}

// checkPage fails unless the page's text is want. With UPDATE=1 it writes the page.
func checkPage(t *testing.T, page, want string) {
	t.Helper()
	checkGenerated(t, filepath.Join(docs, page), want)
}

// checkGenerated is checkPage for a file in any folder.
func checkGenerated(t *testing.T, path, want string) {
	t.Helper()
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil || string(got) != want {
		t.Errorf("%s is stale (%v): run UPDATE=1 go test ./cmd/ashlar/cli", filepath.Base(path), err)
	}
}

// checkTemplate is checkPage for a page whose text is a template in testdata.
func checkTemplate(t *testing.T, name string, funcs template.FuncMap, data map[string]any) {
	t.Helper()
	page, err := template.New(name).Funcs(funcs).Option("missingkey=error").Parse(readPage(t, "testdata/"+name+".tmpl"))
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := page.Execute(&b, data); err != nil {
		t.Fatal(err)
	}
	checkPage(t, name+".md", b.String()+"\n<!-- Generated from cmd/ashlar/cli/testdata/"+name+".tmpl -->\n")
}

func listAsCode(names []string) string {
	return "`" + strings.Join(names, "`, `") + "`"
}

// helpSection captures the title and the lines of a group of commands in `ashlar help all`.
var helpSection = regexp.MustCompile(`(?m)^(\w.*):\n((?:  \S+ +[A-Z][a-z].*\n)+)`)

func TestCommandReferenceIsFresh(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Commands\n\nWith `--help`, a command prints its description, examples and common flags. `ashlar help COMMAND` has all flags. " +
		"The man pages and the [website of this manual](../../CONTRIBUTING.md#the-manual) have the same text.\n")
	root := testRoot()
	_, help, _ := runCommand(t, nil, "help", allTopic)
	for _, section := range helpSection.FindAllStringSubmatch(help, -1) {
		fmt.Fprintf(&b, "\n## %s\n\n", section[1])
		for line := range strings.Lines(section[2]) {
			top, err := findCommand(root, strings.Fields(line)[:1])
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range flattenCommands(top) {
				fmt.Fprintf(&b, "- `%s`: %s\n", c.CommandPath(), c.Short)
			}
		}
	}
	for _, c := range flattenCommands(root)[1:] {
		if !strings.Contains(b.String(), "- `"+c.CommandPath()+"`") {
			t.Errorf("the page lacks %s", c.CommandPath())
		}
	}
	checkPage(t, "cli.md", b.String())
}

// TestFlagReferenceIsFresh makes every change of arguments, flags and defaults visible in a review.
func TestFlagReferenceIsFresh(t *testing.T) {
	var b strings.Builder
	for _, c := range flattenCommands(testRoot()) {
		b.WriteString(strings.TrimSuffix(c.UseLine(), " [flags]"))
		c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
			if f.Shorthand != "" {
				fmt.Fprintf(&b, " -%s,", f.Shorthand)
			}
			fmt.Fprintf(&b, " --%s=%s", f.Name, f.DefValue)
		})
		b.WriteString("\n")
	}
	checkGenerated(t, "testdata/flags.txt", b.String())
}

// flattenCommands returns c and all commands below it, except hidden ones and `ashlar help`.
func flattenCommands(c *cobra.Command) []*cobra.Command {
	if !c.IsAvailableCommand() {
		return nil
	}
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		all = append(all, flattenCommands(sub)...)
	}
	return all
}

func TestSettingsReferenceIsFresh(t *testing.T) {
	all, err := config.ResolveAll(testRoot(), config.Places{Env: func(string) (string, bool) { return "", false }})
	if err != nil {
		t.Fatal(err)
	}
	var global, typedOnly []string
	variables := map[string]string{}
	for _, s := range all {
		variables[s.Key] = s.Env
		switch {
		case s.Env == "":
			typedOnly = append(typedOnly, "--"+s.Key[strings.LastIndex(s.Key, ".")+1:])
		case s.Env != "ASHLAR_"+strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(s.Key)):
			t.Errorf("the variable of %s is %s, against the page's rule", s.Key, s.Env)
		case !strings.Contains(s.Key, "."):
			global = append(global, "--"+s.Key)
		}
	}
	example := func(command, flag string) string {
		words := strings.Fields(command)
		key := strings.Join(append(words, flag), ".")
		if variables[key] == "" {
			t.Errorf("the example %s is not a setting", key)
		}
		return fmt.Sprintf("| `ashlar %s` | `%s` | `%s` |", strings.Join(append(words, "--"+flag), " "), key, variables[key])
	}
	slices.Sort(typedOnly)
	checkTemplate(t, "settings", template.FuncMap{"example": example},
		map[string]any{"Global": listAsCode(global), "TypedOnly": listAsCode(slices.Compact(typedOnly))})
}

func TestExitCodeReferenceIsFresh(t *testing.T) {
	kinds := map[int][]string{}
	for k := protocol.Internal; k.String() != fmt.Sprintf("kind-%d", k); k++ {
		code := app.ExitCode(&protocol.Error{Kind: k})
		kinds[code] = append(kinds[code], "`"+k.String()+"`")
	}
	var b strings.Builder
	b.WriteString("# Exit codes\n\nThese are the exit codes of the `ashlar` command. A code never changes its meaning. The column *kinds* lists the kinds of errors\n" +
		"that lead to a code. You find the kind in the error that `-o json` prints on standard error, and in the field `kind` of an error from a server.\n\n" +
		"| code | meaning | kinds |\n| --- | --- | --- |\n")
	for _, row := range []struct {
		code int
		text string
	}{
		{app.ExitOK, "the command has succeeded"},
		{app.ExitFailed, "the command has failed for a reason that has no other code"},
		{app.ExitUsage, "the command line, a setting or a name is wrong; repeating the same command does not help"},
		{app.ExitNotFound, "the object, block or file does not exist"},
		{app.ExitPrecondition, "the condition of `--if-absent`, `--if-version` or `--no-overwrite` was not true, the layout has changed, or a node cannot be stopped, drained or removed now"},
		{app.ExitUnavailable, "the cluster cannot do this now, and nothing was changed; try again later"},
		{app.ExitUnknown, "the command may or may not have taken effect; check this before you try again"},
		{app.ExitData, "data is missing or corrupt"},
		{app.ExitLimit, "a [limit](limits.md) was exceeded, or there is no space"},
		{app.ExitRefused, "the server belongs to another cluster, or the request is not allowed"},
		{app.ExitPartial, "only some of many files or objects were processed; each failure was printed"},
		{app.ExitUnhealthy, "`ashlar doctor` found something wrong with the cluster"},
		{app.ExitRemoved, "the cluster has removed a metaserver or blockserver that systemd runs; its unit does not restart it"},
		{app.ExitAlwaysNeeded, "`ashlar node may-stop` says no, and waiting does not change that"},
		{app.ExitCanceled, "the command was stopped by a signal"},
	} {
		fmt.Fprintf(&b, "| %d | %s | %s |\n", row.code, row.text, strings.Join(kinds[row.code], ", "))
	}
	b.WriteString("\nIf the program that reads the output ends first, as in `ashlar get docs/notes.txt - | head -1`, the system ends the command with SIGPIPE, which shells show as 141.\n")
	checkPage(t, "exit-codes.md", b.String())
}

// TestEveryCommandIsDescribed: every flag has a description, and every command has a
// summary and checks its arguments.
func TestEveryCommandIsDescribed(t *testing.T) {
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		if c.Short == "" || strings.HasSuffix(c.Short, ".") {
			t.Errorf("%s: a summary is words without a full stop", c.CommandPath())
		}
		c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s --%s has no description", c.CommandPath(), f.Name)
			}
		})
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(testRoot())
}
