package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Lifecycle rules count in days, in which an ordinary world would run millions of events. So they have a separate
// simulation, with the real state machine and the real lifecycle scan, but without blockservers. Commands are delayed
// and reordered, leaders change, the metadata is restored, and clocks jump by years. expirycheck.go has the checker.

const (
	expiryBucket = "bucket"
	expirySteps  = 400
	// expiryLockDays is the default retention in every fourth seed.
	expiryLockDays = 6
	dayMs          = lifecycle.DayMs
	yearMs         = 365 * dayMs
)

// isExpiryRule reports whether only the world of lifecycle rules needs r.
func isExpiryRule(r state.Rule) bool {
	return r >= state.ExpiryInTime && r <= state.ExpiryObeysPause || r == state.QuotaHolds || r == state.TrimRaisesFloor || r == state.ExpiryAwaitsReaders ||
		r == state.DeliveryNotesGap || r == state.EventsKeepTheirRules || r == state.ChangeMovesTags
}

type expiryWorld struct {
	*world
	// skew is how far the leader's clock is ahead of the true time, and since is when its term began.
	skew, since int64
	term        uint64

	table   *table.Memory
	machine *state.Machine
	entries []expiryEntry
	// pending are the commands that are on their way to the log.
	pending []expiryProposal
	known   expiryFacts
	// The backup has the first backupEntries of the log.
	backupEntries int
	backupFacts   expiryFacts
	generation    uint32
	cursor        *pb.LifecycleCursor
	expired       map[pb.ExpiryAction]int
	follower      feedFollower
	notified      webhookModel
}

type expiryEntry struct {
	term uint64
	data []byte
}

type expiryProposal struct {
	cmd *record.Command
	// at is the true time of the proposal.
	at int64
	// rules are those that cmd stores, and sent is their sender's clock.
	rules []lifecycle.Rule
	sent  int64
	// movedDate is the date of the version that cmd imports with its age, or 0.
	movedDate int64
}

// RunExpiry runs one seed in the world of lifecycle rules. It also returns how often each action has happened.
func RunExpiry(o Options) (*Result, map[pb.ExpiryAction]int) {
	w := &expiryWorld{
		world: &world{opt: o, rng: rand.New(rand.NewPCG(o.Seed, 0x657870697279)), now: 50 * yearMs}, since: 50 * yearMs, term: 1, generation: 1,
		known: expiryFacts{rows: map[rowID]rowTimes{}}, expired: map[pb.ExpiryAction]int{},
	}
	w.replay(nil)
	w.applyNow(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: w.drawID(), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: state.FeatureLevel},
	}}})
	w.applyNow(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: expiryBucket, TrashKeepMs: protocol.MaxTrashKeepMs}}})
	w.applyNow(&record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{
		Bucket: expiryBucket, Change: &pb.BucketChange{Versioning: pb.Versioning(min(w.intN(4), 1))},
	}}})
	if w.opt.Seed%4 == 1 {
		w.applyNow(&record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{Bucket: expiryBucket, Change: &pb.BucketChange{
			Versioning: pb.Versioning_VERSIONING_ENABLED, ObjectLock: true,
			DefaultRetention: &pb.DefaultRetention{Mode: pb.LockMode_LOCK_MODE_GOVERNANCE, Days: expiryLockDays},
		}}}})
	}
	w.setRules()
	for ; w.step < expirySteps && w.failure == nil; w.step++ {
		w.act()
		w.changeQuota()
		w.useFeed()
		w.useWebhook()
		w.useImports()
		for len(w.pending) > 0 && w.chance(0.6) {
			at := w.intN(len(w.pending))
			p := w.pending[at]
			w.pending = slices.Delete(w.pending, at, at+1)
			w.apply(p)
		}
	}
	w.finish()
	if w.failure != nil {
		w.failure.Trace = w.trace
	}
	return &Result{Steps: w.step, Failure: w.failure, Fingerprint: fmt.Sprintf("%x", w.clusterRow().Digest)}, w.expired
}

