package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// invariants are tested in this order. Each relies on those before it.
var invariants = []struct {
	name  string
	check func(*world) error
}{
	{"hold contents", checkHoldContents},
	{"phases", checkPhases},
	{"floors", checkFloors},
	{"drops", checkDrops},
	{"nodes", checkNodes},
	{"references", checkReferences},
	{"stripes", checkStripes},
	{"schedule", checkSchedule},
	{"critical", checkCritical},
	{"mirror", checkMirror},
	{"layout", checkLayout},
	{"kept layouts", checkKeptLayouts},
	{"sweeps", checkSweeps},
	{"marks", checkMarks},
	{"objects", checkObjects},
	{"uploads", checkUploads},
	{"pages", checkPages},
	{"jobs", checkJobs},
	{"sessions", checkSessions},
	{"trash", checkTrash},
	{"versions", checkVersions},
	{"imports", checkImports},
	{"buckets", checkBuckets},
	{"deleted buckets", checkDeletedBuckets},
	{"settings", checkSettings},
	{"lifecycles", checkLifecycles},
	{"attributes", checkAttributes},
	{"prefix jobs", checkPrefixJobs},
	{"pending copies", checkPendingCopies},
	{"usage", checkUsage},
	{"tag index", checkTagIndex},
	{"feeds", checkFeeds},
	{"webhooks", checkWebhooks},
	{"audit rows", checkAuditRows},
	{"audit summaries", checkAuditSummaries},
	{"join tokens", checkJoinTokens},
	{"keys", checkKeys},
	{"identities", checkIdentities},
	{"owners", checkOwnerUsage},
	{"senders", checkSenders},
	{"holds", checkHolds},
	{"locks", checkLocks},
	{"auto settings", checkAutoSettings},
	{"encryption", checkEncryption},
	{"snapshots", checkSnapshots},
	{"published", checkPublished},
	{"forks", checkForks},
	{"spans", checkSpans},
	{"shadows", checkShadows},
	{"inline content", checkInline},
	{"dates", checkDates},
	{"codes", checkCodes},
	{"stripe counts", checkStripeCounts},
	{"conversions", checkConversions},
	{"counters", checkCounters},
}

// Check tests every invariant on r, and returns an error that names the first broken one. Its memory does not grow
// with the table: it reads large tables several times, so r must not change. An error of r ends it.
func Check(r Reader) error { return CheckInSteps(r, func(int) {}) }

// CheckSteps returns the names of the steps of Check.
func CheckSteps() []string {
	names := []string{"rows"}
	for _, invariant := range invariants {
		names = append(names, invariant.name)
	}
	return names
}

// CheckInSteps is Check, and calls begin before each step with its index in CheckSteps.
func CheckInSteps(r Reader, begin func(step int)) error {
	return checkWithin(r, maxDecodedBytes, begin)
}

func checkWithin(r Reader, maxDecoded int, begin func(step int)) error {
	begin(0)
	w, err := readWorld(r, maxDecoded)
	if err != nil || PresentVersion(w.cluster).IsZero() {
		return err
	}
	for i, invariant := range invariants {
		begin(i + 1)
		if broken := invariant.check(w); broken != nil || w.err != nil {
			return cmp.Or(w.err, broken)
		}
	}
	return nil
}

// brokenInvariant returns the error for an invariant that does not hold.
func brokenInvariant(invariant, format string, args ...any) error {
	return fmt.Errorf("state: invariant %s: %s", invariant, fmt.Sprintf(format, args...))
}

// checkPhases checks that a block is live if and only if it is referenced or in a stripe. A block marked for deletion
// (condemned) lists neither copies nor deletions of surplus copies (drops). Only such a block lists nodes whose delete
// is pending. Each list is sorted and has no duplicate nodes.
func checkPhases(w *world) error {
	for b := range w.blocks.all {
		condemned := b.row.Phase == record.Block_CONDEMNED
		switch {
		case b.row.Phase < record.Block_LIVE || b.row.Phase > record.Block_CONDEMNED:
			return brokenInvariant("phases", "block %x has phase %d", b.key, b.row.Phase)
		case (b.row.Phase == record.Block_LIVE) != (b.row.Refs > 0 || len(b.row.Stripes) > 0):
			return brokenInvariant("phases", "block %x is %s with %d references", b.key, phaseName(b.row.Phase), b.row.Refs)
		case condemned && len(b.row.Copies)+len(b.row.Drops) > 0:
			return brokenInvariant("phases", "block %x is condemned and has copies or drops", b.key)
		case !condemned && len(b.row.Pending) > 0:
			return brokenInvariant("phases", "block %x is %s and has pending nodes", b.key, phaseName(b.row.Phase))
		}
		if !isAscending(heldNodes(b.row.Copies)) || !isAscending(heldNodes(b.row.Drops)) || !isAscending(b.row.Pending) {
			return brokenInvariant("phases", "block %x lists a node twice or out of order", b.key)
		}
		if err := checkLevels(b.row); err != nil {
			return brokenInvariant("phases", "block %x %v", b.key, err)
		}
	}
	return nil
}

