//go:build !mutants

package replica

// leftOut is the set of safety rules that mutation tests have switched off. It is always empty in a normal build.
type leftOut struct{}

func (*leftOut) enforces(rule) bool { return true }
