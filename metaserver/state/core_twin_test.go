package state_test

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// twin is a second implementation of the state machine, as simple as possible and written
// only from reclamation.md. It uses maps and plain lists instead of rows. It supports one
// generation, one disk per node, and valid commands.
type twin struct {
	version  uint64
	nodes    map[uint32]*twinNode
	blocks   map[string]*twinBlock
	objects  map[string]*twinObject
	uploads  map[string]*twinUpload
	jobs     map[uint64]*twinJob
	sessions map[string]*twinSession
	// identities has the number of each node, and work is the schedule.
	identities map[string]uint32
	work       map[twinRow]*twinWork
	watermark  uint64
	// settings is the version of the settings.
	quorum, redundancy int
	settings, grace    uint64
	twinAuto
	// keep is the bucket's trash_keep_ms, and keptSince the version at which it was set.
	// now is the proposer's wall clock.
	keep, keptSince uint64
	// asked is the redundancy that the bucket asks for.
	asked int
	now   int64
	// command is the present command.
	command *record.Command
	// level is the feature level, and elapsed the counted time.
	level   uint32
	elapsed int64
	// said is the longest time for which the leader has claimed to lead; -1 before its
	// first command.
	said  int64
	trash map[string]map[uint64]*twinTrashed
	twinBulk
	// places returns the nodes of a hash in the layout's table for this redundancy.
	places func(hash string, redundancy int) []uint32
	// layouts are the stored layouts, the present one last. sweeps are all sweeps so far.
	layouts []twinLayout
	sweeps  []*twinSweep
}

type twinNode struct {
	incarnation, acks, due uint64
	starts                 []string
	removed, cleaned, away bool
	state                  pb.NodeState
	cursor, zone           string
}

type twinBlock struct {
	refs, floor uint64
	// asked counts the references by the redundancy that they ask for; 0 means the
	// cluster's.
	asked         [6]int
	condemned     bool
	copies, drops map[uint32]uint64
	pending       []uint32
	// moving is the lane of the block's mark plus one; 0 if it has no mark.
	moving int
}

type twinObject struct {
	version, size uint64
	blocks        []string
	upload        string
	asked         int
	// ends are the numbers of the blocks after each page of an upload.
	ends []int
}

type twinUpload struct {
	session string
	bucket  string
	pages   int
	blocks  []string
	ends    []int
	closed  bool
	asked   int
}

type twinJob struct {
	blocks []string
	cursor uint64
	upload string
	asked  int
}

type twinSession struct {
	opened, lowest, highest, oldest, uses uint64
	quiet                                 bool
	results                               map[uint64]string
	// asked are the requests that have led to the results.
	asked map[uint64]string
}

const twinF = 1

// String returns the content of the record without its mark.
func (b *twinBlock) String() string {
	return fmt.Sprint(b.asked, b.floor, b.condemned, b.copies, b.drops, b.pending)
}

// apply applies a command and returns the text that the machine's result must have.
func (w *twin) apply(c *record.Command) string {
	w.now, w.asking, w.command = c.NowUnixMs, "", c
	if w.level < 3 && c.GetSetRedundancy() != nil {
		return w.answerText(protocol.Unsupported)
	}
	if w.level >= 2 && state.Validate(c) == nil {
		if c.LedTerm != 1 && w.said >= 0 {
			return w.answerText(protocol.Busy)
		}
		w.countTime(c)
	}
	before, had := map[string]string{}, map[string]formerBlock{}
	for hash, b := range w.blocks {
		before[hash], had[hash] = b.String(), formerBlock{w.redundancyOf(b), len(b.copies), !b.condemned}
	}
	answer := w.runCommand(c)
	for hash, b := range w.blocks {
		if before[hash] != b.String() {
			w.updateMark(hash, had[hash])
		}
	}
	w.endWalkedSweep()
	w.updateSchedule(c.NowUnixMs)
	return answer
}

