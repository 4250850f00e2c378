package durablefile

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestOnlyWindowsRefusesServers(t *testing.T) {
	for _, goos := range []string{"linux", "darwin", "freebsd"} {
		if err := checkServerSystem(goos); err != nil {
			t.Errorf("%s: %v", goos, err)
		}
	}
	if err := checkServerSystem("windows"); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("windows: %v, want Unsupported", err)
	}
}
