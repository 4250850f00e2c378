package api

import (
	"fmt"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// TestRefusedJoins: the leader remembers the last servers that it has refused, until they succeed or an hour has passed.
func TestRefusedJoins(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	a := &API{cfg: Config{Now: func() time.Time { return now }}}
	refused := protocol.RefusedToken.Errorf("there is no such join token")
	for i := range maxRefusedJoins + 1 {
		a.NoteJoin("blockserver", fmt.Sprintf("10.0.0.%d:7420", i), refused)
	}
	a.NoteJoin("blockserver", "10.0.0.3", nil)
	a.NoteJoin("metaserver", "10.0.0.9", protocol.Errorf(protocol.NotLeader, "ask the leader"))
	list := a.joins.list(now)
	if len(list) != maxRefusedJoins-1 || list[0].Server != "blockserver at 10.0.0.1" || list[0].Why != refused.Detail {
		t.Errorf("it remembers %+v", list)
	}
	if list := a.joins.list(now.Add(refusedJoinKept + time.Second)); len(list) != 0 {
		t.Errorf("after an hour, it remembers %+v", list)
	}
}
