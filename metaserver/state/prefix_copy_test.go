package state_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// copier is a machine at feature level 2 for jobs that copy a prefix. Each of its entries must
// stay within the limit of rows.
type copier struct {
	*bulk
	reading *readingTable
}

// readingTable counts the rows that are read one by one.
type readingTable struct {
	state.Table
	gets int
}

func (r *readingTable) Get(key []byte) ([]byte, bool, error) {
	r.gets++
	return r.Table.Get(key)
}

func newCopier(t *testing.T, nodes int) *copier { return newCopierAt(t, 2, nodes) }

func newCopierAt(t *testing.T, level uint32, nodes int) *copier {
	t.Helper()
	reading := &readingTable{Table: table.NewMemory()}
	counting := &countingTable{Table: reading}
	c := &copier{&bulk{newMachineOn(t, counting), counting}, reading}
	c.unchecked = true
	c.bootstrapAt(level, nodes)
	return c
}

// mustApply applies a command of the present leader, which must succeed.
func (c *copier) mustApply(cmd *record.Command) *record.Result {
	c.tb.Helper()
	return c.bulk.mustApply(stamp(cmd))
}

func stamp(cmd *record.Command) *record.Command {
	cmd.LedTerm = 1
	return cmd
}

func (c *copier) requireNoError(err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Fatal(err)
	}
}

func cancelJobCommand(job protocol.Version) *record.Command {
	return &record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: versionPB(job)}}}
}

func (c *copier) putBucket(bucket string, redundancy uint32, keepMs uint64) {
	c.tb.Helper()
	now, err := state.BucketSettings(c.table, &pb.BucketGetRequest{Bucket: bucket})
	c.requireNoError(err)
	c.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{
		Bucket: bucket, Redundancy: redundancy, TrashKeepMs: keepMs, IfVersion: now.Bucket.Version,
	}}})
}

// commitPages commits an object with these pages, whose blocks are on these nodes.
func (c *copier) commitPages(q *pb.CommitRequest, pages []*pb.Blocks, nodes ...uint32) {
	c.tb.Helper()
	for _, page := range pages {
		q.Size += 100 * uint64(len(page.PlainSizes))
	}
	if len(pages) == 1 {
		q.Blocks, q.Claims = pages[0], claimsOf(len(pages[0].PlainSizes), c.Version(), nodes...)
		c.mustApply(commitCommand(q))
		return
	}
	session := fmt.Sprint("pages ", c.Version())
	q.Upload = idOf(session)
	c.mustApply(openSessionCommand(session))
	c.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: c.sessionCall(session, 1, 0), Upload: q.Upload, Bucket: q.Bucket}}})
	for i, page := range pages {
		c.mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
			Upload: q.Upload, Page: uint32(i), Blocks: page, Claims: claimsOf(len(page.PlainSizes), c.Version(), nodes...),
		}}})
	}
	c.mustApply(commitCommand(q))
}

func (c *copier) addCopies(blocks *pb.Blocks, nodes ...uint32) {
	c.tb.Helper()
	c.mustApply(&record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{Blocks: blocks, Claims: claimsOf(len(blocks.PlainSizes), c.Version(), nodes...)}}})
}

func (c *copier) beginJob(q *pb.CopyPrefixRequest) protocol.Version {
	c.tb.Helper()
	return resultVersion(c.mustApply(copyPrefixCommand(q)))
}

func (c *copier) runningJobs() []*record.PrefixJob {
	c.tb.Helper()
	jobs, err := state.PrefixJobs(c.table, false)
	c.requireNoError(err)
	return jobs
}

func (c *copier) jobInfo(job protocol.Version) *pb.PrefixJobInfo {
	c.tb.Helper()
	list, err := state.ListPrefixJobs(c.table, &pb.PrefixListRequest{Job: versionPB(job)})
	if err != nil || len(list.Jobs) != 1 {
		c.tb.Fatal(job, list, err)
	}
	return list.Jobs[0]
}

// What one step may cost. It may read a block three times: to try a commit, to hold it, and to
// check its quorum. It writes a row to the trash, and copies names into keys and the audit.
const (
	mostReadsOfStep = 3 * protocol.MaxEntryRows
	mostBytesOfStep = 5 * protocol.MaxEntrySize
)