// countTime adds the time since the last command from this leader.
func (w *twin) countTime(c *record.Command) {
	if c.LedTerm != 1 {
		return
	}
	if w.said >= 0 {
		w.elapsed += max(int64(c.LedMs)-w.said, 0)
	}
	w.said = max(w.said, int64(c.LedMs))
}

func (w *twin) runCommand(c *record.Command) string {
	switch body := c.Body.(type) {
	case *record.Command_OpenSession:
		return w.openSession(string(body.OpenSession.Session))
	case *record.Command_CloseSession:
		return w.closeSession(body.CloseSession)
	case *record.Command_CreateUpload:
		return w.runOnce(body.CreateUpload.Call, func() string { return w.createUpload(body.CreateUpload) })
	case *record.Command_AppendUpload:
		return w.runOnce(body.AppendUpload.Call, func() string { return w.appendUpload(body.AppendUpload) })
	case *record.Command_CopyPage:
		if w.level < 2 {
			return w.answerText(protocol.Unsupported)
		}
		return w.runOnce(body.CopyPage.Call, func() string { return w.copyPage(body.CopyPage) })
	case *record.Command_AbortUpload:
		return w.runOnce(body.AbortUpload.Call, func() string { return w.abortUpload(string(body.AbortUpload.Upload)) })
	case *record.Command_Commit:
		if w.level < 2 && body.Commit.Removes != nil {
			return w.answerText(protocol.Unsupported)
		}
		return w.runOnce(body.Commit.Call, func() string { return w.commitObject(body.Commit) })
	case *record.Command_Delete:
		return w.runOnce(body.Delete.Call, func() string { return w.deleteObjects(body.Delete) })
	case *record.Command_DeletePrefix:
		return w.runOnce(body.DeletePrefix.Call, func() string { return w.deletePrefix(body.DeletePrefix) })
	case *record.Command_Unreference:
		return w.unreferenceBlocks(body.Unreference)
	case *record.Command_Copied:
		return w.countClaims(body.Copied)
	case *record.Command_Register:
		return w.registerNode(body.Register)
	case *record.Command_Tick:
		if w.level < 2 {
			return w.answerText(protocol.Unsupported)
		}
		return w.answerText(0)
	}
	if answer, isTrash := w.runTrashCommand(c); isTrash {
		return answer
	}
	return w.runReclamationCommand(c)
}

func (w *twin) answerText(kind protocol.Kind) string {
	if kind == 0 {
		return fmt.Sprintf("ok 1.%d", w.version)
	}
	return fmt.Sprintf("%s 1.%d", kind, w.version)
}

func (w *twin) takeVersion() uint64 { w.version++; return w.version }

func (w *twin) runOnce(c *pb.Call, rule func() string) string {
	if c == nil {
		return rule()
	}
	s := w.sessions[string(c.Session)]
	if s == nil || s.opened != c.Opened.GetCounter() {
		return w.answerText(protocol.SessionExpired)
	}
	lowest := max(s.lowest, c.LowestUnacked)
	if c.Sequence < lowest {
		return w.answerText(protocol.StaleRequest)
	}
	if before, ok := s.results[c.Sequence]; ok {
		s.uses++
		if w.level >= 2 && s.asked[c.Sequence] != printRequest(w.command) {
			return w.answerText(protocol.InvalidArgument)
		}
		return before
	}
	if c.Sequence >= lowest+protocol.SessionWindow {
		return w.answerText(protocol.LimitExceeded)
	}
	w.asking = string(c.Session)
	answer := rule()
	s.results[c.Sequence], s.asked[c.Sequence] = answer, printRequest(w.command)
	s.uses++
	s.quiet = c.NoneUploading
	s.lowest, s.highest = lowest, max(s.highest, c.Sequence)
	if oldest := c.OldestUpload.GetCounter(); oldest <= w.version {
		s.oldest = max(s.oldest, oldest)
	}
	for sequence := range s.results {
		if sequence < lowest {
			delete(s.results, sequence)
		}
	}
	return answer
}

