package machine

import (
	"context"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestASpareGetsThePortsOfItsPredecessorAtTheNextStart(t *testing.T) {
	r := record{Machine: protocol.ID{1}, Name: "a", Disks: []entry{
		{ID: "one", Meta: metaEntry{Number: 1, ID: "m1"}},
		{ID: "failed", Meta: metaEntry{Number: 2, ID: "m2"}},
		{ID: "three", Meta: metaEntry{Number: 3, ID: "m3"}},
		{ID: "spare"},
	}}
	if r.hasRoomForMetaserver(nil, 6) || !r.hasRoomForMetaserver([]string{"failed"}, 6) {
		t.Fatal("a fourth metaserver must start only in place of a failed one")
	}
	r.Disks[3].Meta = metaEntry{Number: r.freeMetaNumber(), ID: "m4"}
	r.Disks[1].Meta.isRetired = true
	path := filepath.Join(t.TempDir(), markerFile)
	if err := r.write(path, "one"); err != nil {
		t.Fatal(err)
	}
	read, err := readMarker(path)
	if err != nil {
		t.Fatal(err)
	}
	if read.Disks[3].Meta != (metaEntry{ID: "m4"}) || read.freeMetaNumber() != 2 {
		t.Errorf("the marker has %+v", read.Disks)
	}
}

func TestNoFourthMetaserverFolderBeforeFinalization(t *testing.T) {
	for _, failed := range []metaEntry{{Number: 2, ID: "m2"}, {ID: "retired"}} {
		r := record{Disks: []entry{{ID: "one", Meta: metaEntry{Number: 1, ID: "m1"}}, {ID: "failed", Meta: failed}, {ID: "spare"}}}
		if !r.hasRoomForMetaserver([]string{"failed"}, 5) {
			t.Errorf("beside %+v, a third folder is refused", failed)
		}
		r.Disks = append(r.Disks, entry{ID: "three", Meta: metaEntry{Number: 3, ID: "m3"}})
		if r.hasRoomForMetaserver([]string{"failed"}, 5) {
			t.Errorf("beside %+v, a fourth folder is allowed", failed)
		}
	}
}

func TestWhichMetaserversASpareReplaces(t *testing.T) {
	present, away := []*pb.MetaMember{{Id: "m1"}}, []*pb.MetaMember{{Id: "m1", Away: true}}
	for name, c := range map[string]struct {
		id, awayWhenFull string
		members          []*pb.MetaMember
		trouble          error
		want             bool
	}{
		"failed just now":        {id: "m1", members: present, trouble: syscall.EIO},
		"failed and away":        {id: "m1", members: away, trouble: syscall.EIO, want: true},
		"cut off":                {id: "m1", members: away},
		"joining":                {id: "m1", awayWhenFull: "m0"},
		"retired on a full disk": {id: "m1", awayWhenFull: "m1", want: true},
		"has space again":        {id: "m1", awayWhenFull: "m1", members: present},
		"a full spare":           {trouble: syscall.ENOSPC, want: true},
		"a spare without leader": {trouble: protocol.Errorf(protocol.Unavailable, "no leader")},
	} {
		m := openTwoDisks(t, protocol.ID{1})
		d := m.disks.all()[0]
		find(m.record.Disks, d.id).Meta.ID, d.awayWhenFull = c.id, c.awayWhenFull
		m.metas[d], m.troubles[part{d.id, roleMeta}] = nil, c.trouble
		if got, err := m.findReplaceable(c.members); err != nil || (len(got) == 1) != c.want {
			t.Errorf("%s: the replaceable disks are %v: %v", name, got, err)
		}
	}
}

type listedMembers []*pb.MetaMember

func (l listedMembers) Members(context.Context, bool) (*pb.MemberListAnswer, error) {
	return &pb.MemberListAnswer{Members: l}, nil
}

func TestASpareWaitsForAnotherThatReceivesTheMetadata(t *testing.T) {
	for name, c := range map[string]struct {
		isAway bool
		other  *pb.MetaMember
		want   bool
	}{
		"it receives":    {true, &pb.MetaMember{Id: "spare"}, true},
		"it has died":    {true, &pb.MetaMember{Id: "spare", Silent: true}, false},
		"it has joined":  {true, &pb.MetaMember{Id: "spare", ClientAddress: "b:7400"}, false},
		"nobody is away": {false, &pb.MetaMember{Id: "new"}, false},
	} {
		voter := &pb.MetaMember{Id: "m1", ClientAddress: "a:7400", Away: c.isAway}
		if got := isSpareJoining(t.Context(), listedMembers{voter, c.other}, []*pb.MetaMember{voter}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