// stepJob takes steps until the job ends or waits.
func (c *copier) stepJob(job protocol.Version, count uint32) *pb.PrefixJobInfo {
	c.tb.Helper()
	for range 10_000 {
		c.reading.gets, c.counting.mostBytes = 0, 0
		r := c.mustApply(copyStepCommand(job, count))
		if c.reading.gets > mostReadsOfStep || c.counting.mostBytes > mostBytesOfStep {
			c.tb.Fatalf("a step has read %d rows and written %d bytes", c.reading.gets, c.counting.mostBytes)
		}
		if r.GetPrefixStep().Stale {
			return c.jobInfo(job)
		}
	}
	c.tb.Fatalf("the job neither ends nor waits: %v", c.jobInfo(job))
	return nil
}

func (c *copier) finishJob(job protocol.Version, count uint32) *pb.PrefixJobInfo {
	c.tb.Helper()
	info := c.stepJob(job, count)
	if info.State != "done" || info.Copy.Pending > 0 || info.Copy.Waits {
		c.tb.Fatalf("the job has not ended: %v", info)
	}
	return info
}

// readContents returns a text about the content and metadata of each "bucket/name".
func (c *copier) readContents(buckets ...string) map[string]string {
	c.tb.Helper()
	all := map[string]string{}
	for _, bucket := range buckets {
		for q := (&pb.ListRequest{Bucket: bucket}); ; {
			list, err := state.ListObjects(c.table, q)
			c.requireNoError(err)
			for _, o := range list.Objects {
				all[bucket+"/"+o.Name], q.After = c.readContent(bucket, o.Name), o.Name
			}
			if len(list.Objects) == 0 {
				break
			}
		}
	}
	return all
}

func (c *copier) readContent(bucket, name string) string {
	c.tb.Helper()
	var content []byte
	for q := (&pb.LookupRequest{Bucket: bucket, Name: name}); ; {
		found, err := state.LookupObject(c.table, q)
		c.requireNoError(err)
		content = append(append(content, found.Inline...), found.Blocks.GetHashes()...)
		q.Offset += 100 * uint64(len(found.Blocks.GetPlainSizes()))
		if o := found.Object; !found.More {
			content = append(content, marshal(c.tb, &pb.ObjectInfo{ContentType: o.ContentType, UserMetadata: o.UserMetadata, Digest: o.Digest})...)
			return fmt.Sprint(o.Size, " bytes, ", protocol.HashOf(content).Short())
		}
	}
}

// requireReferences releases what is to be released, checks the invariants, and counts
// the references that are left.
func (c *copier) requireReferences(t *testing.T, want int) {
	t.Helper()
	jobs, err := state.ListUnreferenceJobs(c.table, 1000)
	c.requireNoError(err)
	for _, j := range jobs {
		step := &record.UnreferenceStep{Job: versionPB(j.Job), Cursor: j.Cursor, Count: protocol.MaxUnreferenceStep}
		c.mustApply(&record.Command{Body: &record.Command_Unreference{Unreference: &record.Unreference{Steps: []*record.UnreferenceStep{step}}}})
	}
	c.checkNow()
	if cluster, err := state.ClusterRow(c.table); err != nil || cluster.Counters.References != uint64(want) {
		t.Fatalf("%v, expected %d references: %v", err, want, cluster.GetCounters())
	}
}

// beginWaitingJob stores n objects with one copy each, and moves them to a bucket whose quorum is two.
func (c *copier) beginWaitingJob(n int) protocol.Version {
	c.tb.Helper()
	c.putBucket("cache", 1, 0)
	for i := range n {
		c.commitPages(&pb.CommitRequest{Bucket: "cache", Name: fmt.Sprintf("%03d%s", i, strings.Repeat("n", protocol.MaxNameLength-3))}, []*pb.Blocks{blocksOf(fmt.Sprint(i))}, 1)
	}
	return c.beginJob(&pb.CopyPrefixRequest{Bucket: "cache", ToBucket: "limits", Moves: true})
}

// TestCopyPrefixPendingLimit: the cursor stops while the most copies wait. One that gets its
// quorum makes room for the next, wherever it is among them.
func TestCopyPrefixPendingLimit(t *testing.T) {
	const most, objects = protocol.MaxPendingCopies, protocol.MaxPendingCopies + 20
	c := newCopier(t, 3)
	job := c.beginWaitingJob(objects)
	expect := func(count uint32, moved, reached int) {
		t.Helper()
		info := c.stepJob(job, count)
		if info.Copy.Pending != most || !info.Copy.Waits || info.Objects != uint64(moved) || info.Cursor[:3] != fmt.Sprintf("%03d", reached-1) {
			t.Fatalf("%d objects moved, at %.3s, %v", info.Objects, info.Cursor, info.Copy)
		}
		c.requireReferences(t, objects+most)
	}
	expect(protocol.MaxPrefixStep, 0, most)
	c.addCopies(blocksOf(fmt.Sprint(most-1)), 2)
	expect(1, 1, most+1)
	c.addCopies(manyBlocks("", objects), 2)
	if info := c.finishJob(job, protocol.MaxPrefixStep); info.Objects != objects || len(c.readContents("cache")) > 0 {
		t.Fatal(info)
	}
	c.requireReferences(t, objects)
}

