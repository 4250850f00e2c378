package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// listedPrefix is an item in the list of prefixes.
var listedPrefix = regexp.MustCompile(`(?m)^//   - ([a-z]+): `)

// CheckPrefixes finds Go files in dir whose names begin with no prefix that the section "Files" of
// its doc.go lists, and listed prefixes that no file has.
func CheckPrefixes(dir string) ([]Finding, error) {
	doc, err := os.ReadFile(filepath.Join(dir, "doc.go"))
	if err != nil {
		return nil, err
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	_, section, _ := strings.Cut(string(doc), "// # Files\n")
	section, _, _ = strings.Cut(section, "// # ")
	items := listedPrefix.FindAllStringSubmatch(section, -1)
	listed, used := map[string]bool{}, map[string]bool{}
	for _, item := range items {
		listed[item[1]] = true
	}
	var out []Finding
	for _, file := range files {
		name := filepath.Base(file)
		prefix, _, _ := strings.Cut(strings.TrimSuffix(name, ".go"), "_")
		used[prefix] = true
		if !listed[prefix] && !slices.Contains([]string{"doc.go", "export_test.go", "main_test.go"}, name) {
			out = append(out, Finding{name, "has an unknown prefix: name it FEATURE_VERB.go, or list the new feature in doc.go"})
		}
	}
	for _, item := range items {
		if !used[item[1]] {
			out = append(out, Finding{"doc.go", "lists the prefix " + item[1] + ", which no file has"})
		}
	}
	return out, nil
}
