package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Fate says whether a block can be read, which needs one recorded copy, or k shards of one of its stripes. All code
// that counts or lists unreadable blocks uses this definition.
type Fate int

const (
	// Readable blocks have a copy, or k shards, on nodes and disks that respond.
	Readable Fate = iota
	// Unreachable blocks need a node or disk that does not respond.
	Unreachable
	// Lost blocks have neither a copy nor k shards on the members of the cluster.
	Lost
)

// Outage lists the nodes on which some files are unavailable now. The zero value lists none.
type Outage struct {
	// silent lists the unreachable nodes, and lackDisk the nodes with a missing disk. On the latter, only copies that
	// are not suspect are known to be on the remaining disks.
	silent, lackDisk []uint32
}

// Note records whether a member responds, and whether one of its disks is missing.
func (o *Outage) Note(node uint32, answers, lacksDisk bool) {
	switch {
	case !answers:
		o.silent = append(o.silent, node)
	case lacksDisk:
		o.lackDisk = append(o.lackDisk, node)
	}
}

// Judge classifies a block by whether it can still be read. b may be nil.
func (o Outage) Judge(r Reader, c *record.Cluster, b *record.Block) (Fate, error) {
	return o.judgeWithout(r, c, b, nil)
}

// judgeWithout classifies a block as if some nodes were removed.
func (o Outage) judgeWithout(r Reader, c *record.Cluster, b *record.Block, without []uint32) (Fate, error) {
	fateOfFile := func(node uint32, v protocol.Version) Fate {
		switch {
		case node == 0 || isRemoved(c, node) || slices.Contains(without, node):
			return Lost
		case slices.Contains(o.silent, node), slices.Contains(o.lackDisk, node) && isSuspect(c, node, v):
			return Unreachable
		}
		return Readable
	}
	fate := Lost
	for _, held := range b.GetCopies() {
		fate = min(fate, fateOfFile(held.Node, HeldVersion(held)))
	}
	for _, l := range b.GetStripes() {
		if fate == Readable {
			break
		}
		s, err := readLinked(r, l)
		if err != nil {
			return fate, err
		}
		if fails, err := failsToCompute(r, s, l.Position); err != nil {
			return fate, err
		} else if fails || s.Unchecked && len(without) > 0 {
			continue
		}
		var pieces [Lost + 1]int
		for _, piece := range s.Pieces {
			pieces[fateOfFile(piece.Node, PieceVersion(piece))]++
		}
		switch k := protocol.Code(s.Code).Data(); {
		case pieces[Readable] >= k:
			fate = Readable
		case pieces[Readable]+pieces[Unreachable] >= k:
			fate = Unreachable
		}
	}
	return fate, nil
}

// failsToCompute reports whether reconstructing a block has failed in a stripe whose parity was never verified. Until a
// repair has tried, the parity is assumed to be correct, as it is in most such stripes.
func failsToCompute(r Reader, s *record.Stripe, position uint32) (bool, error) {
	if s.State != pb.StripeState_STRIPE_STATE_BORN && !s.Unchecked {
		return false, nil
	}
	rows, err := ListBlockWork(r, protocol.Hash(s.Pieces[position].Hash))
	return slices.ContainsFunc(rows, func(w DueWork) bool { return w.Attempts > 0 && protocol.Kind(w.Cause) == protocol.Corrupt }), err
}

// MayHaveDamage reports whether, judging by the counters, some block could be unreadable with this many nodes
// unavailable.
func MayHaveDamage(c *pb.Counters, nodes int) bool {
	someAreWeak := func(byStrength []uint64) bool {
		return slices.ContainsFunc(byStrength[:min(len(byStrength), nodes+1)], func(n uint64) bool { return n > 0 })
	}
	lack := c.GetStripesByLack()
	mayBeWrong := c.GetBornStripes() > 0 && (nodes > 0 || len(lack) > 1)
	return someAreWeak(c.GetReferencedByCopies()) || someAreWeak(c.GetStripesByStrength()) || mayBeWrong
}

// FindDamage returns the objects or blocks that cannot be read. It reads up to limit rows, and none if the cluster's
// counters rule out any damage. The outage o, not the request q, decides whether blocks on unreachable nodes are
// included.
func FindDamage(r Reader, q *pb.DamagedRequest, o Outage, limit int) (*pb.DamagedAnswer, error) {
	j, err := newDamageJudge(r, o, q.GetWithout())
	if err != nil || !MayHaveDamage(j.cluster.GetCounters(), j.countAbsent()) {
		return &pb.DamagedAnswer{}, err
	}
	if q.GetBlocks() {
		return j.findBlocks(q.GetAfter(), limit)
	}
	page, err := j.findObjects(q.GetAfter(), limit)
	return &pb.DamagedAnswer{Objects: page.Holders, Next: page.Next, RowsScanned: uint64(page.Scanned)}, err
}

// damagePage is how many rows one page of DamageWithout reads.
const damagePage = 10_000

