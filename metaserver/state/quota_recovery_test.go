package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// forEachQuota runs test with a function that sets the quota of the bucket docs, and with one that sets its owner's.
func forEachQuota(t *testing.T, h bucketHistory, test func(t *testing.T, u *undoTest, setQuota func(bytes, objects uint64))) {
	t.Run(h.name+", quota of the bucket", func(t *testing.T) {
		u := newUndoTest(t, h)
		test(t, u, func(bytes, objects uint64) { u.send("operator", quotaCommand("docs", bytes, objects)) })
	})
	t.Run(h.name+", quota of the owner", func(t *testing.T) {
		u := newUndoTest(t, h)
		u.send("", countOwnersCommand(10))
		test(t, u, func(bytes, objects uint64) {
			limit := newLimit(identities.OwnerLimit(protocol.DefaultOwner), &pb.Limit{QuotaBytes: bytes, QuotaObjects: objects})
			u.send("", putIdentityCommand(limit))
		})
	})
}

// restore runs a restore or an undo of docs, and reports whether it ends whole. The check before the job must agree.
func (u *undoTest) restore(at *pb.Version, how *pb.Restore) bool {
	u.tb.Helper()
	q := restoreCheck(at, how)
	answer, err := state.PrecheckJob(u.table, q, nil, u.nowMs, 100)
	j, _ := u.finish(u.send("desk", state.CommandOfPrecheck(q)).Version, 2)
	if answer.GetNext() != nil || (protocol.KindOf(err) == protocol.QuotaExceeded) != (j.Copy.Failed > 0) {
		u.tb.Fatalf("the check says %v, and the job is %v", err, j)
	}
	return j.Copy.Failed == 0
}

// recoveries are the ways to bring back what laptop has changed since a restore point.
var recoveries = map[string]*pb.Restore{"undo": {Who: []string{"laptop"}}, "restore": {}, "restore with a snapshot": {Undo: "before"}}

func TestRecoveryFromTheTrashAddsNoUsage(t *testing.T) {
	for name, how := range recoveries {
		t.Run(name, func(t *testing.T) {
			forEachQuota(t, withTrash, func(t *testing.T, u *undoTest, setQuota func(bytes, objects uint64)) {
				setQuota(10, 4)
				u.put("desk", "deleted", "123")
				u.put("desk", "overwritten", "456")
				at := u.now()
				u.remove("laptop", "deleted")
				u.put("laptop", "overwritten", "bad")
				if !u.restore(at, how) {
					t.Fatal("the quota has refused it")
				}
				u.want("docs", "deleted=123 overwritten=456")
				u.wantUsage("docs", "current 2/6, trash 1/3")
				u.put("desk", "note", "1")
				past, err := state.FindAt(u.table, "docs", "deleted", state.VersionFromPB(at))
				if content, _ := state.ReadInline(u.table, past); err != nil || string(content) != "123" {
					t.Errorf("the past has %q: %v", content, err)
				}
			})
		})
	}
}

func TestRecoveryFromASnapshotAddsNoUsage(t *testing.T) {
	forEachQuota(t, bucketHistory{name: "snapshot"}, func(t *testing.T, u *undoTest, setQuota func(bytes, objects uint64)) {
		setQuota(3, 1)
		u.put("desk", "a", "123")
		at := u.send("desk", createSnapshotCommand("docs", "then", nil)).GetSnapshot().Snapshot.At
		u.remove("laptop", "a")
		if !u.restore(at, &pb.Restore{}) {
			t.Fatal("the quota has refused it")
		}
		u.wantUsage("docs", "current 1/3")
		u.remove("laptop", "a") // The snapshot still needs the content.
		u.wantUsage("docs", "snapshots 1/3")
		u.restore(at, &pb.Restore{})
		u.want("docs", "a=123")
	})
}

func TestUndeleteAboveAQuota(t *testing.T) {
	forEachQuota(t, withTrash, func(t *testing.T, u *undoTest, setQuota func(bytes, objects uint64)) {
		u.put("desk", "a", "123")
		u.remove("laptop", "a")
		setQuota(1, 1)
		u.send("desk", restoreObjectCommand("docs", "a"))
		u.want("docs", "a=123")
	})
}

func TestOnlyAnOperatorRecoversBeyondTwiceTheQuota(t *testing.T) {
	for name, how := range recoveries {
		for unit, quota := range map[string][2]uint64{"bytes": {3, 0}, "objects": {0, 1}} {
			t.Run(name+" under a quota on "+unit, func(t *testing.T) {
				forEachQuota(t, withVersions, func(t *testing.T, u *undoTest, setQuota func(bytes, objects uint64)) {
					setQuota(quota[0], quota[1])
					u.put("desk", "a", "123")
					at := u.now()
					u.remove("laptop", "a")
					if !u.restore(at, how) {
						t.Fatal("the quota has refused the first recovery")
					}
					u.remove("laptop", "a")
					if u.restore(at, &pb.Restore{Who: how.Who}) {
						t.Fatal("a tenant has exceeded twice the quota")
					}
					if !u.restore(at, &pb.Restore{Who: how.Who, ByOperator: true}) {
						t.Fatal("the quota has refused an operator")
					}
					u.want("docs", "a=123")
					if r := u.try("operator", textCommit("docs", "b", "1")); protocol.Kind(r.Kind) != protocol.QuotaExceeded {
						t.Errorf("a put above the quota: %v", r)
					}
				})
			})
		}
	}
}

func TestQuotaRefusesARecoveryAtLevel10(t *testing.T) {
	u := &undoTest{machine: newMachine(t), history: withTrash, nowMs: 1_700_000_000_000}
	u.begin(10)
	u.send("operator", quotaCommand("docs", 5, 0))
	u.put("desk", "a", "123")
	at := u.now()
	u.remove("laptop", "a")
	if u.restore(at, &pb.Restore{ByOperator: true}) {
		t.Error("the rules of level 11 apply")
	}
	u.send("operator", quotaCommand("docs", 6, 0))
	u.restore(at, &pb.Restore{})
	u.wantUsage("docs", "current 1/3, trash 1/3")
}

// A replica of release 0.10 does not know the field, and must store the same row.
func TestNoJobNamesAnOperatorAtLevel10(t *testing.T) {
	u := &undoTest{machine: newMachine(t), history: withTrash, nowMs: 1_700_000_000_000}
	u.begin(10)
	u.put("desk", "a", "123")
	at := u.now()
	u.remove("laptop", "a")
	begun := u.send("operator", restoreCommand("docs", "", at, &pb.Restore{ByOperator: true}))
	if j, _ := u.finish(begun.Version, 2); j.Copy.GetRestore() == nil || j.Copy.Restore.ByOperator {
		t.Errorf("the job is %v", j)
	}
}
