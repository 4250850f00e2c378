//go:build !mutants

package blockserver

// leftOut is empty, since a normal build never switches a rule off.
type leftOut struct{}

func (*leftOut) enforces(rule) bool { return true }
