package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func sampleBindings() []*record.Command {
	bindings := &pb.Bindings{Buckets: []*pb.Binding{{Bucket: "backups", Owner: "shop"}}}
	return []*record.Command{{Body: &record.Command_BindKey{BindKey: &record.BindKey{Id: "app", Bindings: bindings}}}}
}

// Release 0.9 logs the flags of a grant as unknown fields, and accepts the key.
func TestFlagsOfGrantsDecideNothingBelowLevel10(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(9, 0)
	for i, g := range []*pb.Grant{
		{Verbs: uint32(access.Read), Bucket: "docs", Prefix: "a", IsPlace: true},
		{Verbs: uint32(access.Read), Bucket: "docs", Prefix: "a/", IsPlace: true, IsStarred: true},
		{Verbs: uint32(access.Admin), IsStarred: true},
		{Verbs: uint32(access.Gateway), IsPlace: true},
	} {
		m.mustApply(importKeyCommand(&record.ImportKey{Id: fmt.Sprint("app", i), Grants: []*pb.Grant{g}}))
	}
	key := &pb.KeyInfo{Id: "theirs", Grants: grantsPB("read:docs"), Bindings: &pb.Bindings{Buckets: []*pb.Binding{{Bucket: "?"}}}}
	row := &record.StandbyKey{Standby: &pb.StandbyKey{Key: key, Source: idOf("source")}, Sealed: []byte("sealed")}
	m.mustApply(&record.Command{Body: &record.Command_PutStandbyKey{PutStandbyKey: &record.PutStandbyKey{Id: key.Id, Row: row}}})
}

func TestDeletingABucketNeedsRoomForWebhooks(t *testing.T) {
	tier.Need(t, tier.CI)
	for level, want := range map[uint32]protocol.Kind{9: 0, 10: protocol.Busy} {
		apply := func(commands ...*record.Command) []*record.Result {
			m := newMachine(t)
			m.bootstrapAt(level, 0)
			return m.apply(commands...)
		}
		var creations []*record.Command
		for i := range protocol.MaxEntryRows {
			creations = append(creations, createBucketCommand(fmt.Sprint("bucket-", i), &pb.BucketChange{}))
		}
		fitting := slices.IndexFunc(apply(creations...), func(r *record.Result) bool { return r.Kind != 0 })
		last := apply(append(creations[:fitting-1], deleteBucketCommand("bucket-0"))...)[fitting-1]
		if protocol.Kind(last.Kind) != want {
			t.Errorf("at level %d, the last command that fits its estimate gets %v", level, last)
		}
	}
}
