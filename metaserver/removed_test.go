package metaserver

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestOnlyMetadataThatTheClusterHasIsDiscarded(t *testing.T) {
	held := protocol.Version{Generation: 2, Counter: 10}
	for current, want := range map[protocol.Version]bool{
		{Generation: 2, Counter: 10}: true,
		{Generation: 2, Counter: 11}: true,
		{Generation: 2, Counter: 9}:  false, // the leader runs on an old copy
		{Generation: 3, Counter: 99}: false, // a restore or a forced quorum
		{}:                           false,
	} {
		if MayDiscard(held, current) != want {
			t.Errorf("at %v: not %v", current, want)
		}
	}
}
