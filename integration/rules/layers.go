package rules

import (
	"fmt"
	"slices"
	"strings"
)

// layers are the folders of cmd/internal, from the top down.
var layers = []string{"minio", "server", "console", "recovery", "copy", "bench", "setup", "report", "app"}

// aboveInternal are the folders that the top folder internal must not know.
var aboveInternal = []string{"cmd", "client", "metaserver", "blockserver"}

// flagUsers are the only packages below cmd that parse flags.
var flagUsers = []string{"cmd/ashlar", program + "app", program + "bench/table"}

// CheckLayers finds imports of the product that point up, whatever rooms allows: to a higher layer of cmd/internal, or
// from internal to a role. It also finds packages outside the layers, and flags outside the command.
func CheckLayers(t *Tree) []Finding {
	var out []Finding
	for _, p := range t.Packages {
		if strings.HasPrefix(p.Dir, program) && findLayer(p.Dir) < 0 {
			out = append(out, Finding{p.Dir, "is in no layer; move it into one of " + strings.Join(layers, ", ")})
			continue
		}
		for _, f := range p.Files {
			for _, imported := range importsOf(f) {
				imported = strings.TrimPrefix(imported, Module+"/")
				if why := explainLayer(p.Dir, imported); why != "" && !f.Test {
					out = append(out, Finding{f.Path, fmt.Sprintf("%s must not import %s: %s", p.Dir, imported, why)})
				}
			}
		}
	}
	return out
}

func explainLayer(dir, imported string) string {
	from, to := findLayer(dir), findLayer(imported)
	switch {
	case isWithin(dir, "internal") && isInAny(imported, aboveInternal):
		return "internal knows no role"
	case from >= 0 && isWithin(imported, "cmd/ashlar"):
		return "no layer knows the command"
	case to >= 0 && to < from:
		return "its layer is higher"
	case isWithin(imported, "github.com/spf13") && !isInAny(dir, flagUsers):
		return "flags belong to cmd/ashlar/cli"
	}
	return ""
}

// findLayer returns the index of a folder's layer, or -1.
func findLayer(dir string) int {
	return slices.IndexFunc(layers, func(layer string) bool { return isWithin(dir, program+layer) })
}
