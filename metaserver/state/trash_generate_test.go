package state_test

import (
	"math"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// anyTrashCommand returns a random command about buckets or the trash.
func (g *generator) anyTrashCommand() *record.Command {
	switch g.draw(8) {
	case 0, 1:
		return g.anyPutBucket()
	case 2, 3, 4:
		return g.anyEmptyTrash()
	}
	return g.anyUndelete()
}

// anyPutBucket returns new settings for a bucket, mostly with a trash.
func (g *generator) anyPutBucket() *record.Command {
	answer, err := state.BucketSettings(g.m.table, &pb.BucketGetRequest{Bucket: "random"})
	if err != nil {
		g.m.tb.Fatal(err)
	}
	q := &record.PutBucket{Bucket: "random", TrashKeepMs: uint64(g.draw(4) * 30), IfVersion: answer.Bucket.Version}
	if g.chance(70) {
		q.Redundancy = uint32(g.draw(protocol.MaxRedundancy + 1))
	}
	if g.chance(10) {
		q.IfVersion = g.presentVersion()
	}
	return &record.Command{Body: &record.Command_PutBucket{PutBucket: q}}
}

// anyTrashed returns a random object in the trash; nil if the trash is empty.
func (g *generator) anyTrashed() *pb.TrashedObject {
	list, err := state.ListTrash(g.m.table, &pb.TrashListRequest{Bucket: "random"})
	if err != nil {
		g.m.tb.Fatal(err)
	}
	if len(list.Objects) == 0 {
		return nil
	}
	return list.Objects[g.draw(len(list.Objects))]
}

func (g *generator) anyUndelete() *record.Command {
	q := &pb.UndeleteRequest{Call: g.anyCall(60), Bucket: "random", Name: g.anyName("name", someNames), Precondition: g.anyPrecondition()}
	if t := g.anyTrashed(); t != nil && g.chance(80) {
		q.Name = t.Object.Name
		if g.chance(60) {
			q.Version = t.Object.Version
		}
	}
	if g.chance(40) {
		q.Precondition = &pb.Precondition{}
	}
	if g.chance(5) {
		q.Version = g.presentVersion()
	}
	return &record.Command{Body: &record.Command_Undelete{Undelete: q}}
}

// anyEmptyTrash returns a command that empties the trash of some objects. Some of them may
// not exist any more, and some have another due time.
func (g *generator) anyEmptyTrash() *record.Command {
	q := &record.EmptyTrash{IfGeneration: uint32(g.draw(3))}
	for range 1 + g.draw(3) {
		item := &record.TrashItem{Bucket: "random", Name: g.anyName("name", someNames), Version: g.presentVersion(), IfDueUnixMs: 1}
		if t := g.anyTrashed(); t != nil {
			item.Name, item.Version, item.IfDueUnixMs = t.Object.Name, t.Object.Version, t.DueUnixMs
		}
		if g.chance(10) {
			item.IfDueUnixMs++
		}
		q.Items = append(q.Items, item)
	}
	if call := g.anyCall(40); call != nil {
		q.Asked, q.Next = &pb.TrashEmptyRequest{Call: call, Bucket: "random"}, g.anyName("name", someNames)
	}
	return &record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: q}}
}

// trashSeeds returns commands about an object in the trash of m.
func trashSeeds(tb testing.TB, m *machine) []*record.Command {
	tb.Helper()
	items, _, err := state.DueTrash(m.table, math.MaxInt64-1, nil, 1)
	if err != nil || len(items) == 0 {
		tb.Fatal("nothing is in the trash", err)
	}
	undelete := &pb.UndeleteRequest{Bucket: items[0].Bucket, Name: items[0].Name, Version: items[0].Version}
	return []*record.Command{
		{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{Items: items}}},
		{Body: &record.Command_Undelete{Undelete: undelete}},
	}
}
