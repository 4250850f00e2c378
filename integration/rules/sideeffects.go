package rules

import (
	"slices"
	"strconv"
)

// CheckSideEffects finds packages that only tests import for their side effects, such as time/tzdata. Such tests pass
// with something that the product lacks.
func CheckSideEffects(t *Tree) []Finding {
	inProduct := map[string]bool{"embed": true} // It only allows a directive.
	inTests := map[Finding]string{}
	var found []Finding
	for _, p := range t.Packages {
		for _, f := range p.Files {
			for _, spec := range f.Syntax.Imports {
				path, _ := strconv.Unquote(spec.Path.Value)
				switch {
				case spec.Name == nil || spec.Name.Name != "_":
				case f.Test || isWithin(p.Dir, "integration"):
					finding := Finding{t.position(spec.Pos()), "only tests import " + path + " for its side effects; the product must import it too"}
					found = append(found, finding)
					inTests[finding] = path
				default:
					inProduct[path] = true
				}
			}
		}
	}
	return slices.DeleteFunc(found, func(f Finding) bool { return inProduct[inTests[f]] })
}
