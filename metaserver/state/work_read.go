package state

import (
	"encoding/binary"
	"math"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// The classes of background work in the schedule index, most urgent first. Their numbers are stored in keys and never
// change their meaning. Each class has several independent queues, its lanes.
const (
	// ClassRedundancy is the repair of a live block with fewer recorded copies than its replication factor (R). There
	// is one queue (lane) per number of copies. Copies on suspect nodes are included until an inventory finds them
	// missing, and copies on removed nodes until the block records are cleaned up.
	ClassRedundancy uint32 = 1
	// ClassMove is the move of copies that a rebalancing scan found on the wrong nodes. The queue number (lane) is the
	// number of copies on nodes that are eligible for placement.
	ClassMove uint32 = 2
	// ClassDelete is the deletion of a garbage or surplus copy, which its node has not yet acknowledged. There is one
	// queue (lane) per node.
	ClassDelete uint32 = 3
	// ClassCondemn is the decision to delete an unreferenced block, due when its grace period ends. It has a single
	// queue, lane 0.
	ClassCondemn uint32 = 4
	// ClassReap is the removal of a garbage block's record, once all nodes have acknowledged deleting their copies. It
	// has a single queue, lane 0.
	ClassReap uint32 = 5
	// ClassScrub is reserved for checking blocks that nobody reads.
	ClassScrub uint32 = 6

	// PausedNames is a bit in the mask of paused work classes, not a class of its own. While it is set, objects are
	// deleted only on a new request: not by a prefix job from an earlier recovery generation (IsPrefixJobPaused), by
	// trash expiry, or by a lifecycle rule.
	PausedNames uint32 = 7

	// pausedEnd bounds the pause bits that a metadata restore may set, and all pause bits below feature level 3.
	pausedEnd uint32 = 8

	// PausedLifecycle is a bit in the mask of paused work classes that stops only lifecycle rules.
	PausedLifecycle uint32 = 8

	// ClassCode is the erasure coding of a block that waits for a stripe. CodeLane selects the queue. The due-time
	// field holds the start of the wait, in elapsed time as recorded in the log. This class and the following ones need
	// feature level 3.
	ClassCode uint32 = 9
	// ClassRebuild is the reconstruction of a missing shard of a write-time, sealed or retiring stripe. The queue
	// number (lane) is the stripe's remaining redundancy, as an equivalent number of copies.
	ClassRebuild uint32 = 10
	// ClassRecode is the work for a stripe that is being retired or has blocks that no longer need it. In the queues
	// RecodeSoon and RecodeLater, the due-time field holds when the stripe was queued, in elapsed time as recorded in
	// the log.
	ClassRecode uint32 = 11
	// ClassSeal is the completion of a stripe that is under construction or has unverified parity. The queue (lane) is
	// SealLacking, SealComplete or SealBorn.
	ClassSeal uint32 = 12

	classEnd uint32 = 13

	// PausedConvert is a bit in the mask of paused work classes that stops the conversion of buckets
	// (stripe_convert.go). It needs feature level 4.
	PausedConvert uint32 = 13
)

// HeldByRestore are the classes that stay paused after the metadata was restored, until an
// operator resumes them: everything that deletes objects or blocks.
const HeldByRestore = 1<<ClassDelete | 1<<ClassCondemn | 1<<ClassReap | 1<<PausedNames

// IsPaused reports whether the settings pause a class of background work. class may also be a pause bit such as
// PausedNames.
func IsPaused(c *record.Cluster, class uint32) bool {
	return c.GetSettings().GetPausedClasses()>>class&1 == 1
}

// DueWork is one row of the schedule index: a pending background task for a block or stripe.
type DueWork struct {
	Class, Lane uint32
	Hash        protocol.Hash
	// Attempts is how many times this work has failed. Cause is the protocol.Kind of the last failure and Detail its
	// text.
	Attempts, Cause uint32
	Detail          string
	// DueUnixMs is when to try, by the clock of the proposer that set it; 0 means at once.
	// From feature level 2 on, ClassCondemn uses the time that the log has counted instead
	// (core_elapsed.go).
	DueUnixMs int64
}

// Place is a cursor into a work queue: a scan resumes after the row with this due time and hash. The zero Place is the
// start of the queue.
type Place struct {
	DueUnixMs int64
	Hash      protocol.Hash
}

// ListDueWork lists up to limit rows of a work queue (lane) that are due at time now, resuming from the cursor after.
// They are sorted by due time and then by hash, so work that was never postponed comes first. If now is math.MaxInt64,
// it also lists rows that are not due.
func ListDueWork(r Reader, class, lane uint32, now int64, after Place, limit int) ([]DueWork, error) {
	if now < 0 || limit <= 0 {
		return nil, nil
	}
	prefix := keyLane(class, lane)
	lower, upper := prefix, prefixEnd(prefix)
	if after != (Place{}) {
		lower = append(keyWork(work{class, lane}, after.DueUnixMs, after.Hash[:]), 0)
	}
	if now < math.MaxInt64 {
		upper = binary.BigEndian.AppendUint64(keyLane(class, lane), uint64(now)+1)
	}
	var out []DueWork
	err := scanWorkBetween(r, lower, upper, func(w DueWork) bool {
		out = append(out, w)
		return len(out) < limit
	})
	return out, err
}

// ListLanes lists the non-empty queues (lanes) of a class of background work, in ascending order. It needs one seek per
// queue.
func ListLanes(r Reader, class uint32) ([]uint32, error) {
	var lanes []uint32
	lower, upper := []byte{tableWork, byte(class)}, prefixEnd([]byte{tableWork, byte(class)})
	for lower != nil {
		var next []byte
		err := scanWorkBetween(r, lower, upper, func(w DueWork) bool {
			lanes = append(lanes, w.Lane)
			next = prefixEnd(keyLane(class, w.Lane))
			return false
		})
		if err != nil {
			return nil, err
		}
		lower = next
	}
	return lanes, nil
}

// ScanWork passes the rows of a class to fn until fn returns false. They are sorted by
// class, lane, due time and hash. Class 0 means all classes.
func ScanWork(r Reader, class uint32, fn func(w DueWork) bool) error {
	prefix := []byte{tableWork}
	if class != 0 {
		prefix = append(prefix, byte(class))
	}
	return scanWorkBetween(r, prefix, prefixEnd(prefix), fn)
}

func scanWorkBetween(r Reader, lower, upper []byte, fn func(w DueWork) bool) error {
	var failed error
	err := r.Scan(lower, upper, func(key, value []byte) bool {
		var w DueWork
		if w, failed = decodeWork(key, value); failed != nil {
			return false
		}
		return fn(w)
	})
	if err == nil {
		err = failed
	}
	return err
}

// FindWork returns a block's pending task in one work queue (lane), or false if there is none.
func FindWork(r Reader, h protocol.Hash, class, lane uint32) (DueWork, bool, error) {
	due, err := readDueTime(r, work{class, lane}, h[:])
	if err != nil {
		return DueWork{}, false, err
	}
	key := keyWork(work{class, lane}, due, h[:])
	value, ok, err := r.Get(key)
	if err != nil || !ok {
		return DueWork{}, false, err
	}
	w, err := decodeWork(key, value)
	return w, err == nil, err
}

// ListBlockWork lists a block's pending background tasks by class and queue, followed by those of its stripes.
func ListBlockWork(r Reader, h protocol.Hash) ([]DueWork, error) {
	b, ok, err := BlockRow(r, h)
	if err != nil || !ok {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	own, err := appendFoundWork(nil, r, h, impliedWork(b, thresholdsFor(cluster, h[:]).forBlock(b), nil))
	if err != nil {
		return nil, err
	}
	ofStripes, err := listStripeWork(r, b)
	return append(own, ofStripes...), err
}

func appendFoundWork(out []DueWork, r Reader, h protocol.Hash, works []work) ([]DueWork, error) {
	for _, implied := range works {
		w, ok, err := FindWork(r, h, implied.class, implied.lane)
		if err != nil {
			return nil, err
		}
		if ok {
			out = append(out, w)
		}
	}
	return out, nil
}

// BlockRow returns the record of a block; nil and false if it has none.
func BlockRow(r Reader, h protocol.Hash) (*record.Block, bool, error) {
	b := &record.Block{}
	ok, err := load(r, keyBlock(h[:]), b)
	if err != nil || !ok {
		return nil, false, err
	}
	return b, true, nil
}

// ScanBlocks passes up to limit block records with hashes above after to fn, in hash order,
// until fn returns false.
func ScanBlocks(r Reader, after protocol.Hash, limit int, fn func(h protocol.Hash, b *record.Block) bool) error {
	if limit <= 0 {
		return nil
	}
	lower, seen := append(keyBlock(after[:]), 0), 0
	return scanRowsBetween(r, lower, prefixEnd([]byte{tableBlocks}), func(key []byte, b *record.Block) bool {
		seen++
		return fn(protocol.Hash(key[1:]), b) && seen < limit
	})
}

// Nodes returns all nodes by number, also removed ones: Nodes()[i] is node i+1.
func Nodes(r Reader) ([]*record.Node, error) { return readNodes(r) }

// FindNode returns the node with this number, or nil if there was never one.
func FindNode(r Reader, id protocol.NodeID) (*record.Node, error) {
	n := &record.Node{}
	if found, err := load(r, keyNode(uint32(id)), n); err != nil || !found {
		return nil, err
	}
	return n, nil
}
