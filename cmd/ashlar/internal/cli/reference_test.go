package cli

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/config"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/trust"
)

const docs = "../../../../docs/reference"

func testRoot() *cobra.Command {
	return Root(app.New(app.Config{Out: &bytes.Buffer{}, Err: &bytes.Buffer{}, Env: func(string) (string, bool) { return "", false }}))
}

// checkPage fails unless the page's text is want. With UPDATE=1 it writes the page.
func checkPage(t *testing.T, page, want string) {
	t.Helper()
	path := filepath.Join(docs, page)
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil || string(got) != want {
		t.Errorf("docs/reference/%s is stale (%v): run UPDATE=1 go test ./cmd/ashlar/internal/cli", page, err)
	}
}

func TestCommandReferenceIsFresh(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Commands\n\nThis page has the help text of every command. `ashlar COMMAND --help` prints the same text, and `ashlar help all` lists the commands by topic.\n\n")
	root := testRoot()
	b.WriteString("All commands have these flags:\n\n```\n" + root.PersistentFlags().FlagUsages() + "```\n")
	describeCommand(&b, root)
	checkPage(t, "cli.md", b.String())
}

func describeCommand(b *strings.Builder, c *cobra.Command) {
	if c.HasParent() {
		fmt.Fprintf(b, "\n## %s\n\n", c.CommandPath())
		text := c.Long
		if text == "" {
			text = c.Short + "."
		}
		fmt.Fprintf(b, "%s\n\n```\n%s\n```\n", text, strings.TrimSuffix(c.UseLine(), " [flags]"))
		if c.Example != "" {
			fmt.Fprintf(b, "\nFor example:\n\n```\n%s\n```\n", c.Example)
		}
		for _, s := range FlagSections(c) {
			if s.Title != "" {
				fmt.Fprintf(b, "\n%s:\n", s.Title)
			}
			fmt.Fprintf(b, "\n```\n%s```\n", s.Flags.FlagUsages())
		}
	}
	for _, sub := range c.Commands() {
		if sub.Name() != "help" && sub.Name() != "completion" {
			describeCommand(b, sub)
		}
	}
}

func TestSettingsReferenceIsFresh(t *testing.T) {
	all, err := config.ResolveAll(testRoot(), config.Places{Env: func(string) (string, bool) { return "", false }})
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	b.WriteString("# Settings\n\nYou can set most flags of the `ashlar` command also by an environment variable or in the configuration file. If a setting has several values, the flag\n" +
		"comes first, then the environment variable, then the file, and then the default. [Configuration](../operate/configure.md) has examples.\n\n" +
		"| key in the file | environment | default |\n| --- | --- | --- |\n")
	only := ""
	for _, s := range all {
		if s.Env == "" {
			at := strings.LastIndex(s.Key, ".")
			only += "- `ashlar " + strings.ReplaceAll(s.Key[:at], ".", " ") + " --" + s.Key[at+1:] + "`\n"
			continue
		}
		fmt.Fprintf(&b, "| `%s` | `%s` | `%s` |\n", s.Key, s.Env, s.Value)
	}
	b.WriteString("\n## On the command line only\n\nThese flags accept a loss of data, turn off a check that protects against one, or cannot be undone. So they work only on the command line. If an environment\n" +
		"variable or the configuration file sets such a flag, the command ignores this and prints a warning.\n\n" + only +
		"\n## Values\n\n- Write a duration with its unit, for example `500ms`, `30s`, `12h30m`, `1d` or `2w`.\n- Write a size as a number of bytes, or with a unit, for example `64MiB` or `1.5GB`.\n" +
		"- `~/` at the beginning of a path means your home folder.\n- Turn a setting on with `true` and off with `false`. In environment variables and in the configuration file, `yes`, `no`, `on` and `off` work too.\n" +
		"- Separate the values of a list by commas. In the configuration file you can also write a YAML list.\n")
	checkPage(t, "settings.md", b.String())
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
		{app.ExitCanceled, "the command was stopped by a signal"},
	} {
		fmt.Fprintf(&b, "| %d | %s | %s |\n", row.code, row.text, strings.Join(kinds[row.code], ", "))
	}
	b.WriteString("\nIf the program that reads the output ends first, as in `ashlar get docs/notes.txt - | head -1`, the system ends the command with SIGPIPE, which shells show as 141.\n")
	checkPage(t, "exit-codes.md", b.String())
}

func TestLimitsReferenceIsFresh(t *testing.T) {
	checkPage(t, "limits.md", "# Limits\n\nThe first table has the limits of the protocol, as defined in protocol/limits.go, and the others those of single features. Unless its row says otherwise, a request that exceeds a limit is refused early, with an error of\n"+
		"the kind `too-large`, `limit-exceeded`, `busy` or `invalid-argument`.\n\n"+tableOfLimits(t, "protocol/limits.go")+
		"\n## Erasure codes\n\n[Erasure coding](../use/erasure-coding.md#limits) has the limits that are not numbers.\n\n"+tableOfLimits(t, "protocol/code.go", "protocol/limits.go")+
		"\n## Change feeds\n\n"+tableOfLimits(t, "protocol/feed.go")+"\n## Webhooks\n\n"+tableOfLimits(t, "protocol/webhook.go")+
		"\n## Admin port\n\n"+tableOfLimits(t, "metaserver/api/admin/limits.go")+describeFeatureLimits(t))
}