// DamageWithout returns a function that lists, page by page, the objects that could not be read without these nodes.
func DamageWithout(r Reader, nodes []uint32) func(after []byte) (*pb.DamagedAnswer, error) {
	return func(after []byte) (*pb.DamagedAnswer, error) {
		return FindDamage(r, &pb.DamagedRequest{After: after, Without: nodes}, Outage{}, damagePage)
	}
}

type damageJudge struct {
	r       Reader
	cluster *record.Cluster
	outage  Outage
	without []uint32
}

func newDamageJudge(r Reader, o Outage, without []uint32) (damageJudge, error) {
	cluster, err := ClusterRow(r)
	return damageJudge{r, cluster, o, without}, err
}

// countAbsent counts the nodes whose files are included in the counters but may be unavailable.
func (j damageJudge) countAbsent() int {
	absent := slices.Concat(j.outage.silent, j.outage.lackDisk, j.without)
	for _, s := range j.cluster.GetSuspects() {
		if isRemoved(j.cluster, s.Node) {
			absent = append(absent, s.Node)
		}
	}
	slices.Sort(absent)
	return len(slices.Compact(absent))
}

// judge classifies a block as readable, unreachable or lost. It returns Readable for any block that the damage report
// should omit.
func (j damageJudge) judge(b *record.Block) (Fate, error) {
	fate, err := j.outage.judgeWithout(j.r, j.cluster, b, j.without)
	if fate != Lost || len(j.without) == 0 || err != nil {
		return fate, err
	}
	if before, err := j.outage.Judge(j.r, j.cluster, b); before == Lost || err != nil {
		return Readable, err
	}
	return Lost, nil
}

func (j damageJudge) findObjects(after []byte, limit int) (HolderPage, error) {
	s := &holderScan{r: j.r, limit: limit}
	s.wanted = func(h protocol.Hash) (bool, error) {
		b, _, err := BlockRow(j.r, h)
		if err != nil {
			return false, err
		}
		fate, err := j.judge(b)
		if fate == Unreachable {
			s.unreachable++
		}
		return fate != Readable, err
	}
	page, err := s.scanObjects(after)
	// The leader replaces what the backups of the metadata have lost. What they can still lose is part of a removal's cost.
	if len(j.without) == 0 {
		page.Holders = slices.DeleteFunc(page.Holders, func(h *pb.Holder) bool {
			return h.GetBucket() == protocol.BackupBucket && h.GetUnreachableReferences() == 0
		})
	}
	return page, err
}

func (j damageJudge) findBlocks(after []byte, limit int) (ans *pb.DamagedAnswer, err error) {
	var last protocol.Hash
	if len(after) > 0 {
		if last, err = protocol.HashFromBytes(after); err != nil {
			return nil, err
		}
	}
	ans = &pb.DamagedAnswer{}
	var failed error
	err = ScanBlocks(j.r, last, limit, func(h protocol.Hash, b *record.Block) bool {
		ans.RowsScanned, last = ans.RowsScanned+1, h
		fate := Readable
		if b.Phase == record.Block_LIVE && b.Refs > 0 {
			fate, failed = j.judge(b)
		}
		if fate != Readable {
			ans.Blocks = append(ans.Blocks, &pb.DamagedBlock{Hash: h[:], Size: b.PlainSize, Lost: fate == Lost})
		}
		return failed == nil
	})
	if ans.RowsScanned == uint64(limit) {
		ans.Next = last[:]
	}
	return ans, cmp.Or(err, failed)
}

// ListWeakBlocks returns the referenced blocks of the stripes that probably tolerate the fewest failures: the most
// degraded stripes, and those with blocks to move. It reads up to limit rows of the schedule index for each kind.
func ListWeakBlocks(r Reader, limit int) (weak []*record.Block, err error) {
	ids, err := findWeakStripes(r, limit)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		s, _, err := StripeRow(r, id)
		if err != nil {
			return nil, err
		}
		for _, piece := range s.GetPieces() {
			b, _, err := BlockRow(r, protocol.Hash(piece.Hash))
			if err != nil {
				return nil, err
			}
			if b.GetRefs() > 0 {
				weak = append(weak, b)
			}
		}
	}
	return weak, nil
}

func findWeakStripes(r Reader, limit int) (ids []uint64, err error) {
	err = ScanWork(r, ClassRebuild, func(w DueWork) bool {
		ids = append(ids, StripeOfWork(w.Hash))
		return len(ids) < limit
	})
	if err != nil {
		return nil, err
	}
	var failed error
	err = ScanWork(r, ClassMove, func(w DueWork) bool {
		var b *record.Block
		b, _, failed = BlockRow(r, w.Hash)
		for _, l := range b.GetStripes() {
			ids = append(ids, l.Stripe)
		}
		limit--
		return failed == nil && limit > 0
	})
	slices.Sort(ids)
	return slices.Compact(ids), cmp.Or(err, failed)
}
