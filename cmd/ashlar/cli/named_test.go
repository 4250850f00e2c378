package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// named finds the commands in messages, comments and pages. It stops at the first word
// that is an argument or a flag.
var named = regexp.MustCompile("(?:`|-> |\\$ )ashlar((?: [a-z][a-z0-9-]*)+)")

// TestNamedCommandsExist: every command that a message, a comment or a page names exists.
func TestNamedCommandsExist(t *testing.T) {
	tier.Need(t, tier.CI)
	root := testRoot()
	found := 0
	err := filepath.WalkDir("../../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if ext := filepath.Ext(path); d.IsDir() || ext != ".md" && ext != ".go" || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		if d.Name() == "CHANGELOG.md" { // It names the commands that are gone.
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, match := range named.FindAllStringSubmatch(string(text), -1) {
			found++
			at := root
			for word := range strings.FieldsSeq(match[1]) {
				if !at.HasSubCommands() || strings.Contains(at.Use, "["+word+" ") {
					break
				}
				next, err := findCommand(at, []string{word})
				if err != nil {
					t.Errorf("%s: there is no command `ashlar%s`", path, match[1])
					break
				}
				at = next
			}
		}
		return nil
	})
	const fewest = 100
	if err != nil || found < fewest {
		t.Fatalf("%v; found %d commands", err, found)
	}
}