// TestCopyPrefixCancel: a cancel gives back the references of the most pending copies. In an
// entry without room for that, it changes nothing.
func TestCopyPrefixCancel(t *testing.T) {
	const objects = protocol.MaxPendingCopies + 1
	c := newCopier(t, 3)
	job := c.beginWaitingJob(objects)
	c.stepJob(job, protocol.MaxPrefixStep)
	var entry []*record.Command
	for i := range protocol.MaxEntryRows - 2*protocol.MaxPendingCopies {
		entry = append(entry, stamp(commitCommand(inlineRequest(fmt.Sprint(i), 1))))
	}
	if r := c.apply(append(entry, stamp(cancelJobCommand(job)))...)[len(entry)]; protocol.Kind(r.Kind) != protocol.Busy || c.jobInfo(job).Copy.Pending != protocol.MaxPendingCopies {
		t.Fatal(r)
	}
	c.mustApply(cancelJobCommand(job))
	c.addCopies(manyBlocks("", objects), 2)
	if info := c.stepJob(job, 1); info.State != "canceled" || info.Objects > 0 || info.Copy.Pending > 0 || info.Copy.Waits || len(c.readContents("cache")) != objects {
		t.Fatal(info)
	}
	c.requireReferences(t, objects)
}

// largeRequest returns a commit with the most metadata and labels.
func largeRequest(bucket, name string) *pb.CommitRequest {
	return &pb.CommitRequest{
		Bucket: bucket, Name: name, ContentType: strings.Repeat("t", protocol.MaxContentTypeLength), Labels: &pb.Labels{Data: make([]byte, protocol.MaxLabels)},
		UserMetadata: []*pb.Meta{{Key: "k", Value: strings.Repeat("v", protocol.MaxUserMetadata-1)}, {Key: "s3:k", Value: strings.Repeat("v", protocol.MaxOwnMetadata-4)}},
	}
}

// TestCopyPrefixLargestSteps moves objects that are costly in different ways, between buckets
// with a trash, with steps of the largest count.
func TestCopyPrefixLargestSteps(t *testing.T) {
	tier.Need(t, tier.CI)
	const page = protocol.MaxBlocksPerPage
	long := strings.Repeat("n", protocol.MaxNameLength-4)
	// storeSmall stores n objects under both names, so that each takes the most rows.
	storeSmall := func(c *copier, to string, n int) {
		var entry []*record.Command
		for i := range n {
			q := inlineRequest(fmt.Sprintf("%04d", i), 1)
			q.Bucket = "cache"
			if entry = append(entry, stamp(commitCommand(q)), stamp(commitCommand(inlineRequest(to+q.Name, 2)))); len(entry) == 200 || i == n-1 {
				c.apply(entry...)
				entry = nil
			}
		}
	}
	for _, test := range []struct {
		what, to string
		// store returns the blocks that have only one copy.
		store func(c *copier) []*pb.Blocks
	}{
		{"many rows", "", func(c *copier) []*pb.Blocks { storeSmall(c, "", 1000); return nil }},
		{"long new names", long, func(c *copier) []*pb.Blocks { storeSmall(c, long, 700); return nil }},
		{"full pages", "", func(c *copier) (pages []*pb.Blocks) {
			for i := range 12 {
				pages = append(pages, manyBlocks(fmt.Sprint(i, " "), page))
			}
			c.commitPages(&pb.CommitRequest{Bucket: "cache", Name: "long"}, pages[:7], 1)
			for i := 7; i < len(pages); i++ {
				c.commitPages(&pb.CommitRequest{Bucket: "cache", Name: fmt.Sprint(i)}, pages[i:i+1], 1)
			}
			return pages
		}},
		{"full pages in a full entry", "", func(c *copier) []*pb.Blocks {
			storeSmall(c, "", 640)
			for i := range 40 {
				c.commitPages(&pb.CommitRequest{Bucket: "cache", Name: fmt.Sprint("page", i)}, []*pb.Blocks{manyBlocks("", page)}, 1, 2)
			}
			return nil
		}},
		{"large rows that wait", "", func(c *copier) []*pb.Blocks {
			for i := range protocol.MaxPendingCopies {
				c.commitPages(largeRequest("cache", fmt.Sprintf("%04d%s", i, long)), []*pb.Blocks{blocksOf("A")}, 1)
			}
			return []*pb.Blocks{blocksOf("A")}
		}},
	} {
		t.Run(test.what, func(t *testing.T) {
			c := newCopier(t, 3)
			c.putBucket("cache", 1, 1000)
			c.putBucket("limits", 0, 1000)
			lacking := test.store(c)
			q := &pb.CopyPrefixRequest{Bucket: "cache", ToBucket: "limits", ToPrefix: test.to, Moves: true}
			want := c.readContents("cache", "limits")
			copyByTwin(want, q)
			job := c.beginJob(q)
			c.stepJob(job, protocol.MaxPrefixStep)
			for _, blocks := range lacking {
				c.addCopies(blocks, 2)
			}
			if info := c.finishJob(job, protocol.MaxPrefixStep); !maps.Equal(c.readContents("cache", "limits"), want) {
				t.Fatalf("other objects than expected after %v", info)
			}
			c.checkNow()
		})
	}
}

