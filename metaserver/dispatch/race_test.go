//go:build race

package dispatch

import "runtime"

// The race detector can crash if several threads use the timers of a synctest bubble (go.dev/issue/78156). It finds races
// by the order of events, so it needs no second thread.
func init() { runtime.GOMAXPROCS(1) }