func (w *expiryWorld) act() {
	name := []string{"a", "a/b", "c"}[w.intN(3)]
	switch n := w.intN(100); {
	case n < 20:
		w.now += w.rng.Int64N(2 * dayMs)
	case n < 42:
		size := w.intN(4)
		w.propose(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
			Bucket: expiryBucket, Name: name, Inline: make([]byte, size), Size: uint64(size), Attributes: &pb.Attributes{Tags: w.drawTags()},
		}}})
	case n < 44:
		w.propose(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
			Bucket: protocol.GatewayBucket, Name: fmt.Sprintf("%s%s  %x", uploadRecords, name, w.drawID()),
		}}})
	case n < 49:
		w.propose(&record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{
			Bucket: expiryBucket, Items: []*pb.DeleteItem{{Name: name}}, AlwaysMarks: true,
		}}})
	case n < 57:
		w.changeVersion()
	case n < 59:
		w.propose(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: expiryBucket, Name: name, KeepId: w.chance(0.5)}}})
	case n < 62:
		w.setRules()
	case n < 63 && w.opt.Seed%2 == 0:
		w.proposeChange(expiryProposal{}, &pb.BucketChange{Versioning: pb.Versioning(1 + w.intN(2))})
	case n < 78:
		w.walk(1 + w.intN(8))
	case n < 85:
		w.expireAll()
	case w.isCalm():
	case n < 91:
		w.skew = []int64{0, 0, 5 * yearMs, -5 * yearMs, w.rng.Int64N(6*dayMs) - 3*dayMs}[w.intN(5)]
		w.logf("the leader's clock is off by %d ms", w.skew)
	case n < 94:
		w.elect()
	case n < 98:
		w.useBreakGlass()
		w.propose(w.pauseCommand(w.chance(0.25)))
	case n < 99 || w.backupEntries == 0:
		w.backupEntries, w.backupFacts = len(w.entries), w.known.clone()
	default:
		w.restore()
	}
}

func (w *expiryWorld) drawTags() *pb.Tags {
	return &pb.Tags{Tags: []*pb.Meta{{Key: "k", Value: fmt.Sprint(w.intN(2))}}}
}

// changeVersion deletes a random object version, or changes its tags.
func (w *expiryWorld) changeVersion() {
	rows := w.readRows()
	if len(rows) == 0 {
		return
	}
	v := rows[w.intN(len(rows))]
	if id := state.VersionID(v.Object); w.chance(0.5) {
		w.propose(&record.Command{Body: &record.Command_DeleteVersions{DeleteVersions: &pb.DeleteRequest{
			Bucket: expiryBucket, Items: []*pb.DeleteItem{{Name: v.Name, VersionId: id}},
		}}})
	} else {
		w.propose(&record.Command{Body: &record.Command_SetAttributes{SetAttributes: &pb.AttributesRequest{
			Bucket: expiryBucket, Name: v.Name, VersionId: id, Change: &pb.AttributeChange{Tags: w.drawTags()},
		}}})
	}
}

func (w *expiryWorld) setRules() {
	p := expiryProposal{sent: w.now + []int64{0, 0, 0, yearMs, -yearMs}[w.intN(5)]}
	for range 1 + w.intN(3) {
		p.rules = append(p.rules, w.drawRule(p.sent))
	}
	value, err := lifecycle.Encode(lifecycle.Config{Rules: p.rules}, time.UnixMilli(p.sent))
	if err != nil {
		w.fail("setup", "%v", err)
	}
	w.proposeChange(p, &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: value}}})
}

