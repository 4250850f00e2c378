package rules

import (
	"go/ast"
	"strings"
)

// zonelessLayouts print a time of day without a zone, or with an abbreviation that several zones share.
var zonelessLayouts = map[string]bool{"DateTime": true, "TimeOnly": true, "Kitchen": true, "Stamp": true, "UnixDate": true, "RFC822": true, "RFC1123": true}

// CheckTimes finds layouts in the product whose times a command could not read back as the same instant.
func CheckTimes(t *Tree) []Finding {
	var out []Finding
	for _, p := range t.Packages {
		p.eachOwnFile(func(f *File) {
			if strings.HasPrefix(f.Path, "integration/") || p.Dir == "internal/text" {
				return
			}
			ast.Inspect(f.Syntax, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok {
					if pkg, name := qualifiedName(f, s); pkg == "time" && zonelessLayouts[name] {
						out = append(out, Finding{t.position(s.Pos()), "time." + name + " has no offset; use text.Time and text.ParseTime"})
					}
				}
				return true
			})
		})
	}
	return out
}
