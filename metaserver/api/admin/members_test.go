package admin

import (
	"context"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// leading is a replica that leads and accepts every proposal.
type leading struct {
	Replica
	removed  bool
	proposed int
}

type noView struct{ state.View }

func (noView) Close() error { return nil }

func (noView) Scan([]byte, []byte, func(key, value []byte) bool) error { return nil }

func (l *leading) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return noView{}, nil
}

func (l *leading) IsRemoved(string) bool { return l.removed }

func (l *leading) MoveMember(context.Context, string, string) error { return nil }

func (l *leading) Propose(context.Context, *record.Command) (*record.Result, error) {
	l.proposed++
	return &record.Result{}, nil
}

// A member announces its addresses while its removal is not committed yet. The answer is to
// ask again: it does not say that the member was removed, and the addresses are not written
// to the log.
func TestAnnounceGoesByWhatIsCommitted(t *testing.T) {
	const id = "a"
	for name, c := range map[string]struct {
		members  []string
		removed  bool
		want     protocol.Kind
		proposed int
	}{
		"a member":                     {[]string{"a", "b"}, false, 0, 1},
		"one that is being removed":    {[]string{"b"}, false, protocol.Unavailable, 0},
		"one that has been removed":    {[]string{"b"}, true, protocol.Removed, 0},
		"one that nothing is known of": {nil, false, protocol.Unavailable, 0},
	} {
		r := &leading{removed: c.removed}
		s := &server{cfg: Config{
			Replica: r, Self: "b", Now: time.Now,
			Group:    func() api.Group { return api.Group{Leader: "b", Members: c.members} },
			Cluster:  func() protocol.ID { return protocol.ID{1} },
			NoteJoin: func(string, string, error) {},
		}}
		m := Member{ID: id, ClientAddress: "h:1", RaftAddress: "h:2", AdminAddress: "h:3", FeatureLevel: 1}
		if _, err := s.announce(t.Context(), m); protocol.KindOf(err) != c.want || r.proposed != c.proposed {
			t.Errorf("%s: %v, %d commands", name, err, r.proposed)
		}
	}
}

// unreadable is a replica whose state cannot be read.
type unreadable struct{ Replica }

func (unreadable) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return nil, protocol.Errorf(protocol.Unavailable, "the state is being replaced")
}

func (unreadable) ConfigurationIndex() uint64 { return 1 }

func TestHelloWithoutStateAllowsNoPlainBackup(t *testing.T) {
	s := &server{cfg: Config{
		Replica: unreadable{}, Self: "a", HasAuthority: func() bool { return true },
		Group:   func() api.Group { return api.Group{Leader: "a"} },
		Cluster: func() protocol.ID { return protocol.ID{1} },
	}}
	if h, err := s.hello(t.Context(), struct{}{}); err != nil || !h.Encrypted || h.FeatureLevel != 0 {
		t.Errorf("%+v, %v", h, err)
	}
}
