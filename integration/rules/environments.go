package rules

import (
	"go/ast"
	"slices"
	"strings"
)

// environmentReaders are the files below integration that may call os.Environ. The second one only runs the tests again.
var environmentReaders = []string{"integration/cluster/environment.go", "integration/machines/main.go"}

// CheckEnvironments finds tests that pass their environment on without naming a configuration folder.
func CheckEnvironments(t *Tree) []Finding {
	var out []Finding
	for _, p := range t.Packages {
		for _, f := range p.Files {
			if !strings.HasPrefix(f.Path, "integration/") || slices.Contains(environmentReaders, f.Path) {
				continue
			}
			ast.Inspect(f.Syntax, func(n ast.Node) bool {
				if isCallOf(f, n, "os", "Environ") {
					out = append(out, Finding{t.position(n.Pos()), "a server needs a configuration folder of its own; use cluster.Environment"})
				}
				return true
			})
		}
	}
	return out
}
