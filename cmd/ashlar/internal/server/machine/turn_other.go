//go:build !unix

package machine

// awaitTurn does nothing, because no server runs on this system.
func awaitTurn(string) (end func()) { return func() {} }
