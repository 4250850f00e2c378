//go:build mutants

package succession

// leftOut is the rule that a mutation test has switched off.
type leftOut struct{ rule rule }

func (l leftOut) enforces(r rule) bool { return r != l.rule }
