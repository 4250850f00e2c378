//go:build !mutants

package succession

// leftOut is the rule that a mutation test has switched off. A normal build has none.
type leftOut struct{}

func (leftOut) enforces(rule) bool { return true }
