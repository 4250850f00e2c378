package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/integration/tier"
)

// readListing returns the headings of a help text, and the commands below them.
func readListing(t *testing.T, args ...string) (text string, headings, commands []string) {
	t.Helper()
	code, text, stderr := runCommand(t, nil, args...)
	if code != 0 || stderr != "" {
		t.Fatalf("ashlar %v: exit %d, printed %q", args, code, stderr)
	}
	for _, section := range regexp.MustCompile(`(?m)^(\w+):\n((?:  [a-z0-9-]+ +[A-Z][a-z].*\n)+)`).FindAllStringSubmatch(text, -1) {
		headings = append(headings, section[1])
		for line := range strings.Lines(section[2]) {
			commands = append(commands, strings.Fields(line)[0])
		}
	}
	return text, headings, commands
}

func TestFirstHelpIsForNewcomers(t *testing.T) {
	for _, args := range [][]string{{}, {"--help"}, {"help"}} {
		text, _, commands := readListing(t, args...)
		if len(commands) != 21 || commands[0] != "server" || !slices.Contains(commands, "export") {
			t.Errorf("ashlar %v shows %v, want 21 commands with server first, and export", args, commands)
		}
		firstCommand := regexp.MustCompile(`ashlar \w+`).FindString(text)
		if !strings.HasPrefix(text, "Ashlar is a self-hosted, S3-compatible") || firstCommand != "ashlar server" || !strings.Contains(text, "`ashlar help all`") {
			t.Errorf("ashlar %v prints:\n%s", args, text)
		}
	}
}

func TestHelpAllHasEveryCommandOnce(t *testing.T) {
	text, headings, commands := readListing(t, "help", "all")
	if want := []string{"Start", "Objects", "Buckets", "Access", "Cluster", "Recovery", "Advanced"}; !slices.Equal(headings, want) {
		t.Errorf("the groups are %v, want %v", headings, want)
	}
	root := testRoot()
	if slices.Sort(commands); !slices.Equal(commands, availableCommands(root)) {
		t.Errorf("it lists %v, want %v", commands, availableCommands(root))
	}
	root.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !strings.Contains(text, "--"+f.Name+" ") {
			t.Errorf("it lacks --%s", f.Name)
		}
	})
}

func TestCompletionHasEveryCommand(t *testing.T) {
	all := availableCommands(testRoot())
	for before, want := range map[string][]string{"": all, "help": append(slices.Clone(all), allTopic)} {
		args := slices.Concat([]string{cobra.ShellCompNoDescRequestCmd}, strings.Fields(before), []string{""})
		_, stdout, _ := runCommand(t, nil, args...)
		for _, name := range want {
			if !slices.Contains(strings.Fields(stdout), name) {
				t.Errorf("after `ashlar %s`, completion lacks %s", before, name)
			}
		}
	}
}

func TestEveryFlagOfServerHasOneGroup(t *testing.T) {
	server, err := findCommand(testRoot(), []string{"server"})
	if err != nil {
		t.Fatal(err)
	}
	groups := map[string]int{}
	for _, g := range flagGroups[server.CommandPath()] {
		for _, name := range g.names {
			if groups[name]++; server.Flags().Lookup(name) == nil {
				t.Fatalf("the group %q names --%s, which does not exist", g.title, name)
			}
		}
	}
	_, help, _ := runCommand(t, nil, "help", "server")
	server.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		if shown := strings.Count(help, "\n      --"+f.Name+" "); !f.Hidden && (groups[f.Name] != 1 || shown != 1) {
			t.Errorf("--%s is in %d groups and %d times in the help; give it one place in flagGroups", f.Name, groups[f.Name], shown)
		}
	})
	if !strings.Contains(help, "\nSeveral machines:\n      --join ") {
		t.Errorf("the help lacks a heading:\n%s", help)
	}
}

// TestGatewayReadsItsSettings: `ashlar s3` has a command below it, like the groups that read none.
func TestGatewayReadsItsSettings(t *testing.T) {
	const name = "ASHLAR_S3_KEEP_UPLOADS"
	if _, _, stderr := runCommand(t, map[string]string{name: "soon"}, "s3", "--listen", "no-port"); !strings.Contains(stderr, name) {
		t.Errorf("%s is ignored: %s", name, stderr)
	}
}

func TestHelpShowsLittleFirst(t *testing.T) {
	tier.Need(t, tier.CI)
	const mostFlags = 16
	flagLine := regexp.MustCompile(`(?m)^ +(?:-\w, )?--([a-z0-9-]+) `)
	for _, c := range flattenCommands(testRoot())[1:] {
		_, short, _ := runCommand(t, nil, append(pathWords(c), "--help")...)
		_, full, _ := runCommand(t, nil, append([]string{"help"}, pathWords(c)...)...)
		if n := len(flagLine.FindAllString(short, -1)); n > mostFlags {
			t.Errorf("%s --help shows %d flags; choose some in commonFlags", c.CommandPath(), n)
		}
		if strings.Contains(full, "--connect-timeout ") || !strings.Contains(short, "`ashlar help all`") {
			t.Errorf("the help of %s must lead to the global flags, and not list them", c.CommandPath())
		}
		if short != full && !strings.Contains(short, "`ashlar help "+strings.Join(pathWords(c), " ")+"`") {
			t.Errorf("%s --help does not lead to the other flags", c.CommandPath())
		}
		c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && !strings.Contains(full, " --"+f.Name+" ") {
				t.Errorf("the full help of %s lacks --%s", c.CommandPath(), f.Name)
			}
		})
	}
}