func isAscending(list []uint32) bool {
	for i := 1; i < len(list); i++ {
		if list[i-1] >= list[i] {
			return false
		}
	}
	return true
}

// checkFloors checks that no stored version is above the current log version. It also checks that no pending deletion
// of a copy is above its block's floor, the lowest version accepted for write acknowledgements (reclamation.md, Why it
// holds, 2). Recorded copies may be below the floor, because raising it affects only later acknowledgements.
func checkFloors(w *world) error {
	present := PresentVersion(w.cluster)
	if watermark := VersionFromPB(w.cluster.Watermark); present.Less(watermark) || present.Less(VersionFromPB(w.cluster.First)) {
		return brokenInvariant("floors", "the reap watermark %s or the generation's first version %s is above the current version %s",
			watermark, VersionFromPB(w.cluster.First), present)
	}
	for b := range w.blocks.all {
		floor := VersionFromPB(b.row.Floor)
		if floor.IsZero() || present.Less(floor) {
			return brokenInvariant("floors", "block %x has floor %s at version %s", b.key, floor, present)
		}
		for _, c := range b.row.Copies {
			if HeldVersion(c).IsZero() || present.Less(HeldVersion(c)) {
				return brokenInvariant("floors", "block %x counts a copy at %s, present %s", b.key, HeldVersion(c), present)
			}
		}
		for _, d := range b.row.Drops {
			if floor.Less(HeldVersion(d)) {
				return brokenInvariant("floors", "block %x drops at %s above its floor %s", b.key, HeldVersion(d), floor)
			}
		}
	}
	return nil
}

// checkDrops checks nodes that have both a recorded copy of a block and an unacknowledged delete (drop) for it. The
// copy's version must be at least the delete's, so that the delete cannot remove it (reclamation.md, Why it holds, 3).
func checkDrops(w *world) error {
	for b := range w.blocks.all {
		for _, d := range b.row.Drops {
			at, counted := findHeld(b.row.Copies, d.Node)
			if counted && HeldVersion(b.row.Copies[at]).Less(HeldVersion(d)) {
				return brokenInvariant("drops", "block %x counts node %d at %s and drops it at %s",
					b.key, d.Node, HeldVersion(b.row.Copies[at]), HeldVersion(d))
			}
		}
	}
	return nil
}

// checkNodes checks that nodes are numbered from 1 without gaps, and each identity leads to
// its node. The cluster's lists of suspect nodes and of nodes that are away match the
// nodes' rows. Block records name only nodes that the log has admitted.
func checkNodes(w *world) error {
	if uint32(len(w.nodes)) != w.cluster.LastNode || w.identities.count != len(w.nodes) {
		return brokenInvariant("nodes", "%d nodes and %d identities where %d were numbered", len(w.nodes), w.identities.count, w.cluster.LastNode)
	}
	rows := make([]*record.Node, len(w.nodes))
	for i, n := range w.nodes {
		rows[i] = n.row
		if id := binary.BigEndian.Uint32(n.key); id != uint32(i+1) || n.row.Incarnation == 0 {
			return brokenInvariant("nodes", "node %d stands at place %d, incarnation %d", id, i+1, n.row.Incarnation)
		}
		if known, ok := w.identities.find(n.row.Identity); !ok || !bytes.Equal(known, n.key) {
			return brokenInvariant("nodes", "identity %x does not lead to node %d", n.row.Identity, i+1)
		}
	}
	if !slices.EqualFunc(suspects(rows), w.cluster.Suspects, func(x, y *record.Suspect) bool {
		return x.Node == y.Node && VersionFromPB(x.Below) == VersionFromPB(y.Below)
	}) {
		return brokenInvariant("nodes", "the cluster's list of suspects is not what the nodes say")
	}
	if !slices.Equal(awayNodes(rows), w.cluster.Away) {
		return brokenInvariant("nodes", "the cluster's list of nodes that are away is not what the nodes say")
	}
	for b := range w.blocks.all {
		for _, named := range [][]uint32{heldNodes(b.row.Copies), heldNodes(b.row.Drops), b.row.Pending} {
			if len(named) > 0 && (named[0] == 0 || named[len(named)-1] > w.cluster.LastNode) {
				return brokenInvariant("nodes", "block %x names nodes %v of %d", b.key, named, w.cluster.LastNode)
			}
		}
	}
	return nil
}

// checkLayout checks that every partition names the same number of distinct nodes, and only
// nodes that may hold blocks.
func checkLayout(w *world) error {
	if w.layout.LayoutVersion != w.cluster.LayoutVersion {
		return brokenInvariant("layout", "it is of version %d; the cluster is at %d", w.layout.LayoutVersion, w.cluster.LayoutVersion)
	}
	if err := checkOwnTables(w); err != nil {
		return err
	}
	return checkTable(w, w.layout.Table, int(w.layout.Width))
}

