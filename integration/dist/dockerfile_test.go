//go:build scenarios

package dist_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestDockerfileSuitsClassicBuilder checks the Dockerfile's text for what Docker lacks without BuildKit.
func TestDockerfileSuitsClassicBuilder(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(repository, "Dockerfile"))
	check(t, err)
	forbidden := map[string]*regexp.Regexp{
		"the classic builder does not set this variable; give it a default": regexp.MustCompile(`\$\{?(BUILD|TARGET)(PLATFORM|OS|ARCH|VARIANT)([^:]|$)`),
		"the classic builder lacks this syntax":                             regexp.MustCompile(`--(mount|chmod|link|parents|exclude)\b|<<`),
		"buildah 1.28 rejects a platform without an architecture":           regexp.MustCompile(`--platform=\S*linux\}? `),
	}
	// Each stage is listed by its name, or by its base if it has none.
	var stages []string
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		for problem, pattern := range forbidden {
			if found := pattern.FindString(line); found != "" {
				t.Errorf("%q: %s:\n%s", found, problem, line)
			}
		}
		if words[0] == "FROM" {
			stages = append(stages, words[len(words)-1])
		}
	}
	if slices.Index(stages, "ashlar") != 1 || stages[len(stages)-1] != "ashlar" {
		t.Errorf("the stages are %v; ashlar must be second, because the classic builder runs all stages above it, and also last, as the default", stages)
	}
}
