package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

func TestLayers(t *testing.T) {
	checkClean(t, CheckLayers(loadTree(t, root)))
}

func TestLayersReportsBadSource(t *testing.T) {
	checkReports(t, CheckLayers(loadBad(t, "layers")),
		"must not import cmd/internal/setup/apply: its layer is higher",
		"must not import cmd/ashlar/cli: no layer knows the command",
		"must not import github.com/spf13/cobra: flags belong",
		"cmd/internal/stray: is in no layer",
		"must not import client: internal knows no role",
	)
}

func TestDesignShowsTheLayers(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, designPage))
	if err != nil {
		t.Fatal(err)
	}
	var shown []string
	for _, row := range regexp.MustCompile("(?m)^\\| `cmd/internal/(\\w+)` \\|").FindAllSubmatch(page, -1) {
		shown = append(shown, string(row[1]))
	}
	if !slices.Equal(shown, layers) {
		t.Errorf("%s shows the layers %v, but the rules have %v", designPage, shown, layers)
	}
}
