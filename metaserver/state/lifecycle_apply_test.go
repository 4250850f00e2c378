package state_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// expiryTest is a bucket "box" in a cluster whose count of time and clock agree.
type expiryTest struct {
	bucketTest
	nowMs int64
}

func newExpiryTest(t *testing.T, versioning pb.Versioning, rules ...lifecycle.Rule) *expiryTest {
	e := &expiryTest{bucketTest: newBucketTest(t)}
	change := changeOfRules(t, 1, rules...)
	change.Versioning = versioning
	e.run(createBucketCommand("box", change))
	return e
}

func (e *expiryTest) stamp(c *record.Command) *record.Command {
	c.NowUnixMs, c.LedMs, c.LedTerm = e.nowMs, uint64(e.nowMs), 1
	return c
}

func (e *expiryTest) run(c *record.Command) *record.Result {
	e.tb.Helper()
	return e.mustApply(e.stamp(c))
}

func (e *expiryTest) put(bucket, name string, size int, tags ...string) {
	e.tb.Helper()
	q := &pb.CommitRequest{Bucket: bucket, Name: name, Inline: make([]byte, size), Size: uint64(size)}
	if len(tags) > 0 {
		q.Attributes = &pb.Attributes{Tags: tagsPB(tags...)}
	}
	e.run(commitCommand(q))
}

// walk returns what a whole walk in pages of this many rows finds, and how many rows it examined. With apply, the
// log gets each page, and must agree.
func (e *expiryTest) walk(rows int, apply bool) (found string, examined int) {
	e.tb.Helper()
	rules, err := state.ReadLifecycle(e.table, "box")
	if err != nil {
		e.tb.Fatal(err)
	}
	var lines []string
	for page := (&state.ExpiryPage{}); ; {
		if page, err = rules.FindExpired(e.table, state.Instant{ElapsedMs: e.nowMs, UnixMs: e.nowMs}, page.Next, state.ExpiryLimits{Examined: rows, Due: state.MaxExpireItems}); err != nil {
			e.tb.Fatal(err)
		}
		var planned []pb.ExpiryAction
		for _, due := range page.Due {
			line := fmt.Sprintf("%s %s %s", due.Rule, actionWord(due.Action), due.Name)
			if due.Locked {
				line += " locked"
			} else {
				planned = append(planned, due.Action)
			}
			lines = append(lines, line)
		}
		if q := page.Command("box"); q != nil && apply {
			if done := e.run(expireCommand(q)).GetExpire().Actions; fmt.Sprint(done) != fmt.Sprint(planned) {
				e.tb.Fatalf("the walk planned %v, and apply did %v", planned, done)
			}
		}
		if examined += page.Examined; page.Next == nil {
			return strings.Join(lines, "; "), examined
		}
	}
}

// expect lets days pass. Then pages of any size must find want, which expires.
func (e *expiryTest) expect(days int64, want string) {
	e.tb.Helper()
	e.nowMs += days * lifecycle.DayMs
	for _, rows := range []int{1000, 2, 1} {
		if got, _ := e.walk(rows, rows == 1); got != want {
			e.tb.Fatalf("day %d, pages of %d: found %q, want %q", e.nowMs/lifecycle.DayMs, rows, got, want)
		}
	}
}