func checkTable(w *world, table []byte, width int) error {
	if len(table) != protocol.Partitions*width*placeSize {
		return brokenInvariant("layout", "a table of width %d has %d bytes", width, len(table))
	}
	// partition[i] is the last partition so far that names node i+1. It serves to find a
	// partition that names a node twice. Partitions count from 1 here, and 0 means none.
	partition := make([]int, len(w.nodes))
	for place := range len(table) / placeSize {
		id := binary.BigEndian.Uint32(table[place*placeSize:])
		if id == 0 || id > uint32(len(w.nodes)) || !isPlaceable(w.nodes[id-1].row) || partition[id-1] == place/width+1 {
			return brokenInvariant("layout", "partition %d names node %d, which is listed twice or may not hold blocks", place/width, id)
		}
		partition[id-1] = place/width + 1
	}
	return nil
}

// checkReferences checks that the references of objects (live or in the trash), open
// uploads and jobs, counted per hash, equal the reference counts of the block records.
func checkReferences(w *world) error {
	key, surplus := findImbalance(func(add addAmount) {
		var key []byte
		count := func(hash []byte, redundancy uint32, references int64) {
			key = binary.BigEndian.AppendUint32(append(key[:0], hash...), redundancy)
			add(key, references)
		}
		countHeldReferences(w, count)
		for b := range w.blocks.all {
			count(b.key, 0, -int64(b.row.Refs-ownReferences(b.row)))
			for _, l := range b.row.Levels {
				count(b.key, l.Redundancy, -int64(l.Refs))
			}
		}
	})
	if surplus == 0 {
		return nil
	}
	hash, redundancy := key[:protocol.HashSize], binary.BigEndian.Uint32(key[protocol.HashSize:])
	b, found := w.blocks.find(hash)
	if !found {
		return brokenInvariant("references", "block %x is referenced but has no record", hash)
	}
	return brokenInvariant("references", "block %x counts %d references, by redundancy %v; those held with redundancy %d differ by %+d",
		hash, b.Refs, b.Levels, redundancy, surplus)
}

// countHeldReferences counts all references to blocks. Small objects, and the jobs that release their references, have
// their block lists in their own rows. Large objects and staged uploads have them in separate rows (pages). References
// that a job has already released are subtracted.
func countHeldReferences(w *world, count func(hash []byte, redundancy uint32, references int64)) {
	countFirst := func(blocks *pb.Blocks, first uint64, redundancy uint32, sign int64) {
		for i := range min(first, uint64(len(blocks.GetHashes())/protocol.HashSize)) {
			count(hashAt(blocks.Hashes, int(i)), redundancy, sign)
		}
	}
	const all = ^uint64(0)
	eachObject(w, func(o *record.Object) { countFirst(o.Blocks, all, o.Redundancy, 1) })
	for p := range w.pages.all {
		countFirst(p.row.Blocks, all, p.row.Redundancy, 1)
	}
	for j := range w.allJobs {
		countFirst(j.row.Blocks, all, j.row.Redundancy, 1)
		countFirst(j.row.Blocks, j.row.Cursor, j.row.Redundancy, -1)
		if len(j.row.Upload) == 0 {
			continue
		}
		for p := range w.pages.withPrefix(j.row.Upload) {
			if j.row.Cursor <= p.row.FirstBlock {
				break
			}
			countFirst(p.row.Blocks, j.row.Cursor-p.row.FirstBlock, p.row.Redundancy, -1)
		}
	}
}

// checkCounters checks that the counters that apply maintains equal a recount.
func checkCounters(w *world) error {
	counted, err := Recount(w.r)
	if err != nil {
		return err
	}
	kept, err := w.cluster.Counters.MarshalVT()
	if err != nil {
		return err
	}
	again, err := counted.MarshalVT()
	if err == nil && !bytes.Equal(kept, again) {
		return brokenInvariant("counters", "the stored counters are %v, but a recount gives %v", w.cluster.Counters, counted)
	}
	return err
}

// checkLevels checks how a record counts its references by redundancy: in ascending order,
// each replication factor once and none with zero references. Their sum is at most the number of
// all references.
func checkLevels(b *record.Block) error {
	last := uint32(0)
	for _, l := range b.Levels {
		if l.Redundancy <= last || l.Redundancy > protocol.MaxRedundancy && protocol.Code(l.Redundancy).Check() != nil || l.Refs == 0 {
			return fmt.Errorf("counts %d references of redundancy %d after %d", l.Refs, l.Redundancy, last)
		}
		last = l.Redundancy
	}
	if own := ownReferences(b); own > b.Refs {
		return fmt.Errorf("has %d references and %d that ask for a redundancy of their own", b.Refs, own)
	}
	return nil
}
