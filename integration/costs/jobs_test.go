//go:build scenarios

package costs

import (
	"os"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/wait"
	metaadmin "github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// job is work whose cost is measured.
type job struct {
	name string
	// prepare makes the change, which is not measured. It returns the work, which returns when it is done.
	prepare func(s *store) (work func())
	// listedAs is the job's name in the manual's list of those that follow the size of the store.
	listedAs string
	// mostRead, unless it is 0, is how many bytes such a job may read in the larger store.
	mostRead int64
	// needsRoles is set if the job stops or adds a single role.
	needsRoles bool
	// storesLittle is set if the job may add at most 1/storedShare to the backups of the larger store.
	storesLittle bool
}

// changed is how many objects a change writes or deletes.
const changed = 50

// The scrub comes first. Its first pass would otherwise run beside the other jobs. Coding comes last, because it adds
// a blockserver.
var jobs = []job{
	{name: "scrub", prepare: prepareScrub, listedAs: "scrub"},
	{name: "backup after one PUT", prepare: prepareBackup},
	{name: "garbage collection", prepare: prepareGarbage},
	{name: "trash and snapshot expiry", prepare: prepareExpiry},
	{name: "status, doctor, du and metrics", prepare: prepareReports},
	{name: "a page of a listing", prepare: prepareListing},
	{name: "lifecycle pass", prepare: prepareLifecycle, listedAs: "lifecycle pass", mostRead: 250 * largeScale * rowsPerScale},
	{name: "a metaserver's return", prepare: prepareMetaserversReturn, needsRoles: true},
	{name: "a blockserver's return", prepare: prepareBlockserversReturn, needsRoles: true},
	{name: "start", prepare: prepareStart},
	{name: "start after a kill", prepare: prepareStartAfterKill},
	{name: "backup after a restart", prepare: prepareBackupAfter((*store).restart), storesLittle: true},
	{name: "backup after an election", prepare: prepareBackupAfter((*store).elect), storesLittle: true, needsRoles: true},
	{name: "sweep", prepare: prepareSweep, listedAs: "sweep"},
	{name: "erasure coding", prepare: prepareCoding, needsRoles: true},
}

// mostScrubbedFiles is how many small files a disk may verify in a second.
const mostScrubbedFiles = 256

func prepareScrub(s *store) func() {
	before := s.readStatus().Nodes[0].GetScrub().GetFiles()
	return func() {
		begun := time.Now()
		s.run("scrub", "start")
		var files uint64
		s.awaitStatus("the scrub has verified all files", func(status *pb.ClusterStatus) bool {
			files = status.Counters.GetLiveBlocks()
			isBehind := func(n *pb.BlockNode) bool { return n.GetScrub().GetPermille() < 1000 }
			return !slices.ContainsFunc(status.Nodes, isBehind) && status.Nodes[0].GetScrub().GetFiles() >= before+files
		})
		if took := time.Since(begun); took < time.Duration(files)*time.Second/mostScrubbedFiles {
			s.t.Errorf("the scrub is not paced: it has verified %d files in %v", files, took)
		}
	}
}

func (s *store) backUp() { s.run("cluster", "backup", "--into-blocks") }

func prepareBackup(s *store) func() {
	s.backUp()
	s.put(s.newSeries(versionedBucket, 0), 1)
	return s.backUp
}

func prepareGarbage(s *store) func() {
	garbage := s.newSeries(plainBucket, 1)
	s.put(garbage, changed)
	s.backUp()
	return func() {
		s.awaitJob(s.sdk.DeletePrefix(s.ctx, plainBucket, garbage.prefix))
		s.collectGarbage()
	}
}

func prepareExpiry(s *store) func() {
	expiring := s.newSeries(plainBucket, 0)
	s.put(expiring, changed)
	return func() {
		s.run("bucket", "set", plainBucket, "--trash", "1s")
		must(s.t, errorOf(s.sdk.CreateSnapshot(s.ctx, plainBucket, "before")))
		s.awaitJob(s.sdk.DeletePrefix(s.ctx, plainBucket, expiring.prefix))
		must(s.t, errorOf(s.sdk.DeleteSnapshot(s.ctx, plainBucket, "before")))
		s.awaitStatus("the deleted objects are gone", func(status *pb.ClusterStatus) bool {
			return status.Counters.GetTrashObjects()+status.Counters.GetSnapshotObjects() == 0
		})
		s.run("bucket", "set", plainBucket, "--trash", "off")
	}
}

func prepareReports(s *store) func() {
	metrics := s.metrics
	if s.roles != nil {
		metrics = s.findLeader().Admin
	}
	return func() {
		s.run("status")
		s.run("du")
		must(s.t, errorOf(admin.New(s.sdk).Findings(s.ctx, false)))
		must(s.t, errorOf(s.scrape(metrics)))
	}
}

func prepareListing(s *store) func() {
	return func() { s.listPages(versionedBucket, 1) }
}

func (s *store) listPages(bucket string, pages int, options ...client.Option) {
	listed := 0
	for _, err := range s.sdk.List(s.ctx, bucket, options...) {
		must(s.t, err)
		listed++
		if listed == pages*protocol.MaxListPage {
			return
		}
	}
	s.t.Fatalf("only %d objects are listed", listed)
}

func prepareLifecycle(s *store) func() {
	return func() { s.runLifecyclePass(versionedBucket) }
}

// runLifecyclePass sets a new rule that expires nothing.
func (s *store) runLifecyclePass(bucket string) {
	rule := lifecycle.Rule{ID: "never", Days: 1000 + s.random.Int64N(1000), NoncurrentDays: 1000}
	begun := time.Now().UnixMilli()
	must(s.t, s.sdk.SetLifecycle(s.ctx, bucket, lifecycle.Config{Rules: []lifecycle.Rule{rule}}))
	wait.Within(s.t, s.ctx, "the pass ends", func() bool {
		all, _ := admin.New(s.sdk).Jobs(s.ctx, true)
		return slices.ContainsFunc(all, func(j *pb.JobInfo) bool { return j.Kind == protocol.JobLifecycle && j.EndedUnixMs >= begun })
	})
}

func prepareMetaserversReturn(s *store) func() {
	leader, absent := s.findLeader(), s.findFollower()
	s.awaitCaughtUp(absent)
	must(s.t, absent.Stop())
	missed := s.newSeries(versionedBucket, 0)
	for n := range changed {
		must(s.t, missed.put(s.ctx, s.sdk, n))
	}
	operator := metaadmin.NewTLSClient(protocol.ID{}, s.roles.Trust())
	defer operator.Close()
	must(s.t, operator.Snapshot(s.ctx, leader.Admin))
	return func() {
		must(s.t, absent.Start())
		s.awaitCaughtUp(absent)
	}
}

func prepareBlockserversReturn(s *store) func() {
	absent := s.roles.Block[1]
	must(s.t, absent.Stop())
	s.put(s.newSeries(plainBucket, 1), changed)
	return func() {
		must(s.t, absent.Start())
		s.awaitRedundancy()
	}
}

// removeRules keeps a lifecycle pass, which a new leader begins, out of the cost of a start.
func (s *store) removeRules() {
	must(s.t, s.sdk.SetLifecycle(s.ctx, versionedBucket, lifecycle.Config{}))
}

func prepareStart(s *store) func() {
	s.removeRules()
	s.stop()
	return func() { s.start(time.Hour) }
}

// prepareStartAfterKill begins with new journals, which a clean stop allows. Such a start reads them whole, and only
// those of the larger store have grown to their limit.
func prepareStartAfterKill(s *store) func() {
	s.removeRules()
	s.restart() // With an even number of starts, every try would meet the same merges (mostTries).
	s.stop()
	for _, file := range s.listJournals() {
		must(s.t, os.Remove(file))
	}
	s.start(time.Hour)
	s.put(s.newSeries(plainBucket, 2), changed)
	s.kill()
	return func() { s.start(time.Hour) }
}

// The buckets of TestCosts.
const versionedBucket, plainBucket = "versioned", "plain"

// A store of scale 1 has a folder of live objects, and one of noncurrent versions behind delete markers. A third folder
// was deleted. It has blocksPerScale block files, and had as many more.
const (
	folderSize     = 1500
	rowsPerScale   = 3 * folderSize
	blocksPerScale = 250
)

// fill makes an aged store. The folders are copied on the servers, which stores their content again. So the Raft log,
// which a start reads, is as short as in a store whose log has reached its limit.
func (s *store) fill(scale int) {
	quota := int64(1e9)
	must(s.t, errorOf(s.sdk.CreateBucket(s.ctx, versionedBucket, client.BucketChange{Versioning: client.VersioningEnabled, QuotaObjects: &quota})))
	must(s.t, errorOf(s.sdk.CreateBucket(s.ctx, plainBucket, client.BucketChange{})))
	folder := s.newSeries(plainBucket, 0)
	folder.prefix = "deleted/first/"
	s.put(folder, folderSize)
	for range scale {
		name := s.newSeries("", 0).prefix
		s.awaitJob(s.sdk.CopyPrefix(s.ctx, plainBucket, folder.prefix, versionedBucket, "live/"+name))
		s.awaitJob(s.sdk.CopyPrefix(s.ctx, plainBucket, folder.prefix, versionedBucket, "old/"+name))
		s.awaitJob(s.sdk.CopyPrefix(s.ctx, plainBucket, folder.prefix, plainBucket, "deleted/"+name))
	}
	kept, deleted := s.newSeries(plainBucket, 1), s.newSeries(plainBucket, 1)
	deleted.prefix = "deleted/blocks/"
	s.put(kept, scale*blocksPerScale)
	s.put(deleted, scale*blocksPerScale)
	s.awaitJob(s.sdk.DeletePrefix(s.ctx, versionedBucket, "old/"))
	s.awaitJob(s.sdk.DeletePrefix(s.ctx, plainBucket, "deleted/"))
	s.collectGarbage()
	s.awaitRedundancy()
	s.backUp()
}
