package rules

import (
	"slices"
	"strings"
)

// topEntries are the folders and files that belong at the top of the tree.
var topEntries = []string{
	".ci", ".dockerignore", ".gitattributes", ".github", ".gitignore",
	"CHANGELOG.md", "CONTRIBUTING.md", "Dockerfile", "LICENSE", "Makefile", "README.md", "go.mod", "go.sum",
	"blockserver", "client", "cmd", "deploy", "docs", "integration", "internal", "metaserver", "protocol",
}

// CheckTop finds other files and folders at the top of the tree, such as data and logs of
// a server that somebody tried out. files are the paths of all files in the repository.
func CheckTop(files []string) []Finding {
	var out []Finding
	seen := map[string]bool{}
	for _, file := range files {
		name, _, _ := strings.Cut(file, "/")
		if !seen[name] && !slices.Contains(topEntries, name) {
			out = append(out, Finding{name, "does not belong at the top of the tree"})
		}
		seen[name] = true
	}
	return out
}
