package durablefile

import (
	"runtime"

	"github.com/ashlar/ashlar/protocol"
)

// CheckServerSystem returns Unsupported on a system where SyncDir makes nothing durable. All code that stores cluster
// data calls it before it touches a folder.
func CheckServerSystem() error { return checkServerSystem(runtime.GOOS) }

func checkServerSystem(goos string) error {
	if goos != "windows" {
		return nil
	}
	return protocol.Errorf(protocol.Unsupported, "metaservers and blockservers do not run on Windows, which cannot sync a folder; "+
		"run them on Linux, for example in WSL 2, and use the client commands from here")
}
