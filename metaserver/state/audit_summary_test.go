package state_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

var stolenKey, otherKey = access.MakeID([10]byte{8, 1}), access.MakeID([10]byte{8, 2})

func namedKeyCommand(id, name string) *record.Command {
	return &record.Command{Body: &record.Command_PutKey{PutKey: &record.PutKey{Id: id, Name: name, Grants: grantsPB("all:limits"), Sealed: []byte("sealed")}}}
}

func sampleAudit() []*record.Command {
	key := namedKeyCommand(stolenKey, "laptop")
	key.ClientFrom, key.ForLocalKey, key.ForAnonymous = []byte{10, 0, 0, 7}, "local", true
	history := &pb.FindingHistory{SinceUnixMs: 1, Findings: []*pb.PastFinding{
		{Severity: pb.Finding_WARNING, Code: "code", Subject: "subject", What: "what", BeganUnixMs: 2, EndedUnixMs: 3, Returns: 4},
	}}
	return []*record.Command{key, {Body: &record.Command_NoteFindings{NoteFindings: history}}}
}

func sampleRowsOfAudit() []sample {
	return []sample{
		{"Cluster with summaries", &record.Cluster{AuditSummaries: 1, AuditEvictionCursor: []byte("cursor")}},
		{"AuditBurst", &record.AuditBurst{Merged: []byte("m"), Last: []byte("l"), Open: []byte("o"), HasSurged: true}},
		{"AuditSender", &record.AuditSender{Summaries: 1, EvictionCursor: []byte("cursor")}},
		{"PrefixJob with a sender", &record.PrefixJob{Sender: &pb.AuditRow{ByKey: "by"}}},
		{"AuditRow with names", &pb.AuditRow{
			ByKeyName: "by", KeyName: "key", ClientFrom: []byte{10, 0, 0, 7}, ForAnonymous: true, ForLocalKey: "local",
			Omitted: &pb.AuditOmitted{Count: 1, UntilUnixMs: 2, Prefix: "p/"},
		}},
	}
}

// auditedCluster has the keys laptop and app, and a clock.
type auditedCluster struct {
	*bulk
	now time.Time
}

func newAuditedCluster(t *testing.T, level, keepRows uint32) *auditedCluster {
	counting := &countingTable{Table: table.NewMemory()}
	c := &auditedCluster{&bulk{newMachineOn(t, counting), counting}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	c.unchecked = true
	c.mustApply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: idOf("cluster"), Settings: &record.Settings{Redundancy: 3, Quorum: 2, FeatureLevel: level, AuditKeepRows: keepRows},
	}}})
	c.send("", namedKeyCommand(stolenKey, "laptop"), namedKeyCommand(otherKey, "app"))
	return c
}

// send applies commands in one entry, as a gateway proposes them for a key. It returns the first one's version.
func (c *auditedCluster) send(key string, commands ...*record.Command) protocol.Version {
	c.tb.Helper()
	for _, cmd := range commands {
		cmd.NowUnixMs, cmd.ForKey, cmd.From, cmd.ClientFrom = c.now.UnixMilli(), key, []byte{10, 0, 0, 1}, []byte{10, 0, 0, 77}
	}
	results := c.apply(commands...)
	for _, r := range results {
		if r.Kind != 0 || c.counting.most > protocol.MaxEntryRows {
			c.tb.Fatalf("%s; an entry has touched %d rows", r.Detail, c.counting.most)
		}
	}
	return resultVersion(results[0])
}

// overwrite makes one row for each of count overwrites.
func (c *auditedCluster) overwrite(key, name string, count int) protocol.Version {
	c.tb.Helper()
	var commands []*record.Command
	for range count {
		commands = append(commands, commitCommand(inlineRequest(name, 1)))
	}
	return c.send(key, commands...)
}

func (c *auditedCluster) pass(d time.Duration) { c.now = c.now.Add(d) }

func (c *auditedCluster) list(q *pb.AuditRequest) (rows []*pb.AuditRow) {
	c.tb.Helper()
	q.Summaries = true
	for {
		page, err := state.ListAuditRows(c.table, q)
		if err != nil {
			c.tb.Fatal(err)
		}
		if rows = append(rows, page.Rows...); !page.More {
			return rows
		}
		q.After, q.AfterSequence = page.Next, page.NextSequence
	}
}