func TestExpiryFilters(t *testing.T) {
	e := newExpiryTest(t, pb.Versioning_VERSIONING_OFF,
		lifecycle.Rule{ID: "late", Prefix: "logs/", Days: 3},
		lifecycle.Rule{ID: "inner", Prefix: "logs/tmp/", Days: 1},
		lifecycle.Rule{ID: "off", Days: 1, Disabled: true},
		lifecycle.Rule{ID: "and", Prefix: "x", Tags: []lifecycle.Tag{{Key: "a", Value: "1"}, {Key: "b", Value: ""}}, LargerThan: new(int64(1)), SmallerThan: new(int64(3)), Days: 2},
		lifecycle.Rule{ID: "uploads", Prefix: "up ", UploadDays: 4},
	)
	e.run(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "box", TrashKeepMs: protocol.MaxTrashKeepMs, IfVersion: versionPB(e.Version())}}})
	for _, name := range []string{"logs", "logs/a", "logs/tmp/a", "other"} {
		e.put("box", name, 2)
	}
	e.put("box", "x-fits", 2, "a=1", "b=", "c=3")
	e.put("box", "x-large", 3, "a=1", "b=")
	e.put("box", "x-small", 1, "a=1", "b=")
	e.put("box", "x-one-tag", 2, "a=1")
	e.put("box", "x-value", 2, "a=2", "b=")
	id := "  " + strings.Repeat("0", 32)
	for _, name := range []string{"box/up a", "box/up", "box/other", "boxes/up a"} {
		e.put(protocol.GatewayBucket, "upload/"+name+id, 0)
	}
	if _, examined := e.walk(1000, false); examined != 2+5+2 {
		t.Errorf("a walk examined %d rows; it needs only the prefixes of enabled rules", examined)
	}
	e.expect(0, "")
	e.expect(1, "inner object logs/tmp/a")
	e.expect(1, "and object x-fits")
	e.expect(1, "late object logs/a")
	e.expect(1, "uploads upload upload/box/up a"+id)
	e.expect(1000, "")

	trash, err := state.ListTrash(e.table, &pb.TrashListRequest{Bucket: "box"})
	if err != nil || len(trash.Objects) != 3 || trash.Objects[0].Cause != pb.TrashCause_TRASH_CAUSE_EXPIRED {
		t.Errorf("the trash has %v, %v", trash, err)
	}
	e.mustHaveAudit("inner: logs/tmp/a; and: x-fits; late: logs/a; uploads: up a")
	// An object that comes back has its days again.
	e.run(restoreObjectCommand("box", "logs/a"))
	e.expect(2, "")
	e.expect(1, "late object logs/a")
}

func (e *expiryTest) mustHaveAudit(want string) {
	e.tb.Helper()
	audit, err := state.ListAuditRows(e.table, &pb.AuditRequest{Bucket: "box", Kinds: []pb.AuditKind{
		pb.AuditKind_AUDIT_KIND_EXPIRED, pb.AuditKind_AUDIT_KIND_UPLOAD_EXPIRED, pb.AuditKind_AUDIT_KIND_VERSION_DELETED,
	}})
	var lines []string
	for _, row := range audit.GetRows() {
		for _, o := range row.Objects {
			lines = append(lines, row.Rule+": "+o.Name)
		}
	}
	if got := strings.Join(lines, "; "); got != want || err != nil {
		e.tb.Errorf("the audit has %q, %v; want %q", got, err, want)
	}
}

func TestExpiryOfVersions(t *testing.T) {
	e := newExpiryTest(t, pb.Versioning_VERSIONING_ENABLED,
		lifecycle.Rule{ID: "all", Prefix: "a", Days: 10, NoncurrentDays: 3},
		lifecycle.Rule{ID: "two", Prefix: "k", NoncurrentDays: 1, NewerVersions: 2},
	)
	e.put("box", "a", 1)
	for range 5 {
		e.put("box", "k", 1)
	}
	e.expect(1, "two noncurrent k; two noncurrent k")
	e.expect(9, "all hide a")
	e.expect(2, "")
	e.expect(1, "all noncurrent a")
	e.expect(6, "")
	e.expect(1, "all marker a")
	e.expect(1000, "")
	e.mustHaveAudit("two: k; two: k; all: a; all: a; all: a")
}