// TestCopyPrefixFailures: a job names the first failures, counts all, and goes on. A move
// leaves these objects where they are.
func TestCopyPrefixFailures(t *testing.T) {
	const tooLong = protocol.MaxCopyFailures + 5
	c := newCopier(t, 3)
	for i := range tooLong {
		c.mustApply(commitCommand(inlineRequest(fmt.Sprintf("a/%02d", i), 1)))
	}
	c.mustApply(commitCommand(inlineRequest("a/z", 1)))
	to := strings.Repeat("n", protocol.MaxNameLength-1)
	info := c.finishJob(c.beginJob(&pb.CopyPrefixRequest{Bucket: "limits", Prefix: "a/", ToBucket: "other", ToPrefix: to, Moves: true}), 4)
	if info.Objects != 1 || info.Copy.Failed != tooLong || len(info.Copy.Failures) != protocol.MaxCopyFailures || len(c.readContents("limits")) != tooLong {
		t.Fatal(info)
	}
	for i, f := range info.Copy.Failures {
		if f.Name != fmt.Sprintf("a/%02d", i) || protocol.Kind(f.Kind) != protocol.InvalidArgument {
			t.Error(i, f)
		}
	}
	c.readContent("other", to+"z")
	c.checkNow()
}

// TestCheckSeesPendingCopies damages a state with a copy that waits.
func TestCheckSeesPendingCopies(t *testing.T) {
	tier.Need(t, tier.CI)
	changePending := func(d damaged, f func(*record.PendingCopy)) {
		p := &record.PendingCopy{}
		d.changeRow("e", p, func() { f(p) })
	}
	checkSees(t, func(t *testing.T) *machine {
		c := newCopier(t, 3)
		c.stepJob(c.beginWaitingJob(1), 1)
		c.checkNow()
		return &machine{table: c.reading.Table}
	}, []damage{
		{"prefixes", "a count of pending copies", func(d damaged) { d.changePrefixJob(func(j *record.PrefixJob) { j.Copy.Pending++ }) }},
		{"prefixes", "a pending copy of a delete", func(d damaged) { d.changePrefixJob(func(j *record.PrefixJob) { j.Copy = nil }) }},
		{"prefixes", "a pending copy of an ended job", func(d damaged) {
			d.changePrefixJob(func(j *record.PrefixJob) { j.State, j.Ended = record.PrefixJob_CANCELED, j.Upto })
			d.changeCluster(func(c *record.Cluster) { c.Counters.PrefixJobs = 0 })
		}},
		{"prefixes", "a pending copy after the cursor", func(d damaged) { d.changePrefixJob(func(j *record.PrefixJob) { j.Cursor = "0" }) }},
		{"prefixes", "a pending copy outside the prefix", func(d damaged) { d.changePrefixJob(func(j *record.PrefixJob) { j.Prefix, j.Cursor = "z", "z" }) }},
		{"prefixes", "a pending copy of no job", func(d damaged) { d.putRow("e"+strings.Repeat("\x01", protocol.VersionSize)+"name", nil) }},
		{"prefixes", "more ready than held", func(d damaged) { changePending(d, func(p *record.PendingCopy) { p.Ready = 101 }) }},
		{"uploads", "a pending copy lost", func(d damaged) { d.removeRow("e") }},
		{"uploads", "an upload that its copy has forgotten", func(d damaged) { changePending(d, func(p *record.PendingCopy) { p.Upload = nil }) }},
		{"rows", "a short key", func(d damaged) { d.putRow("ex", nil) }},
	})
}
