package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func countOwnersCommand(count uint32) *record.Command {
	return &record.Command{Body: &record.Command_CountOwners{CountOwners: &record.CountOwners{Count: count}}}
}

func newLimit(ref *pb.IdentityRef, l *pb.Limit) *pb.Identity {
	id := identityID(ref.Kind, protocol.HashOf([]byte(ref.Owner + ref.Name)).String()[:10])
	return &pb.Identity{Kind: ref.Kind, Owner: ref.Owner, Name: ref.Name, Id: id, Path: "/", Limit: l}
}

// setLimit creates or replaces a limit.
func (m *machine) setLimit(ref *pb.IdentityRef, l *pb.Limit) {
	m.tb.Helper()
	x := newLimit(ref, l)
	old, _ := state.IdentityByID(m.table, x.Id)
	x.Version = old.GetVersion()
	m.mustApply(putIdentityCommand(x))
}

func newLimitTest(tb testing.TB, level uint32) bucketTest {
	m := newMachine(tb)
	m.bootstrapAt(level, 0)
	return bucketTest{m}
}

func sampleLimits() []*record.Command {
	limit := newLimit(identities.OwnerLimit("tenant"), &pb.Limit{QuotaBytes: 3, QuotaObjects: 2, QuotaBuckets: 1, RequestsPerSecond: 4, BytesPerSecond: 5})
	return []*record.Command{
		ownedBucketCommand("limited", "tenant"), countOwnersCommand(1), countOwnersCommand(protocol.MaxListPage), putIdentityCommand(limit),
		sizedCommit("limited", "a", 3), sizedCommit("limited", "b", 1), ownedBucketCommand("second", "tenant"), removeIdentityCommand(limit.Id, false),
	}
}

func sampleRowsOfLimits() []sample {
	return []sample{
		{"row usage of an owner", &record.OwnerUsage{Bytes: 1, Objects: 2, Buckets: 3}},
		{"row cluster with limits", &record.Cluster{OwnersCounted: true, OwnersCursor: "docs", Limits: 1, LimitsChanged: sampleVersion()}},
	}
}

func TestLimitsNeedLevel5(t *testing.T) {
	b, x := newLimitTest(t, 4), newLimit(identities.KeyLimit("app"), &pb.Limit{RequestsPerSecond: 1})
	id := identities.StandbyID(x.Id)
	standby := &record.StandbyKey{Standby: &pb.StandbyKey{Key: &pb.KeyInfo{Id: id}, Source: idOf("other"), Identity: x}}
	for _, c := range []*record.Command{
		countOwnersCommand(1), putIdentityCommand(x), removeIdentityCommand(x.Id, false),
		{Body: &record.Command_PutStandbyKey{PutStandbyKey: &record.PutStandbyKey{Id: id, Row: standby}}},
		{Body: &record.Command_NoteKeyExport{NoteKeyExport: &record.NoteKeyExport{Id: id}}},
	} {
		b.refuses(protocol.Unsupported, c)
	}
}

func TestInvalidLimits(t *testing.T) {
	b, rate, quota := newLimitTest(t, 5), &pb.Limit{BytesPerSecond: 1}, &pb.Limit{QuotaBytes: 1}
	for _, x := range []*pb.Identity{
		newLimit(identities.OwnerLimit("eve"), nil), newLimit(identities.OwnerLimit("eve"), &pb.Limit{QuotaBytes: 1 << 63}),
		newLimit(identities.UserLimit("eve", "ann"), quota), newLimit(identities.UserLimit("eve", "a b"), rate), newLimit(identities.KeyLimit(""), rate),
		newLimit(&pb.IdentityRef{Kind: identities.Limit, Owner: "eve", Name: "key/app"}, rate),
		newLimit(&pb.IdentityRef{Kind: identities.Limit, Owner: "eve", Name: "role/ci"}, rate),
	} {
		b.refuses(protocol.InvalidArgument, putIdentityCommand(x))
	}
	b.refuses(protocol.Busy, putIdentityCommand(newLimit(identities.OwnerLimit("eve"), quota)))
}

func TestRateLimitsFollowChanges(t *testing.T) {
	b := newLimitTest(t, 5)
	var known *pb.Version
	want := func(want string) {
		t.Helper()
		ans, err := state.RateLimits(b.table, &pb.RateLimitsRequest{Known: known})
		got := fmt.Sprint("changed ", !ans.GetUnchanged())
		for _, l := range ans.GetLimits() {
			got += fmt.Sprint(", ", l.Subject, " ", l.RequestsPerSecond)
		}
		if known = ans.GetChanged(); err != nil || got != want {
			t.Fatalf("got %q, want %q: %v", got, want, err)
		}
	}
	b.setLimit(identities.KeyLimit("App"), &pb.Limit{RequestsPerSecond: 1})
	b.setLimit(identities.KeyLimit("app"), &pb.Limit{RequestsPerSecond: 2})
	b.setLimit(identities.UserLimit("", "ANN"), &pb.Limit{RequestsPerSecond: 3})
	want("changed true, key/App 1, key/app 2, user/ann/ashlar 3")
	user := newIdentity(identities.User, "Ann")
	user.Version = b.mustApply(putIdentityCommand(user)).Version
	want("changed false")
	user.Name = "anna"
	b.mustApply(putIdentityCommand(user))
	want("changed true, key/App 1, key/app 2, user/anna/ashlar 3")
	b.mustApply(removeIdentityCommand(newLimit(identities.KeyLimit("App"), nil).Id, false))
	want("changed true, key/app 2, user/anna/ashlar 3")
}

func TestALimitEndsWithItsUser(t *testing.T) {
	for level, remaining := range map[uint32]int{10: 2, 11: 1} {
		b, user := newLimitTest(t, level), newIdentity(identities.User, "Ann")
		b.mustApply(putIdentityCommand(user))
		b.setLimit(identities.UserLimit("", "ann"), &pb.Limit{RequestsPerSecond: 1})
		b.setLimit(identities.UserLimit("other", "ann"), &pb.Limit{RequestsPerSecond: 2})
		b.mustApply(removeIdentityCommand(user.Id, false))
		ans, err := state.RateLimits(b.table, &pb.RateLimitsRequest{})
		if limits := ans.GetLimits(); err != nil || len(limits) != remaining || limits[remaining-1].RequestsPerSecond != 2 {
			t.Errorf("at level %d, these limits remain: %v, %v", level, limits, err)
		}
	}
}