// printRequest prints a command without the parts that may differ when it is repeated.
func printRequest(c *record.Command) string {
	again, err := (&record.Command{Body: c.Body}).MarshalVT()
	if err != nil {
		return err.Error()
	}
	var plain record.Command
	if err := plain.UnmarshalVT(again); err != nil {
		return err.Error()
	}
	switch body := plain.Body.(type) {
	case *record.Command_Commit:
		body.Commit.Call, body.Commit.Claims = nil, nil
	case *record.Command_Delete:
		body.Delete.Call = nil
	case *record.Command_Undelete:
		body.Undelete.Call = nil
	case *record.Command_DeletePrefix:
		body.DeletePrefix.Call = nil
	case *record.Command_CreateUpload:
		body.CreateUpload.Call, body.CreateUpload.Upload = nil, nil
	case *record.Command_AppendUpload:
		body.AppendUpload.Call, body.AppendUpload.Claims = nil, nil
	case *record.Command_CopyPage:
		body.CopyPage.Call = nil
	case *record.Command_AbortUpload:
		body.AbortUpload.Call = nil
	}
	again, err = plain.MarshalVT()
	return fmt.Sprintf("%x %v", again, err)
}

func (w *twin) openSession(id string) string {
	if s := w.sessions[id]; s != nil {
		if s.highest > 0 {
			return w.answerText(protocol.PreconditionFailed)
		}
		return fmt.Sprintf("ok 1.%d", s.opened)
	}
	w.sessions[id] = &twinSession{opened: w.takeVersion(), lowest: 1, results: map[uint64]string{}, asked: map[uint64]string{}, oldest: w.version, quiet: true}
	return w.answerText(0)
}

func (w *twin) closeSession(q *record.CloseSession) string {
	s := w.sessions[string(q.Session)]
	if s == nil {
		return w.answerText(protocol.SessionExpired)
	}
	if q.Expire && (q.IfHighest != s.highest || q.IfUses != s.uses) {
		return w.answerText(protocol.Changed)
	}
	delete(w.sessions, string(q.Session))
	w.takeVersion()
	for _, id := range sortedKeys(w.uploads) {
		if u := w.uploads[id]; !u.closed && u.session == string(q.Session) {
			w.endUpload(id)
		}
	}
	return w.answerText(0)
}

func (w *twin) createUpload(q *record.CreateUpload) string {
	if w.uploads[string(q.Upload)] != nil {
		return w.answerText(protocol.PreconditionFailed)
	}
	w.uploads[string(q.Upload)] = &twinUpload{session: string(q.Call.Session), bucket: q.Bucket, asked: w.bucketRedundancy(q.Bucket)}
	w.takeVersion()
	return w.answerText(0)
}

func (w *twin) appendUpload(q *pb.UploadAppendRequest) string {
	u := w.uploads[string(q.Upload)]
	if u == nil || u.closed {
		return w.answerText(protocol.NotFound)
	}
	if int(q.Page) != u.pages {
		return w.answerText(protocol.Changed)
	}
	if refused := w.referenceBlocks(q.Blocks, q.Claims, u.asked); refused != "" {
		return w.answerText(protocol.ClaimsRefused) + refused
	}
	u.addPage(hashesOf(q.Blocks))
	w.takeVersion()
	return w.answerText(0)
}

func (w *twin) abortUpload(id string) string {
	if u := w.uploads[id]; u == nil || u.closed {
		return w.answerText(protocol.NotFound)
	}
	w.endUpload(id)
	return w.answerText(0)
}

func (w *twin) endUpload(id string) {
	w.startJob(&twinJob{blocks: w.uploads[id].blocks, upload: id, asked: w.uploads[id].asked}, w.takeVersion())
	if len(w.uploads[id].blocks) > 0 {
		w.addAuditLine(6, " upload %x", id)
	}
	w.closeUpload(id)
}

func (w *twin) closeUpload(id string) {
	if w.uploads[id].closed = true; len(w.uploads[id].blocks) == 0 {
		delete(w.uploads, id)
	}
}

