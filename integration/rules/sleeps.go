package rules

import (
	"go/ast"
	"slices"
	"strings"
)

// pollers matches helpers that wait for a state. A sleep in their loops is only the pause
// between two checks.
var pollers = []string{"eventually", "waitfor", "poll", "until"}

// slowParts are the methods of a connection or disk that a test slows down; a sleep in them injects latency.
var slowParts = []string{"Read", "Write"}

// CheckSleeps finds time.Sleep, sleep.For and a bare <-time.After in tests. It allows them in the loop of a
// polling helper (eventually..., waitFor..., poll..., until...), in the methods of slowParts, and in the fake
// time of testing/synctest.
func CheckSleeps(t *Tree) []Finding {
	var out []Finding
	for _, p := range t.Packages {
		fakeTime := findFakeTime(p)
		for _, f := range p.Files {
			if !f.Test {
				continue
			}
			for _, d := range f.Syntax.Decls {
				out = append(out, findSleeps(t, f, d, fakeTime)...)
			}
		}
	}
	return out
}

func findSleeps(t *Tree, f *File, d ast.Decl, fakeTime map[ast.Node]bool) []Finding {
	var out []Finding
	polls := false
	if fn, ok := d.(*ast.FuncDecl); ok {
		if fn.Recv != nil && slices.Contains(slowParts, fn.Name.Name) {
			return nil
		}
		polls = isPoller(fn.Name.Name)
	}
	allowed := map[ast.Node]bool{}
	ast.Inspect(d, func(n ast.Node) bool {
		if loop, ok := n.(*ast.ForStmt); ok && polls {
			ast.Inspect(loop, func(m ast.Node) bool { allowed[m] = true; return true })
		}
		if clause, ok := n.(*ast.CommClause); ok {
			allowed[clause.Comm] = true // a timeout
		}
		if isSleep(f, n) && !allowed[n] {
			out = append(out, Finding{
				t.position(n.Pos()), "a test waits for a state, never for a while; use integration/wait, or poll in a helper called waitFor...",
			})
		}
		return !fakeTime[n]
	})
	return out
}

func isSleep(f *File, n ast.Node) bool {
	if statement, ok := n.(*ast.ExprStmt); ok {
		receive, ok := statement.X.(*ast.UnaryExpr)
		return ok && isCallOf(f, receive.X, "time", "After")
	}
	return isCallOf(f, n, "time", "Sleep") || isCallOf(f, n, Module+"/"+sleepPackage, "For") ||
		isCallOf(f, n, Module+"/"+sleepPackage, "ToTick")
}

const sleepPackage = "internal/pacing/sleep"

func isCallOf(f *File, n ast.Node, pkg, name string) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return false
	}
	calledPkg, called := qualifiedName(f, call.Fun)
	return calledPkg == pkg && called == name
}

func isPoller(name string) bool {
	for _, p := range pollers {
		if strings.HasPrefix(strings.ToLower(name), p) {
			return true
		}
	}
	return false
}