func countObjects(rows []*pb.AuditRow) (n uint64) {
	for _, row := range rows {
		n += uint64(len(row.Objects)) + row.Omitted.GetCount()
	}
	return n
}

// TestFloodKeepsItsFirstRow: the key also works every night, and another key works all the time.
func TestFloodKeepsItsFirstRow(t *testing.T) {
	for _, size := range []struct{ keep, flood int }{{300, 6000}, {protocol.DefaultAuditRows, 130_000}} {
		t.Run(fmt.Sprint(size.flood), func(t *testing.T) {
			if size.flood > protocol.DefaultAuditRows {
				tier.Need(t, tier.Full)
			}
			c := newAuditedCluster(t, 8, uint32(size.keep))
			c.send("", commitCommand(inlineRequest("tmp/a", 1)), commitCommand(inlineRequest("photos/a", 1)), commitCommand(inlineRequest("app", 1)))
			nights := func() {
				for range 20 {
					c.overwrite(stolenKey, "tmp/a", 30)
					c.pass(24 * time.Hour)
				}
			}
			nights()
			began, first := c.now, c.overwrite(stolenKey, "photos/a", 50)
			for range size.flood/50 - 1 {
				c.pass(3 * time.Second)
				c.overwrite(stolenKey, "photos/a", 50)
				c.overwrite(otherKey, "app", 1)
			}
			c.pass(time.Hour)
			nights()
			c.send("", &record.Command{Body: &record.Command_RemoveKey{RemoveKey: &record.RemoveKey{Id: stolenKey}}})
			c.checkNow()

			rows := c.list(&pb.AuditRequest{Who: "laptop", Bucket: "limits", Prefix: "photos/"})
			if row := rows[0]; state.VersionFromPB(row.Version) != first || row.AtUnixMs != began.UnixMilli() || row.Omitted.GetPrefix() != "photos/" {
				t.Errorf("the flood began at %s, and the first row is %v", first, row)
			}
			summaries := slices.DeleteFunc(slices.Clone(rows), func(row *pb.AuditRow) bool { return row.Omitted == nil })
			if n := countObjects(rows); n != uint64(size.flood) || len(summaries) > 3 {
				t.Errorf("%d summaries and the rows count %d objects", len(summaries), n)
			}
			if n := countObjects(c.list(&pb.AuditRequest{Who: stolenKey, Bucket: "limits", Prefix: "tmp/"})); n != 40*30 {
				t.Errorf("the nights have %d objects", n)
			}
			created := c.list(&pb.AuditRequest{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_KEY_CREATED}})
			if len(created) != 2 || created[0].KeyName != "laptop" {
				t.Errorf("the keys were created by %v", created)
			}
		})
	}
}

// TestFloodOfABusyKey: without a pause, a summary still begins at most two windows before the flood.
func TestFloodOfABusyKey(t *testing.T) {
	tier.Need(t, tier.CI)
	for offset := range 10 {
		c := newAuditedCluster(t, 8, 50)
		for range 300 + offset {
			c.overwrite(stolenKey, "a", 1)
			c.pass(time.Second)
		}
		began := c.now
		for range 60 {
			c.overwrite(stolenKey, "a", 20)
			c.pass(time.Second)
		}
		c.checkNow()
		rows := c.list(&pb.AuditRequest{Bucket: "limits", FromUnixMs: began.UnixMilli()})
		if early := began.Sub(time.UnixMilli(rows[0].AtUnixMs)); early < 0 || early > 20*time.Second || rows[0].Omitted.GetCount() < 500 {
			t.Errorf("offset %d: the first row is %s early: %v", offset, early, rows[0])
		}
	}
}

