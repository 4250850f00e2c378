package advice

import (
	"io/fs"
	"os"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestRowsAreComplete(t *testing.T) {
	code, sentences := regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`), regexp.MustCompile("^[A-Z`][^|\n]+\\.$")
	for _, k := range table {
		page, _, _ := strings.Cut(k.page, "#")
		_, err := os.Stat(repository + "docs/" + page)
		if err != nil || k.severity == 0 || !code.MatchString(k.code) || !sentences.MatchString(k.cause) || !sentences.MatchString(k.remedy) {
			t.Errorf("%+v: %v", *k, err)
		}
	}
}

// readSources returns the product's Go files, without tests and generated code.
func readSources(t *testing.T) map[string]string {
	sources := map[string]string{}
	for _, top := range []string{"blockserver", "client", "cmd", "internal", "metaserver"} {
		err := fs.WalkDir(os.DirFS(repository), top, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, ".pb.go") {
				return err
			}
			content, err := os.ReadFile(repository + name)
			sources[name] = string(content)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return sources
}

func TestOnlyTheTableHasCodes(t *testing.T) {
	literal := regexp.MustCompile(`[^*\]](pb|report)\.Finding\{[^}]|pb\.Finding\{\s*\{|new\(pb\.Finding\)`)
	var rows, users strings.Builder
	for name, source := range readSources(t) {
		switch {
		case path.Dir(name) == "internal/health/advice":
			rows.WriteString(source)
		case strings.Contains(source, "Finding") && literal.MatchString(source):
			t.Errorf("%s makes a finding without the table", name)
		case strings.Contains(source, "advice."):
			users.WriteString(source)
		}
	}
	used := regexp.MustCompile(`advice\.\w+`).FindAllString(users.String(), -1)
	defined := regexp.MustCompile(`(\w+) += define\(`).FindAllStringSubmatch(rows.String(), -1)
	if len(defined) != len(table) {
		t.Errorf("found %d of %d rows", len(defined), len(table))
	}
	for _, row := range defined {
		if !slices.Contains(used, "advice."+row[1]) {
			t.Errorf("nothing reports %s", row[1])
		}
	}
	for _, page := range regexp.MustCompile(`\.See\("([^"#]+)`).FindAllStringSubmatch(users.String(), -1) {
		if _, err := os.Stat(repository + page[1]); err != nil {
			t.Error(err)
		}
	}
}

func TestAlertsUseKnownCodes(t *testing.T) {
	alerts, err := os.ReadFile(repository + "deploy/monitoring/alerts.yaml")
	selectors := regexp.MustCompile(`(?:\{code=~?"|"code", "|, code: )([a-z][a-z|-]+)`).FindAllStringSubmatch(string(alerts), -1)
	if len(selectors) == 0 {
		t.Fatalf("no alert names a code: %v", err)
	}
	for _, selector := range selectors {
		for code := range strings.SplitSeq(selector[1], "|") {
			if !slices.ContainsFunc(table, func(k *Kind) bool { return k.code == code }) {
				t.Errorf("%s is not in the table", code)
			}
		}
	}
}

func TestStepsSurviveTheWire(t *testing.T) {
	steps := []Step{CheckDisk("a", "/d").On("h"), OpenLink("b", "h:1").See("p"), StartServer("c", "--join", "h"), RunOnFolders("d", "rebuild").Else().Losing()}
	f := NoLeader.New("", "what", steps...)
	if got := StepsOf(f); !reflect.DeepEqual(got, steps) || f.Next != "a; b (see p); c; d (THIS CAN LOSE DATA): `ashlar rebuild`" {
		t.Errorf("got %+v and %q", got, f.Next)
	}
}
