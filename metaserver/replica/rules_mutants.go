//go:build mutants

package replica

import "sync"

// leftOut has the safety rules that a mutation test has switched off.
type leftOut struct{ rules sync.Map }

func (l *leftOut) enforces(r rule) bool {
	_, off := l.rules.Load(r)
	return !off
}
