package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app/config"
)

// samples are valid values for each type of flag.
var samples = map[string][]string{
	"bool":     {"true", "false"},
	"int":      {"7"},
	"uint32":   {"7"},
	"uint64":   {"7"},
	"intSlice": {"7", "8,9"},
	"duration": {"250ms", "90s", "1h30m"},
}

// removed has the commands of the last release that are gone on purpose, with their flags and variables.
var removed = []string{"ashlar bucket renew"}

// TestReleasedCommandsStay: scripts use the commands, flags and variables of the last release. None of them may disappear
// unannounced, and each accepts the same values as before. commands.txt has a line for each command, and below it one for
// each of its flags: name, short form, type and variable.
func TestReleasedCommandsStay(t *testing.T) {
	lists, err := filepath.Glob("../../../integration/testdata/released/*/commands.txt")
	if err != nil || len(lists) != 1 {
		t.Fatalf("only the last release must have a list of commands, but there are %q: %v", lists, err)
	}
	text, err := os.ReadFile(lists[0])
	if err != nil {
		t.Fatal(err)
	}
	variables := listVariables(t)
	root := testRoot()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	var command *cobra.Command
	for line := range strings.Lines(string(text)) {
		switch path, fields := strings.TrimSpace(line), strings.Fields(line); {
		case slices.Contains(removed, path):
			command = nil
		case !strings.HasPrefix(line, " "):
			command = releasedCommand(t, root, path)
		case command != nil:
			checkFlag(t, command, fields[0], fields[1], fields[2])
			if v := fields[3]; v != "-" && !variables[v] {
				t.Errorf("the variable %s is gone", v)
			}
		}
	}
}

func TestTheChangelogNamesRemovedCommands(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range removed {
		if !strings.Contains(string(changelog), command) {
			t.Errorf("CHANGELOG.md must say that `%s` is gone", command)
		}
	}
}

// releasedCommand finds a command by its whole path.
func releasedCommand(t *testing.T, root *cobra.Command, path string) *cobra.Command {
	t.Helper()
	found, _, err := root.Find(strings.Fields(path)[1:])
	if err != nil || found.CommandPath() != path {
		t.Errorf("the command %q is gone: %v", path, err)
		return nil
	}
	found.InitDefaultHelpFlag()
	return found
}

func checkFlag(t *testing.T, c *cobra.Command, name, short, kind string) {
	t.Helper()
	name = strings.TrimPrefix(name, "--")
	flag := c.Flag(name)
	switch {
	case flag == nil:
		t.Errorf("%s --%s is gone", c.CommandPath(), name)
		return
	case short != "-" && "-"+flag.Shorthand != short:
		t.Errorf("%s --%s has lost its short form %s", c.CommandPath(), name, short)
	case (kind == "bool") != (flag.NoOptDefVal != ""):
		t.Errorf("%s --%s needs a value now, or takes none any more", c.CommandPath(), name)
	}
	for _, sample := range samples[kind] {
		if err := flag.Value.Set(sample); err != nil {
			t.Errorf("%s --%s was a %s and does not take %q any more: %v", c.CommandPath(), name, kind, sample, err)
		}
	}
}

func listVariables(t *testing.T) map[string]bool {
	t.Helper()
	all, err := config.ResolveAll(testRoot(), config.Places{Env: func(string) (string, bool) { return "", false }})
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]bool{}
	for _, s := range all {
		out[s.Env] = true
	}
	return out
}

// TestRecordRelease writes commands.txt and settings.txt for a new release into the folder that RECORD names.
func TestRecordRelease(t *testing.T) {
	dir := os.Getenv("RECORD")
	if dir == "" {
		t.Skip("integration/testdata/released/record runs it")
	}
	all, err := config.ResolveAll(testRoot(), config.Places{Env: func(string) (string, bool) { return "", false }})
	if err != nil {
		t.Fatal(err)
	}
	var commands, keys strings.Builder
	variables := map[string]string{}
	for _, s := range all {
		if variables[s.Key] = s.Env; s.Env != "" {
			value := strings.Trim(s.Value, "[]")
			if value == "" && strings.HasSuffix(s.Key, "clude") {
				value = "logs*" // an empty pattern is refused
			}
			if s.Key == "undo.since" {
				value = "2h" // an empty time is refused
			}
			fmt.Fprintf(&keys, "%s %s %q\n", s.Key, s.Env, value)
		}
	}
	var visit func(c *cobra.Command, section string)
	visit = func(c *cobra.Command, section string) {
		fmt.Fprintln(&commands, c.CommandPath())
		c.InitDefaultHelpFlag()
		c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				fmt.Fprintf(&commands, "  --%s -%s %s %s\n", f.Name, f.Shorthand, f.Value.Type(), cmp.Or(variables[section+f.Name], "-"))
			}
		})
		for _, sub := range c.Commands() {
			visit(sub, section+sub.Name()+".")
		}
	}
	root := testRoot()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	visit(root, "")
	for name, text := range map[string]string{"commands.txt": commands.String(), "settings.txt": keys.String()} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
