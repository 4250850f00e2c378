//go:build !unix

package disks

// AwaitTurn does nothing, because no server runs on this system.
func AwaitTurn(string) (end func()) { return func() {} }
