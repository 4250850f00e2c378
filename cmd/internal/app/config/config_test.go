package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/protocol"
)

type world struct {
	root, sub *cobra.Command
	endpoints []string
	dir       string
	quorum    uint32
}

func newWorld() *world {
	w := &world{root: &cobra.Command{Use: "ashlar"}}
	w.root.PersistentFlags().StringSliceVar(&w.endpoints, "endpoints", []string{"default:1"}, "")
	w.root.PersistentFlags().String("config", "", "")
	w.sub = &cobra.Command{Use: "metaserver", Run: func(*cobra.Command, []string) {}}
	w.sub.Flags().StringVar(&w.dir, "dir", "here", "")
	w.sub.Flags().Uint32Var(&w.quorum, "quorum", 2, "")
	w.root.AddCommand(w.sub)
	return w
}

func fakeEnv(pairs ...string) func(string) (string, bool) {
	m := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		m[pairs[i]] = pairs[i+1]
	}
	return func(name string) (string, bool) { v, ok := m[name]; return v, ok }
}

func writeConfigFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestPrecedence(t *testing.T) {
	path := writeConfigFile(t, "endpoints: [file:1, file:2]\nmetaserver:\n  dir: from-file\n  quorum: 3\n")
	w := newWorld()
	if err := w.sub.ParseFlags([]string{"--quorum", "4"}); err != nil {
		t.Fatal(err)
	}
	err := Apply(w.sub, Places{File: path, Env: fakeEnv("ASHLAR_METASERVER_DIR", "from-env", "ASHLAR_METASERVER_QUORUM", "9")})
	if err != nil {
		t.Fatal(err)
	}
	if w.quorum != 4 || w.dir != "from-env" || !cmp.Equal(w.endpoints, []string{"file:1", "file:2"}) {
		t.Fatalf("flag > environment > file does not hold: %+v", w)
	}
}

func TestResolvedNamesSources(t *testing.T) {
	path := writeConfigFile(t, "metaserver:\n  dir: d\n")
	w := newWorld()
	got, err := ResolveAll(w.sub, Places{File: path, Env: fakeEnv("ASHLAR_ENDPOINTS", "a:1,b:2")})
	if err != nil {
		t.Fatal(err)
	}
	want := []Setting{
		{"endpoints", "[a:1,b:2]", "environment ASHLAR_ENDPOINTS", "ASHLAR_ENDPOINTS"},
		{"metaserver.dir", "d", "file " + path + ":2", "ASHLAR_METASERVER_DIR"},
		{"metaserver.quorum", "2", "default", "ASHLAR_METASERVER_QUORUM"},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Fatal(d)
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"metaserver:\n  dirr: x\n":            `config.yaml:2: unknown key "metaserver.dirr"; did you mean metaserver.dir?`,
		"metaserver: x\n":                     "metaserver is a command and takes no value",
		"dir: x\n":                            `did you mean metaserver.dir?`,
		"a: 1\n\tb: 2\n":                      "line 2: begins with a tab",
		"a: 1\nb: \x01\n":                     "line 2: a control character",
		"a: 1\nb: \xff\n":                     "line 2: not valid UTF-8",
		"a: [1\n":                             "line 1",
		"a: 'b\n":                             "line ",
		"endpoints: [a]\nendpoints: [b]\n":    "line 2: key \"endpoints\" is on line 1",
		"endpoints: [a]\nendpoints: {b: c}\n": "either a value or settings below it, not both; set the value as ASHLAR_ENDPOINTS",
		"metaserver:\n  quorum: many\n":       "--quorum",
		"metaserver:\n  dir: [a, b]\n":        "want one value",
		"metaserver:\n  dir:\n":               "has no value",
		"- a\n":                               "want KEY: VALUE",
		"a: &x 1\nb: *x\n":                    "want a value",
		"---\na: 1\n---\nb: 2\n":              "more than one document",
		"endpoints: [[a]]\n":                  "a list can hold only plain values",
		"a: {b: {c: {d: {e: {f: 1}}}}}\n":     "want KEY: VALUE",
		"\"\": 1\n":                           "a key must be a plain word",
		"x: \"" + strings.Repeat("a", 1<<20):  "larger than",
	} {
		err := Apply(newWorld().sub, Places{File: writeConfigFile(t, text), Env: fakeEnv()})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %s", text, err, want)
		}
		if !errors.Is(err, &protocol.Error{Kind: protocol.InvalidArgument}) {
			t.Errorf("%.40q: kind is %s", text, protocol.KindOf(err))
		}
	}
}

func TestEmptyFilesAreFine(t *testing.T) {
	for _, text := range []string{"", "# only words\n", "---\n", "{}\n"} {
		if err := Apply(newWorld().sub, Places{File: writeConfigFile(t, text), Env: fakeEnv()}); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"a: 1\nb: [x, y]\nc:\n  d: e\n", "a: &x [*x]", "? {a: b}\n: c", "a: !!binary x"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		entries, err := Parse(text)
		if err != nil {
			return
		}
		seen := map[string]bool{}
		for _, e := range entries {
			if e.Key == "" || e.Line < 1 || seen[e.Key] {
				t.Fatalf("bad entry %+v", e)
			}
			seen[e.Key] = true
		}
	})
}

func TestNoSuggestedKeyGivesUpData(t *testing.T) {
	w := newWorld()
	w.sub.Flags().String("lost", "", "")
	w.sub.Flags().Bool("format", false, "")
	for _, key := range []string{"metaserver.list", "metaserver.lots", "metaserver.formats", "lost"} {
		if got := nearestKey(w.root, key); strings.Contains(got, ".lost") || strings.Contains(got, ".format") {
			t.Errorf("%s: %s", key, got)
		}
	}
}
