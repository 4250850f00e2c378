package metaserver_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// commitObjects commits n small objects below prefix from several sessions.
func (g *group) commitObjects(prefix string, n int) {
	g.t.Helper()
	const lanes = 16
	var all sync.WaitGroup
	for lane := range lanes {
		s := g.openSession()
		all.Go(func() {
			for i := lane; i < n; i += lanes {
				req := s.inlineCommit(fmt.Sprintf("%s%07d", prefix, i), []byte("sixteen bytes!!!"))
				if err := g.callLeader(protocol.PathCommit, req, &pb.CommitAnswer{}); err != nil {
					g.t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

func (g *group) prefixJob(job *pb.Version) *pb.PrefixJobInfo {
	g.t.Helper()
	var ans pb.PrefixListAnswer
	g.mustCall(protocol.PathPrefixList, &pb.PrefixListRequest{Job: job}, &ans)
	if len(ans.Jobs) != 1 {
		g.t.Fatalf("the delete %v is not listed: %v", job, &ans)
	}
	return ans.Jobs[0]
}

// TestDeletePrefixAcrossLeaders: the leader stops in the middle of a delete. The next
// leader continues there, and every object is deleted once.
func TestDeletePrefixAcrossLeaders(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := startGroup(t, 3, nil)
	const objects = 4000
	g.commitObjects("gone/", objects)
	g.commitObjects("kept/", 10)
	s := g.openSession()
	// The slow pace leaves time to stop the leader.
	slow := uint32(1_500)
	g.mustCall(protocol.PathWorkSet, &pb.WorkSetRequest{TranquilityPercent: &slow}, &pb.WorkSetAnswer{})
	var began, again pb.DeletePrefixAnswer
	req := &pb.DeletePrefixRequest{Call: s.nextCall(), Bucket: "bucket", Prefix: "gone/"}
	g.mustCall(protocol.PathPrefixDelete, req, &began)
	wait.Until(g.t, "the delete has begun", func() bool { return g.prefixJob(began.Job).Objects > 0 })
	g.stop(slices.Index(g.servers, g.leader()))
	middle := g.prefixJob(began.Job)
	if middle.State != "running" {
		t.Fatalf("the delete ended before the leader changed: %v", middle)
	}
	g.mustCall(protocol.PathPrefixDelete, req, &again)
	if again.Job.GetCounter() != began.Job.GetCounter() {
		t.Errorf("the same call began %v, then %v", began.Job, again.Job)
	}
	g.mustCall(protocol.PathCommit, s.inlineCommit("gone/late", []byte("x")), &pb.CommitAnswer{})
	slow = 0
	g.mustCall(protocol.PathWorkSet, &pb.WorkSetRequest{TranquilityPercent: &slow}, &pb.WorkSetAnswer{})
	wait.Until(g.t, "the delete ends", func() bool { return g.prefixJob(began.Job).State == "done" })
	if j := g.prefixJob(began.Job); j.Objects != objects {
		t.Errorf("%d objects ended, not %d", j.Objects, objects)
	}
	if n := g.counters(); n.Objects != 11 || n.PrefixJobs != 0 {
		t.Errorf("%d objects are left, not 11", n.Objects)
	}
	g.checkAudit(began.Job, objects)
}

// checkAudit checks that the audit log names each object of the delete once, and the job as
// its cause.
func (g *group) checkAudit(job *pb.Version, objects int) {
	g.t.Helper()
	q := &pb.AuditRequest{Bucket: "bucket"}
	named := map[string]bool{}
	for more := true; more; {
		var ans pb.AuditAnswer
		g.mustCall(protocol.PathAudit, q, &ans)
		for _, row := range ans.Rows {
			for _, o := range row.Objects {
				if row.Request != "leader" || row.Causes[0].GetCounter() != job.GetCounter() || named[o.Name] {
					g.t.Fatalf("%s ended by %v", o.Name, row)
				}
				named[o.Name] = true
			}
		}
		q.After, q.AfterSequence, more = ans.Next, ans.NextSequence, ans.More
	}
	if len(named) != objects {
		g.t.Errorf("the audit names %d objects, not %d", len(named), objects)
	}
}

// BenchmarkDuringDelete commits small objects in three situations within one run: without
// other work, while a prefix of 200,000 objects is deleted, and while an object of 100,000
// blocks is deleted. It reports percentiles and their ratios.
func BenchmarkDuringDelete(b *testing.B) {
	g := startGroupInEveryTier(b, 3, realTiming)
	// All blocks have all their copies, so there is no other work.
	nodes := []*node{g.registerNode(), g.registerNode(), g.registerNode()}
	const objects, pages = 200_000, 100
	g.commitObjects("gone/", objects)
	g.commitLargeObject("large", pages, nodes)
	s := g.openSession()
	before := g.timeCommits("before", func() bool { return true })
	report := func(what string, during []time.Duration) {
		for _, p := range []int{50, 99} {
			x, y := percentile(before, p), percentile(during, p)
			b.ReportMetric(float64(y.Microseconds()), fmt.Sprintf("µs-p%d-%s", p, what))
			b.ReportMetric(float64(y)/float64(x), fmt.Sprintf("p%d-ratio-%s", p, what))
		}
	}
	for _, p := range []int{50, 99} {
		b.ReportMetric(float64(percentile(before, p).Microseconds()), fmt.Sprintf("µs-p%d-without", p))
	}
	var began pb.DeletePrefixAnswer
	begun := time.Now()
	g.mustCall(protocol.PathPrefixDelete, &pb.DeletePrefixRequest{Call: s.nextCall(), Bucket: "bucket", Prefix: "gone/"}, &began)
	report("prefix", g.timeCommits("prefix", func() bool { return g.counters().PrefixJobs == 0 }))
	b.ReportMetric(objects/time.Since(begun).Seconds(), "objects/s")
	begun = time.Now()
	g.mustCall(protocol.PathDelete, &pb.DeleteRequest{Call: s.nextCall(), Bucket: "bucket", Items: []*pb.DeleteItem{{Name: "large"}}}, &pb.DeleteAnswer{})
	report("large", g.timeCommits("large", func() bool { return g.counters().UnreferenceJobs == 0 }))
	b.ReportMetric(pages*protocol.MaxBlocksPerPage/time.Since(begun).Seconds(), "references/s")
}

// commitLargeObject commits an object with this many full pages of new blocks.
func (g *group) commitLargeObject(name string, pages int, nodes []*node) {
	g.t.Helper()
	s := g.openSession()
	var made pb.UploadCreateAnswer
	g.mustCall(protocol.PathUploadCreate, &pb.UploadCreateRequest{Call: s.nextCall(), Bucket: "bucket"}, &made)
	size := uint64(0)
	for page := range pages {
		blocks, claims := g.makeBlocks(protocol.MaxBlocksPerPage, nodes...)
		for _, n := range blocks.PlainSizes {
			size += uint64(n)
		}
		g.mustCall(protocol.PathUploadAppend, &pb.UploadAppendRequest{Call: s.nextCall(), Upload: made.Upload, Page: uint32(page), Blocks: blocks, Claims: claims}, &pb.UploadAppendAnswer{})
	}
	g.mustCall(protocol.PathCommit, &pb.CommitRequest{Call: s.nextCall(), Bucket: "bucket", Name: name, Upload: made.Upload, Size: size}, &pb.CommitAnswer{})
}

// timeCommits commits objects from a few sessions, without a pause between them, until
// ended returns true. It returns how long each commit took. There are at least 4,000 of
// them before the deletes.
func (g *group) timeCommits(prefix string, ended func() bool) []time.Duration {
	g.t.Helper()
	const lanes, least = 8, 4000
	var mu sync.Mutex
	var took []time.Duration
	done := make(chan struct{})
	var all sync.WaitGroup
	for lane := range lanes {
		s := g.openSession()
		all.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				default:
				}
				req := s.inlineCommit(fmt.Sprintf("load/%s-%d-%d", prefix, lane, i), []byte("sixteen bytes!!!"))
				begun := time.Now()
				if err := g.callLeader(protocol.PathCommit, req, &pb.CommitAnswer{}); err != nil {
					g.t.Error(err)
					return
				}
				mu.Lock()
				took = append(took, time.Since(begun))
				mu.Unlock()
			}
		})
	}
	count := func() int { mu.Lock(); defer mu.Unlock(); return len(took) }
	for !wait.For(func() bool { return ended() && (prefix != "before" || count() >= least) }) {
		g.t.Logf("%d requests so far; this takes minutes", count())
	}
	close(done)
	all.Wait()
	slices.Sort(took)
	return took
}

func percentile(sorted []time.Duration, p int) time.Duration {
	return sorted[min(len(sorted)-1, len(sorted)*p/100)]
}
