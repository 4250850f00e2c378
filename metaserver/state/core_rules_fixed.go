//go:build !mutants

package state

// leftOut is empty, since a normal build never switches a rule off.
type leftOut struct{}

func (leftOut) enforces(Rule) bool { return true }

// Only builds with the tag mutants need ruleEnd. This line uses it in a normal build too,
// so that linters do not report it as unused.
const _ = ruleEnd