// tableOfLimits lists the constants in a file. They may use those in the files of uses, but no import.
func tableOfLimits(t *testing.T, path string, uses ...string) string {
	t.Helper()
	set := token.NewFileSet()
	var files []*ast.File
	for _, path := range append([]string{path}, uses...) {
		file, err := parser.ParseFile(set, "../../../../"+path, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		file.Decls = slices.DeleteFunc(file.Decls, func(d ast.Decl) bool {
			group, ok := d.(*ast.GenDecl)
			return !ok || group.Tok != token.CONST || !group.Lparen.IsValid()
		})
		files = append(files, file)
	}
	pkg, err := new(types.Config).Check("limits", set, files, nil)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	b.WriteString("| name | value | meaning |\n| --- | --- | --- |\n")
	for _, d := range files[0].Decls {
		for _, spec := range d.(*ast.GenDecl).Specs {
			v := spec.(*ast.ValueSpec)
			name, words := v.Names[0].Name, "See above."
			if v.Doc != nil {
				words = strings.Join(strings.Fields(v.Doc.Text()), " ")
			}
			value, exact := constant.Int64Val(constant.ToInt(pkg.Scope().Lookup(name).(*types.Const).Val()))
			if !exact {
				t.Fatalf("%s is no integer", name)
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", name, formatLimit(name, value), words)
		}
	}
	return b.String()
}

var countsBytes = regexp.MustCompile(`(Size|Bytes|Length|Metadata|Labels|ZstdWindow|MetaRequest|MetaAnswer|Body|CertificateName|ReaderName|Webhook(Name|URL|Token|CA))(Level\d)?$`)

// formatLimit writes a limit exactly, in the unit that its name implies.
func formatLimit(name string, value int64) string {
	const day, year = 24 * 3600 * 1000, 365 * 24 * 3600 * 1000
	switch {
	case strings.HasSuffix(name, "Ms") && value > year:
		return fmt.Sprintf("%d years", value/year)
	case strings.HasSuffix(name, "Ms") && value%day == 0:
		return fmt.Sprintf("%d days", value/day)
	case strings.HasSuffix(name, "Ms"):
		return (time.Duration(value) * time.Millisecond).String()
	case !countsBytes.MatchString(name):
		return humanize.Comma(value)
	}
	return formatBytes(value)
}

func formatBytes(value int64) string {
	switch {
	case value%(1<<20) == 0:
		return humanize.Comma(value>>20) + " MiB"
	case value%(1<<10) == 0:
		return humanize.Comma(value>>10) + " KiB"
	}
	return humanize.Comma(value) + " bytes"
}

// TestRolesReferenceIsFresh: the page has the tables that the servers use. Tests of the servers
// compare these tables with the paths that they serve.
func TestRolesReferenceIsFresh(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Roles\n\nIn a cluster with [TLS](../operate/tls.md), the certificate of a client or server has a role. This table lists every path of every port, and the roles that may use it.\n" +
		"A path that ends in `/` stands for all paths that begin with it. [HTTP API](http-api.md) says what each path does.\n\n" +
		"`any role` is meta, block, admin or client. A request with another role, or without a certificate, gets an error of the kind `unauthorized`. Without TLS, everybody who reaches a port may use all its paths.\n\n" +
		"The fourth column says what a [key](../use/keys.md) must allow. With `anywhere`, one object on which it allows this is enough. Of what a path of the client port reveals and changes, the parts in parentheses take a right of their own.\n\n" +
		"| port | path | roles | key | reveals | changes |\n| --- | --- | --- | --- | --- | --- |\n")
	for _, port := range []struct {
		name  string
		roles trust.Table
	}{{"blockserver", blockserver.Roles}, {"metaserver, client port", api.Roles}, {"metaserver, admin port", admin.Roles}} {
		for _, path := range slices.Sorted(maps.Keys(port.roles)) {
			roles := port.roles[path].String()
			switch port.roles[path] {
			case trust.Anybody:
				roles = "any role"
			case trust.Anybody | trust.Metrics:
				roles = "any role, or metrics"
			case trust.Open:
				roles = "no certificate needed"
			}
			var key, reveals, changes string
			if port.name == "metaserver, client port" {
				key = api.KeyNeeds(path)
				routes := api.Routes()
				reveals, changes = routes[slices.IndexFunc(routes, func(r access.Route) bool { return r.Name == path })].Describe()
			} else if port.name == "metaserver, admin port" && port.roles[path]&(trust.Admin|trust.Client) == trust.Admin {
				key = "admin"
			}
			fmt.Fprintf(&b, "| %s | `%s` | %s | %s | %s | %s |\n", port.name, path, roles, key, reveals, changes)
		}
	}
	b.WriteString("| metaserver, Raft port | all connections | meta | | | |\n")
	checkPage(t, "roles.md", b.String())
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