// TestExpirySparesLocked: the walk proposes no locked version, and apply ignores a leader that does.
func TestExpirySparesLocked(t *testing.T) {
	e := newExpiryTest(t, pb.Versioning_VERSIONING_ENABLED, lifecycle.Rule{ID: "r", Days: 1, NoncurrentDays: 1})
	e.run(updateBucketCommand("box", &pb.BucketChange{ObjectLock: true}))
	all := &record.Expire{Bucket: "box"}
	lock := func(name, id string, c *pb.LockChange) {
		e.run(&record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{Bucket: "box", Name: name, VersionId: id, Change: c}}})
	}
	for _, name := range []string{"free", "held", "retained"} {
		e.put("box", name, 1)
		all.Items = append(all.Items, &record.ExpireItem{Name: name, First: versionPB(e.Version())})
	}
	lock("held", "", &pb.LockChange{LegalHold: new(true)})
	lock("retained", "", &pb.LockChange{Retention: &pb.Retention{Mode: pb.LockMode_LOCK_MODE_GOVERNANCE, RetainUntilUnixMs: 10 * lifecycle.DayMs, AskedUnixMs: 1}})
	e.expect(1, "r hide free; r hide held; r hide retained")
	e.expect(1, "r noncurrent free; r noncurrent held locked; r noncurrent retained locked")
	e.expect(0, "r marker free; r noncurrent held locked; r noncurrent retained locked")
	before := e.Version()
	if e.run(expireCommand(all)); e.Version() != before {
		t.Error("apply has expired a locked version")
	}
	e.expect(7, "r noncurrent held locked; r noncurrent retained locked")
	e.expect(1, "r noncurrent held locked; r noncurrent retained")
	e.expect(1000, "r noncurrent held locked; r marker retained")
	lock("held", protocol.VersionIDOf(state.VersionFromPB(all.Items[1].First)), &pb.LockChange{LegalHold: new(false)})
	e.expect(0, "r noncurrent held")
}

// TestExpiryUsesPresentRules: a command that was planned by other rules, or for another object, deletes nothing.
func TestExpiryUsesPresentRules(t *testing.T) {
	rule := lifecycle.Rule{Days: 1}
	for name, change := range map[string]func(*expiryTest){
		"nothing":     func(*expiryTest) {},
		"overwritten": func(e *expiryTest) { e.put("box", "x", 1) },
		"longer":      func(e *expiryTest) { e.run(updateBucketCommand("box", changeOfRules(t, 1, lifecycle.Rule{Days: 2}))) },
		"disabled": func(e *expiryTest) {
			e.run(updateBucketCommand("box", changeOfRules(t, 1, lifecycle.Rule{Days: 1, Disabled: true})))
		},
		"removed": func(e *expiryTest) {
			e.run(updateBucketCommand("box", changeOfSettings(&pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Remove: true})))
		},
	} {
		e := newExpiryTest(t, pb.Versioning_VERSIONING_OFF, rule)
		e.put("box", "x", 1)
		q := &record.Expire{Bucket: "box", Items: []*record.ExpireItem{{Name: "x", First: versionPB(e.Version())}}}
		e.nowMs = lifecycle.DayMs
		change(e)
		e.run(expireCommand(q))
		if _, err := e.stat("box", "x"); (err != nil) != (name == "nothing") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLifecycleIsCheckedWhenSet(t *testing.T) {
	e := newExpiryTest(t, pb.Versioning_VERSIONING_OFF, lifecycle.Rule{Days: 1})
	for _, rule := range []*pb.LifecycleRule{{Id: "no action"}, {Days: 1}, {Id: "no clock", DateUnixMs: new(int64(0))}, {Id: "overflow", Days: math.MaxInt64}} {
		value, _ := (&pb.Lifecycle{Rules: []*pb.LifecycleRule{{Id: "good", Days: 1}, rule}}).MarshalVT()
		e.refuses(protocol.InvalidArgument, updateBucketCommand("box", changeOfSettings(&pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: value})))
	}
	e.run(deleteBucketCommand("box"))
	e.run(createBucketCommand("box", nil))
	if rules, err := state.ReadLifecycle(e.table, "box"); rules != nil || err != nil {
		t.Errorf("a new bucket has the rules of a deleted one: %v", err)
	}
}

// TestPauseOfLifecycleNeedsLevel3: the release before refuses the bit without counting the command's time.
func TestPauseOfLifecycleNeedsLevel3(t *testing.T) {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(2, 0)
	b.refuses(protocol.Unsupported, &record.Command{LedMs: 5, LedTerm: 1, Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{
		IfVersion: versionPB(b.Version()), Settings: &record.Settings{Redundancy: 3, Quorum: 2, FeatureLevel: 2, PausedClasses: 1 << state.PausedLifecycle},
	}}})
	if cluster, err := state.ClusterRow(b.table); err != nil || cluster.LedMs != 0 {
		t.Errorf("the time of the refused command was counted: %v", err)
	}
}
