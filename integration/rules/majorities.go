package rules

import (
	"go/ast"
	"go/token"
	"regexp"
	"strings"
)

// majorityCounters are the packages that may count a majority of the metaservers, each for one question.
var majorityCounters = map[string]string{
	"metaserver/replica":            "Raft itself",
	"metaserver/replica/succession": "whether the leader gives way",
	"metaserver/replica/suffrage":   "which metaservers vote",
	"metaserver/api/survival":       "which losses and stops the cluster survives",
	"metaserver/api/findings":       "how many voters are missing",
	"metaserver":                    "whether a recovery from survivors is needed",
	"internal/health/verdict":       "whether lost metaservers can be given up",
}

var namesVoters = regexp.MustCompile(`(?i)voter|member|electors|quorum|majority`)

// CheckMajorities finds code in other packages that halves or doubles a number of voters or members, or counts those that
// could elect a leader. Such a copy of a judgement will disagree with the original.
func CheckMajorities(t *Tree) []Finding {
	var out []Finding
	for _, p := range t.Packages {
		if majorityCounters[p.Dir] != "" || strings.HasPrefix(p.Dir, "integration") {
			continue
		}
		p.eachOwnFile(func(f *File) {
			ast.Inspect(f.Syntax, func(n ast.Node) bool {
				if countsMajority(n) {
					out = append(out, Finding{t.position(n.Pos()), "counts a majority; ask the leader (metaserver/api/stopping), or use package survival"})
				}
				return true
			})
		})
	}
	return out
}

func countsMajority(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return n.Sel.Name == "CountElectors"
	case *ast.BinaryExpr:
		switch n.Op {
		case token.QUO:
			return isLiteral(n.Y, "2") && mentionsVoters(n.X)
		case token.GTR, token.GEQ, token.LSS, token.LEQ:
			hasDouble := isDoubled(n.X) || isDoubled(n.Y)
			return hasDouble && mentionsVoters(n)
		}
	}
	return false
}

func isDoubled(e ast.Expr) bool {
	product, ok := e.(*ast.BinaryExpr)
	return ok && product.Op == token.MUL && (isLiteral(product.X, "2") || isLiteral(product.Y, "2"))
}

func isLiteral(e ast.Expr, value string) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Value == value
}

func mentionsVoters(e ast.Expr) (found bool) {
	ast.Inspect(e, func(n ast.Node) bool {
		if name, ok := n.(*ast.Ident); ok && namesVoters.MatchString(name.Name) {
			found = true
		}
		return !found
	})
	return found
}