func (w *expiryWorld) drawRule(clock int64) lifecycle.Rule {
	r, days := lifecycle.Rule{Prefix: []string{"", "", "a", "a/"}[w.intN(4)], Disabled: w.chance(0.1)}, int64(1+w.intN(4))
	switch w.intN(6) {
	case 0:
		r.Days = days
	case 1:
		r.Date = time.UnixMilli((clock/dayMs + 3*days - 4) * dayMs)
	case 2:
		r.NoncurrentDays = days
	case 3:
		r.NoncurrentDays, r.NewerVersions = days-1, int64(1+w.intN(2))
	case 4:
		r.ExpiredMarkers = true
		return r
	case 5:
		r.UploadDays = days
		return r
	}
	switch w.intN(5) {
	case 0:
		r.Tags = []lifecycle.Tag{{Key: "k", Value: "1"}}
	case 1:
		r.LargerThan, r.SmallerThan = new(int64(0)), new(int64(3))
	}
	return r
}

func (w *expiryWorld) proposeChange(p expiryProposal, change *pb.BucketChange) {
	p.cmd, p.at = w.stamp(&record.Command{Body: &record.Command_UpdateBucket{
		UpdateBucket: &pb.BucketUpdateRequest{Bucket: expiryBucket, Change: change},
	}}), w.now
	w.pending = append(w.pending, p)
}

// walk runs one step of the lifecycle scan, as the leader does.
func (w *expiryWorld) walk(rows int) {
	rules, err := state.ReadLifecycle(w.table, expiryBucket)
	if w.check(err); rules == nil {
		return
	}
	page, err := rules.FindExpired(w.table, w.readInstant(), w.cursor, state.ExpiryLimits{Examined: rows, Due: state.MaxExpireItems})
	if w.check(err); err != nil {
		return
	}
	for _, e := range page.Due {
		if !e.Locked && e.Area == state.AreaHistory && w.isRetained(e.Stored) {
			w.fail("expiry", "the walk proposes the locked version %s of %s", idOfRow(e.Stored).first, e.Name)
		}
	}
	if w.cursor = page.Next; page.Command(expiryBucket) != nil {
		w.propose(&record.Command{Body: &record.Command_Expire{Expire: page.Command(expiryBucket)}})
	}
}

func (w *expiryWorld) readInstant() state.Instant {
	return state.Instant{ElapsedMs: state.Elapsed(w.clusterRow(), w.now-w.since, w.term), UnixMs: w.now + w.skew}
}

// expireAll simulates a leader that treats everything as expired.
func (w *expiryWorld) expireAll() {
	q := &record.Expire{Bucket: expiryBucket}
	for _, v := range w.readRows() {
		if len(q.Items) < state.MaxExpireItems {
			q.Items = append(q.Items, &record.ExpireItem{
				Name: v.Name, First: state.VersionToPB(state.FirstVersion(v.Object)), Upload: v.Bucket != expiryBucket,
			})
		}
	}
	if len(q.Items) > 0 {
		w.propose(&record.Command{Body: &record.Command_Expire{Expire: q}})
	}
}

func (w *expiryWorld) pauseCommand(paused bool) *record.Command {
	c := w.clusterRow()
	if c.Settings.PausedClasses = 0; paused {
		c.Settings.PausedClasses = 1 << state.PausedLifecycle
	}
	return &record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: c.Settings, IfVersion: c.SettingsVersion}}}
}

// useBreakGlass enters break-glass mode, which a cluster with object lock needs to resume deletions after a restore.
func (w *expiryWorld) useBreakGlass() {
	if w.clusterRow().Locks.GetRestored() {
		w.applyNow(&record.Command{Body: &record.Command_LastResort{LastResort: &pb.LastResortRequest{}}})
	}
}

func (w *expiryWorld) elect() {
	w.now += w.rng.Int64N(dayMs)
	w.term, w.since, w.cursor = w.term+1, w.now, nil
	w.logf("term %d begins", w.term)
}

func (w *expiryWorld) restore() {
	w.replay(w.entries[:w.backupEntries])
	w.known, w.pending, w.generation = w.backupFacts.clone(), nil, w.generation+1
	w.elect()
	w.applyNow(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{
		Generation: w.generation, PausedClasses: state.HeldByRestore,
	}}})
}

