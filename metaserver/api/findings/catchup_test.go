package findings

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/replica/catchup"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestCatchingUp(t *testing.T) {
	for _, c := range []struct {
		progress         catchup.Progress
		severity         pb.Finding_Severity
		code, what, next string
	}{
		{
			catchup.Progress{ID: "new", Address: "n:7410", Size: 4 << 30, Unsent: 3 << 30, Snapshots: 1, TimeLeft: 5 * time.Minute},
			note, "metaserver-catching-up", "metaserver new (n:7410) is catching up: 1.0 GiB of a snapshot of 4.0 GiB are sent, about 5 minutes left", "wait",
		},
		{catchup.Progress{ID: "b", IsVoter: true, Entries: 5000, Snapshots: 2}, warning, "metaserver-catching-up", "it lacks 5000 entries", "wait"},
		{catchup.Progress{ID: "b", Entries: 5000, IsStalled: true}, warning, "metaserver-behind", "does not catch up", "write less"},
		{catchup.Progress{ID: "b", IsStalled: true, Failure: errors.New("timeout")}, warning, "metaserver-behind", "failed: timeout", "its log"},
		{catchup.Progress{ID: "b", Size: 9, Snapshots: 3}, warning, "metaserver-behind", "one snapshot after the other, 3 so far", "leader's disk"},
		{catchup.Progress{ID: "b", Failure: protocol.Errorf(protocol.Full, "it needs 5")}, warning, "metaserver-behind", "cannot catch up: it needs 5", "free space"},
	} {
		f := healthyFacts()
		f.CatchingUp = []catchup.Progress{c.progress}
		found := List(f)
		if len(found) != 1 || found[0].GetCode() != c.code || found[0].GetSeverity() != c.severity ||
			!strings.Contains(found[0].GetWhat(), c.what) || !strings.Contains(found[0].GetNext(), c.next) {
			t.Errorf("%+v: %v", c.progress, found)
		}
	}
}

func TestAFullMemberHasOnlyThatFinding(t *testing.T) {
	f := healthyFacts()
	f.CatchingUp, f.WithoutRoom = []catchup.Progress{{ID: "b", IsStalled: true}}, map[string]string{"b": "nothing is left"}
	if found := List(f); len(found) != 1 || found[0].GetCode() != "metaserver-full" {
		t.Error(found)
	}
}

func TestLargeMetadata(t *testing.T) {
	f := healthyFacts()
	f.TightRoom = map[string]string{"b": "5 MiB are left"}
	if found := List(f); len(found) != 1 || found[0].GetCode() != "metadata-large" || !strings.Contains(found[0].GetWhat(), "5 MiB are left") {
		t.Error(found)
	}
}