// TestSummariesAreBounded: many small bursts evict each other, and neither a flood nor an operator's change.
func TestSummariesAreBounded(t *testing.T) {
	tier.Need(t, tier.CI)
	c := newAuditedCluster(t, 8, 10)
	c.send("", commitCommand(inlineRequest("a", 1)))
	first := c.overwrite(stolenKey, "a", 50)
	for range (protocol.MaxAuditSummaries + 3000) / 50 {
		c.pass(time.Hour)
		var commands []*record.Command
		for i := range 50 {
			cmd := commitCommand(inlineRequest("a", 1))
			cmd.ForLocalKey = fmt.Sprint(c.now.Unix(), i)
			commands = append(commands, cmd)
		}
		c.send("", commands...)
	}
	c.checkNow()
	if n := len(c.list(&pb.AuditRequest{})); n != protocol.MaxAuditSummaries+10 {
		t.Errorf("the log has %d rows", n)
	}
	rows := c.list(&pb.AuditRequest{Who: "laptop"})
	if len(rows) != 2 || rows[0].Kind != pb.AuditKind_AUDIT_KIND_KEY_CREATED || state.VersionFromPB(rows[1].Version) != first {
		t.Errorf("the key has the rows %v", rows)
	}
}

// TestChangesOfOneKeyEvictOnlyEachOther: the key's own deletes, and the small bursts of another key, all stay.
func TestChangesOfOneKeyEvictOnlyEachOther(t *testing.T) {
	tier.Need(t, tier.CI)
	const nights = 100
	c := newAuditedCluster(t, 8, 10)
	c.send("", commitCommand(inlineRequest("a", 1)), createBucketCommand("own", nil))
	for range nights {
		c.overwrite(otherKey, "a", 1)
		c.overwrite(stolenKey, "a", 1)
		c.pass(24 * time.Hour)
	}
	for range (protocol.MaxAuditSummaries + 3000) / 20 {
		var commands []*record.Command
		for range 10 {
			commands = append(commands,
				updateBucketCommand("own", &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED}),
				updateBucketCommand("own", &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_SUSPENDED}))
		}
		c.send(stolenKey, commands...)
	}
	c.checkNow()
	if n := len(c.list(&pb.AuditRequest{})); n != protocol.MaxAuditSummaries+10 {
		t.Errorf("the log has %d rows", n)
	}
	for _, who := range []string{"app", "laptop"} {
		if n := countObjects(c.list(&pb.AuditRequest{Who: who, Bucket: "limits"})); n != nights {
			t.Errorf("%s has %d of %d overwrites left", who, n, nights)
		}
	}
}

func TestAuditFilters(t *testing.T) {
	c := newAuditedCluster(t, 8, 0)
	for _, name := range []string{"docs/", "docs/a/1", "docs/b", "docsy"} {
		c.overwrite("", name, 1)
	}
	c.pass(time.Hour)
	noon := c.now.UnixMilli()
	c.overwrite(otherKey, "docs/", 1)
	c.overwrite(otherKey, "docsy", 1)
	c.pass(time.Hour)
	c.runPrefixJob(c.send(stolenKey, deletePrefixCommand("docs/")), 2)
	for _, test := range []struct {
		q    *pb.AuditRequest
		want int
	}{
		{&pb.AuditRequest{Name: "docs/"}, 2},
		{&pb.AuditRequest{Prefix: "docs/"}, 4},
		{&pb.AuditRequest{Prefix: "docs/a/"}, 2},
		{&pb.AuditRequest{Prefix: "other/"}, 0},
		{&pb.AuditRequest{FromUnixMs: noon, UntilUnixMs: noon + 1}, 2},
		{&pb.AuditRequest{FromUnixMs: noon + 1}, 1}, // The steps have no time here.
		{&pb.AuditRequest{Who: "laptop"}, 3},
		{&pb.AuditRequest{Who: stolenKey}, 3},
		{&pb.AuditRequest{Who: "app"}, 2},
		{&pb.AuditRequest{Who: "10.0.0.77"}, 5},
		{&pb.AuditRequest{Who: "10.0.0.1"}, 0},
	} {
		test.q.Bucket = "limits"
		if rows := c.list(test.q); len(rows) != test.want {
			t.Errorf("%v: %d rows, not %d: %v", test.q, len(rows), test.want, rows)
		}
	}
}

// TestAuditAtLevel7 stores nothing new, and still finds a key by its present name.
func TestAuditAtLevel7(t *testing.T) {
	c := newAuditedCluster(t, 7, 5)
	c.overwrite(stolenKey, "a", 20)
	c.checkNow()
	rows := c.list(&pb.AuditRequest{Who: "laptop"})
	if len(rows) != 5 || rows[0].ClientFrom != nil || rows[0].Omitted != nil {
		t.Errorf("the rows are %v", rows)
	}
}