// replay makes a new state from the beginning of a log.
func (w *expiryWorld) replay(entries []expiryEntry) {
	var err error
	w.table, w.entries = table.NewMemory(), slices.Clone(entries)
	if w.machine, err = openMachine(w.table, w.opt.Mutant); err != nil {
		w.fail("setup", "%v", err)
		return
	}
	for i, e := range w.entries {
		_, err := w.machine.Apply(uint64(i+1), e.term, e.data)
		w.check(err)
	}
}

// finish lets a century pass without faults. Then everything must be gone that a rule covers.
func (w *expiryWorld) finish() {
	w.pending, w.skew = nil, 0
	w.setReader(pb.FeedReaderRequest_REMOVE)
	w.useBreakGlass()
	w.applyNow(w.pauseCommand(false))
	for before := (protocol.Version{}); w.failure == nil && before != w.machine.Version(); {
		before, w.now, w.cursor = w.machine.Version(), w.now+100*yearMs, nil
		for more := true; more; more = w.cursor != nil && w.failure == nil {
			w.walk(3)
			for ; len(w.pending) > 0; w.pending = w.pending[1:] {
				w.apply(w.pending[0])
			}
		}
	}
	w.check(state.Check(w.table))
	w.checkNothingIsDue()
}

func (w *expiryWorld) stamp(c *record.Command) *record.Command {
	c.NowUnixMs, c.LedMs, c.LedTerm = w.now+w.skew, uint64(w.now-w.since), w.term
	return c
}

func (w *expiryWorld) propose(c *record.Command) {
	w.pending = append(w.pending, expiryProposal{cmd: w.stamp(c), at: w.now})
}

func (w *expiryWorld) applyNow(c *record.Command) {
	w.apply(expiryProposal{cmd: w.stamp(c), at: w.now})
}

func (w *expiryWorld) apply(p expiryProposal) {
	if w.failure != nil {
		return
	}
	data, err := (&record.Entry{Commands: []*record.Command{p.cmd}}).MarshalVT()
	w.check(err)
	before, cluster, used := w.readRows(), w.clusterRow(), w.readUsage()
	w.entries = append(w.entries, expiryEntry{w.term, data})
	results, err := w.machine.Apply(uint64(len(w.entries)), w.term, data)
	if w.check(err); err != nil {
		return
	}
	if w.opt.Trace {
		w.logf("%s: %v", strings.Join(strings.Fields(p.cmd.String()), " "), results[0])
	}
	after := w.readRows()
	w.checkUsage(used, after)
	if p.cmd.GetExpire() != nil {
		w.checkExpiry(p.cmd.NowUnixMs, cluster, before, after)
	}
	for _, action := range results[0].GetExpire().GetActions() {
		w.expired[action]++
	}
	if p.rules != nil && results[0].Kind == 0 {
		w.known.rules = p
	}
	w.known.observe(after, p)
}

// uploadRecords is the name prefix under which gateways store the bucket's multipart uploads.
const uploadRecords = "upload/" + expiryBucket + "/"

// readRows returns all versions and markers, and then the records of uploads.
func (w *expiryWorld) readRows() (rows []*state.Stored) {
	for _, bucket := range []string{expiryBucket, protocol.GatewayBucket} {
		w.check(state.WalkVersions(w.table, bucket, "", "", protocol.Version{}, func(v *state.Stored) bool {
			rows = append(rows, v)
			return true
		}))
	}
	return rows
}

func (w *expiryWorld) clusterRow() *record.Cluster {
	c, err := state.ClusterRow(w.table)
	w.check(err)
	return c
}

func (w *expiryWorld) check(err error) {
	if err != nil {
		w.fail("state", "%v", err)
	}
}

func (f expiryFacts) clone() expiryFacts {
	f.rows = maps.Clone(f.rows)
	return f
}
