package serve

import (
	"bytes"
	"io"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/service"
	"github.com/ashlar/ashlar/protocol"
)

func parseService(line ...string) (service.Line, error) {
	a := app.New(app.Config{Out: &bytes.Buffer{}, Err: io.Discard, Env: func(string) (string, bool) { return "", false }})
	root := &cobra.Command{Use: "ashlar"}
	a.BindFlags(root)
	server, _ := ServerCommands(a)
	root.AddCommand(server, MetaserverCommand(a), BlockserverCommand(a))
	role, _, err := root.Find(line[:1])
	if err != nil {
		return service.Line{}, err
	}
	return parseServiceLine(role, line[1:])
}

func mustParseService(t *testing.T, line ...string) service.Line {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("services have the paths of Unix")
	}
	l, err := parseService(line...)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestServiceRefusesFlags(t *testing.T) {
	for line, says := range map[string]string{
		"metaserver --listen-first 1s":         "by hand",
		"server status":                        "no command",
		"server a\tb":                          "spaces",
		"metaserver --dir meta":                "/var/lib/ashlar-meta",
		"metaserver --quorum many":             "--quorum",
		"metaserver --lisen host1":             "--lisen",
		"metaserver host1":                     "only flags",
		"blockserver --zone a\nASHLAR_USE_KEY": "line break",
	} {
		_, err := parseService(strings.Split(line, " ")...)
		if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestAFileNameMayHaveAComma(t *testing.T) {
	if l := mustParseService(t, "blockserver", "--root-key-file", "/etc/a,b.key"); l.Flags[0].Value != "/etc/a,b.key" {
		t.Errorf("%+v", l)
	}
}

func TestServiceStoresAbsolutePaths(t *testing.T) {
	absolute := func(name string) string {
		path, err := filepath.Abs(name)
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	got := mustParseService(t, "server", "a=1TB", "b", "--metadata-dir", "ssd", "--root-key-file", "key", "--restore-from", "found", "--recovery-key-file", "-")
	want := service.Line{Role: "server", Folders: []string{absolute("a=1TB"), absolute("b")}, Flags: []service.Flag{
		{Name: "metadata-dir", Value: absolute("ssd")},
		{Name: "root-key-file", Value: absolute("key")},
		{Name: "restore-from", Value: absolute("found")},
		{Name: "recovery-key-file", Value: "-"},
	}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestServiceReadsTheFlagsOfItsRole(t *testing.T) {
	got := mustParseService(t, "blockserver", "--data", "/a", "--data=/b", "--log-level", "debug", "--token", "secret", "--format", "-o", "json")
	want := []service.Flag{
		{Name: "data", Value: "/a"},
		{Name: "data", Value: "/a,/b"},
		{Name: "log-level", Value: "debug", IsInherited: true},
		{Name: "token", Value: "secret"},
		{Name: "format", Value: "true", IsConfirmation: true},
	}
	if diff := cmp.Diff(want, got.Flags); diff != "" {
		t.Error(diff)
	}
}