func (w *twin) startJob(j *twinJob, version uint64) {
	if len(j.blocks) > 0 {
		w.jobs[version] = j
	}
}

func hashesOf(b *pb.Blocks) []string {
	var out []string
	for i := range b.GetPlainSizes() {
		out = append(out, string(b.Hashes[32*i:32*i+32]))
	}
	return out
}

// believedClaims returns the valid claims on a hash, with the highest version of each node.
func (w *twin) believedClaims(hash string, floor uint64, b *pb.Blocks, claims []*pb.Claim) map[uint32]uint64 {
	out := map[uint32]uint64{}
	for _, c := range claims {
		n := w.nodes[c.Node]
		if hashesOf(b)[c.Block] == hash && n != nil && !n.removed && n.incarnation == c.Incarnation && c.Disk == 0 &&
			c.Generation == 1 && c.Counter >= floor && c.Counter <= w.version {
			out[c.Node] = max(out[c.Node], c.Counter)
		}
	}
	return out
}

func (w *twin) raiseAckCounts(claims []*pb.Claim) (rose bool) {
	for _, c := range claims {
		n := w.nodes[c.Node]
		if n != nil && !n.removed && n.incarnation == c.Incarnation && c.Disk == 0 && (c.Generation == 0 || c.Generation == 1 && c.Counter <= w.version) && n.acks < c.Ack {
			n.acks, rose = c.Ack, true
		}
	}
	return rose
}

// referenceBlocks checks every hash of a request on copies of the blocks. It stores the
// copies if no hash is refused.
func (w *twin) referenceBlocks(b *pb.Blocks, claims []*pb.Claim, asked int) (refused string) {
	after := map[string]*twinBlock{}
	for _, hash := range hashesOf(b) {
		if after[hash] == nil {
			after[hash] = w.referenceBlock(hash, b, claims, asked)
		}
		if after[hash] != nil {
			after[hash].refs++
			after[hash].asked[asked]++
		}
	}
	for _, hash := range sortedKeys(after) {
		if after[hash] == nil {
			refused += fmt.Sprintf(" %x", hash[:4])
		}
	}
	if refused != "" {
		return " refused" + refused
	}
	maps.Copy(w.blocks, after)
	w.raiseAckCounts(claims)
	return ""
}

// referenceBlock returns the block as the commit leaves it, but with the old count of
// references.
func (w *twin) referenceBlock(hash string, b *pb.Blocks, claims []*pb.Claim, asked int) *twinBlock {
	old := w.blocks[hash]
	if old == nil {
		old = &twinBlock{condemned: true, floor: max(twinF, w.watermark)}
	}
	believed := w.believedClaims(hash, old.floor, b, claims)
	block := &twinBlock{refs: old.refs, asked: old.asked, floor: old.floor, copies: believed, drops: map[uint32]uint64{}, moving: old.moving}
	becomes := *block
	becomes.refs++
	becomes.asked[asked]++
	quorum := min(w.quorum, w.redundancyOf(&becomes))
	if old.condemned {
		for _, node := range old.pending {
			if believed[node] == 0 {
				block.drops[node] = old.floor
			}
		}
		if !w.isQuorum(slices.Collect(maps.Keys(believed)), quorum) {
			return nil
		}
		return block
	}
	for node, u := range old.copies {
		block.copies[node] = max(block.copies[node], u)
	}
	maps.Copy(block.drops, old.drops)
	var trusted []uint32
	for node, u := range block.copies {
		if w.isTrusted(node, u) {
			trusted = append(trusted, node)
		}
	}
	if !w.isQuorum(trusted, quorum) {
		return nil
	}
	return block
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

func (w *twin) meetsPrecondition(p *pb.Precondition, o *twinObject) bool {
	switch p.GetKind() {
	case pb.Precondition_IF_BOTH:
		return w.meetsPrecondition(p.Own, o)
	case pb.Precondition_IF_ABSENT:
		return o == nil
	case pb.Precondition_IF_VERSION:
		return o != nil && o.version == p.Version.Counter
	}
	return true
}
