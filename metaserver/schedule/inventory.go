package schedule

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Walk is the result of comparing one page of a node's file list (inventory) with the block records.
type Walk struct {
	// Orders are sent to the scanned node, and Elsewhere to other nodes. Commands are proposed to the Raft log.
	Orders    []*pb.Order
	Elsewhere []NodeOrders
	Commands  []*record.Command
	// Open is how many copies the block records expect on the node that this page of its file list did not confirm. A
	// suspect node stays suspect until there are none.
	Open int
	// Upto is the last hash that this call has compared. The next call continues after it.
	Upto protocol.Hash
	// Skipped is a hash range that ends at Upto and is still to be compared, or nil.
	Skipped *Run
	// Waits is the highest version among the orphaned files that cannot be deleted until the garbage collection
	// watermark passes their version; zero if there are none.
	Waits protocol.Version
	// Strays counts the orphaned files in this page of the node's file list: those neither recorded as copies nor
	// covered by a pending delete.
	Strays int
	// NeedHeaders are the block files that the node listed only by name, and whose headers must be fetched for
	// CompareHeaders.
	NeedHeaders []protocol.Hash
	// LacksSpace says that a file which may be on a missing disk is not replaced, because no node has space for it.
	LacksSpace bool
}

// CompareInventory compares one page of a node's inventory with the records
// (reclamation.md, Stray). The page lists the files of the node with hashes in (from, to].
//
// If a recorded copy is missing from the node's file list, or is bad, the node is ordered to verify it. The node must
// touch (verify and raise the version of) every suspect copy, and every copy whose version is lower than recorded, as
// after a disk rollback. If the node runs without one of its disks, an unlisted suspect copy may be on that disk. Then
// another copy is made, and the suspect one stays in the block record.
//
// The node listed its files before the metadata r was read, so it may have added or removed files since. That does no
// harm: a verify order finds a new file, and all other orders are conditional on file versions.
func CompareInventory(r state.Reader, obs Observation, node protocol.NodeID, page *pb.InventoryPage, from, to protocol.Hash) (Walk, error) {
	return compareInventory(r, obs, node, page, from, func(w *walker) ([]*pb.InventoryItem, error) {
		return page.GetItems(), w.findMissingCopies(page.GetItems(), from, to)
	})
}

// CompareHeaders is like CompareInventory, for the headers of selected block files, in any order. Files that are not
// listed are not treated as missing.
func CompareHeaders(r state.Reader, obs Observation, node protocol.NodeID, page *pb.InventoryPage) (Walk, error) {
	return compareInventory(r, obs, node, page, protocol.Hash{}, func(w *walker) ([]*pb.InventoryItem, error) {
		w.out.Upto = LastHash()
		return page.GetItems(), nil
	})
}

// CompareScrubbed is like CompareHeaders, for file headers that the scrub read some time ago. It checks only recorded,
// non-suspect copies: other files may have been deleted since, and the regular inventory finds those that remain.
func CompareScrubbed(r state.Reader, obs Observation, node protocol.NodeID, page *pb.InventoryPage) (Walk, error) {
	return compareInventory(r, obs, node, page, protocol.Hash{}, func(w *walker) ([]*pb.InventoryItem, error) {
		w.out.Upto, w.onlyTrusted = LastHash(), true
		return page.GetItems(), nil
	})
}

// compareInventory compares the files that findMissing returns, above from and up to the hash that it puts into Walk.Upto.
func compareInventory(
	r state.Reader, obs Observation, node protocol.NodeID, page *pb.InventoryPage, from protocol.Hash, findMissing func(*walker) ([]*pb.InventoryItem, error),
) (Walk, error) {
	pic, err := readPlanningState(r)
	if err != nil {
		return Walk{}, err
	}
	obs.Limits = obs.Limits.withDefaults()
	w := &walker{planningState: pic, obs: obs, node: uint32(node), unchangedBelow: state.VersionFromPB(page.GetUnchangedBelow())}
	files, err := findMissing(w)
	if err != nil {
		return Walk{}, err
	}
	for _, item := range files {
		h, err := protocol.HashFromBytes(item.GetHash())
		if err != nil {
			return Walk{}, err
		}
		if h.Compare(from) <= 0 || h.Compare(w.out.Upto) > 0 {
			continue
		}
		if err := w.planFile(h, item); err != nil {
			return Walk{}, err
		}
	}
	w.flush()
	numberOrders(w.out.Orders)
	return w.out, w.failed
}

type walker struct {
	planningState
	obs   Observation
	node  uint32
	out   Walk
	drops []*record.NodeBlock
	// unchangedBelow comes from the node's file list: no block file with a lower version was written since the node
	// registered.
	unchangedBelow protocol.Version
	onlyTrusted    bool
}

// maxWalkBlocks bounds the block records that one call compares with a page of a node's file list.
const maxWalkBlocks = 4 * protocol.MaxInventoryPage

// findMissingCopies looks for recorded copies that are missing from items, a page of the node's file list. It sets
// w.out.Upto to the last hash that it covers.
func (w *walker) findMissingCopies(items []*pb.InventoryItem, from, to protocol.Hash) error {
	w.out.Upto = to
	at, seen := 0, 0
	return state.ScanBlocks(w.r, from, maxWalkBlocks+1, func(h protocol.Hash, b *record.Block) bool {
		if h.Compare(to) > 0 {
			return false
		}
		if seen++; seen > maxWalkBlocks {
			return false
		}
		if seen == maxWalkBlocks {
			w.out.Upto = h
		}
		for at < len(items) && bytes.Compare(items[at].Hash, h[:]) < 0 {
			at++
		}
		if at == len(items) || !bytes.Equal(items[at].Hash, h[:]) {
			w.verifyOrRecopy(h, b)
		}
		return true
	})
}

// verifyOrRecopy orders the node to verify a recorded copy. If the copy may be on a missing disk, the block is
// re-replicated instead.
func (w *walker) verifyOrRecopy(h protocol.Hash, b *record.Block) {
	c := copyOn(b, w.node)
	if c == nil {
		return
	}
	w.out.Open++
	trusted := w.isTrusted(c)
	n := w.obs.node(w.node)
	if trusted || n == nil || !n.Missing || !w.recopySuspect(h, b, n) {
		w.addOrder(h, w.newVerifyOrder(h, b, c))
	}
}

// recopySuspect re-replicates a block whose unconfirmed (suspect) copy may be on a missing disk. If the block belongs
// on the node and the node is not full, the node makes the copy on another of its disks, and that copy counts as
// confirmed. Otherwise another node makes a copy, until the block has enough confirmed copies.
//
// The copy on the missing disk stays in the block record. So when the block is eventually deleted, the node must
// acknowledge the delete, and also deletes the old file if the disk returns. recopySuspect returns false if it cannot
// copy the block.
func (w *walker) recopySuspect(h protocol.Hash, b *record.Block, n *Node) bool {
	if seats := w.seatsOn(b, w.node); len(seats) > 0 {
		return w.remakePiece(h, b, seats[0], n)
	}
	sources := w.sources(h, b)
	if b.GetPhase() != record.Block_LIVE || len(sources) == 0 || w.isPaused(state.ClassRedundancy) {
		return false
	}
	var targets []*Node
	if w.isWanted(h, b, w.node) {
		targets = append(targets, n)
	}
	isShort := w.countTrustedCopies(b) < w.redundancy(b)
	if isShort {
		for _, id := range w.listRepairNodes(&w.obs, h, b) {
			if other := w.obs.node(id); other != nil && other.Reachable && !other.Missing {
				targets = append(targets, other)
			}
		}
	}
	isUrgent := w.isOnLastCopy(&w.obs, b)
	if target := w.chooseRecopyTarget(h, targets, isUrgent); target != nil {
		w.orderRecopy(h, b, target, isUrgent)
	} else if isShort && len(targets) > 0 {
		w.out.LacksSpace = true
	}
	return true
}

// chooseRecopyTarget returns the first node that has space, or nil. An urgent block may use a reserve, and last that of a
// node which refuses clients. Such nodes take turns, because any may have used up its reserve.
func (w *walker) chooseRecopyTarget(h protocol.Hash, targets []*Node, isUrgent bool) *Node {
	if at := slices.IndexFunc(targets, func(n *Node) bool { return !n.lacksSpace() }); at >= 0 {
		return targets[at]
	}
	if !isUrgent || len(targets) == 0 {
		return nil
	}
	if at := slices.IndexFunc(targets, func(n *Node) bool { return !n.Full || w.obs.isInFlight(h, uint32(n.ID)) }); at >= 0 {
		return targets[at]
	}
	return targets[scramble(w.version.Counter^seedOf(h))%uint64(len(targets))]
}

// remakePiece orders this node to recreate a shard that may be on one of its missing disks.
func (w *walker) remakePiece(h protocol.Hash, b *record.Block, s seat, n *Node) bool {
	if w.isPaused(state.ClassRebuild) {
		return false
	}
	if n.lacksSpace() && !w.isLastShard(&w.obs, s) {
		w.out.LacksSpace = true
		return false
	}
	o := w.newMakeOrder(&w.obs, s, b, w.node, true)
	if len(o.Sources) == 0 && o.Recipe == nil {
		return false
	}
	w.addOrder(h, o)
	return true
}

// orderRecopy orders a copy on the scanned node or on another.
func (w *walker) orderRecopy(h protocol.Hash, b *record.Block, n *Node, isUrgent bool) {
	id := uint32(n.ID)
	if w.obs.isInFlight(h, id) {
		return
	}
	o := w.newCopyOrder(h, b, w.sourcesOf(&w.obs, b, id, seedOf(h)), isUrgent)
	if id == w.node {
		w.addOrder(h, o)
		return
	}
	at := slices.IndexFunc(w.out.Elsewhere, func(batch NodeOrders) bool { return batch.Node == n.ID })
	if at < 0 {
		at = len(w.out.Elsewhere)
		w.out.Elsewhere = append(w.out.Elsewhere, NodeOrders{Node: n.ID, Address: n.Address})
	}
	w.out.Elsewhere[at].Orders = append(w.out.Elsewhere[at].Orders, o)
}

// addOrder adds an order for the node, unless another order for the same copy is in flight.
func (w *walker) addOrder(h protocol.Hash, o *pb.Order) {
	if !w.obs.isInFlight(h, w.node) {
		w.out.Orders = append(w.out.Orders, o)
	}
}

// planFile decides what to do about one block file in the node's file list.
func (w *walker) planFile(h protocol.Hash, item *pb.InventoryItem) error {
	b, found, err := state.BlockRow(w.r, h)
	if err != nil {
		return err
	}
	if !found {
		b = nil
	}
	v := state.VersionFromPB(item.Version)
	c := copyOn(b, w.node)
	if w.onlyTrusted && (c == nil || !w.isTrusted(c)) {
		return nil
	}
	if c != nil {
		w.checkCountedCopy(h, b, c, item)
		return nil
	}
	// Leave a file to its pending delete only if the block does not need it. The delete can be delayed for a long time:
	// after a restore, it waits for the very repair that needs this file.
	if _, due := owedDelete(b, w.node); due && !w.needsDroppedFile(&w.obs, h, b, w.node) {
		return nil // the schedule index has this delete
	}
	if item.State == stateListed {
		w.out.NeedHeaders = append(w.out.NeedHeaders, h)
		return nil
	}
	w.out.Strays++
	switch b.GetPhase() {
	case record.Block_LIVE, record.Block_UNREFERENCED:
		w.claimOrDrop(h, b)
	default:
		if v.Less(w.floor(b)) {
			if state.MayDelete(w.cluster) {
				w.addOrder(h, newDeleteOrder(h, w.floor(b)))
			}
			return nil
		}
		w.out.Waits = w.out.Waits.Max(v)
	}
	return nil
}

// checkCountedCopy checks whether a file in the node's file list confirms the recorded copy. A listing proves less than
// a write acknowledgement: the file may not be durable yet, and the disk's acknowledgement counter would not reveal its
// loss in a later rollback. So the node must touch a suspect copy, that is, verify it and raise its version, which
// clears the suspicion. A listing has no checksums of the stored encoding, because they require reading the whole file.
func (w *walker) checkCountedCopy(h protocol.Hash, b *record.Block, c *record.Held, item *pb.InventoryItem) {
	due := state.VersionFromPB(w.planningState.node(w.node).GetInventoryDue())
	open := state.VersionFromPB(item.Version).Less(state.HeldVersion(c)) || state.HeldVersion(c).Less(due) && !w.hasSurvived(item, state.HeldVersion(c))
	switch {
	case item.State == stateListed:
		isStoredAgain := func(s seat) bool { return state.PieceVersion(s.piece()) != state.HeldVersion(c) }
		if state.HasPieceOn(b, w.node) && slices.ContainsFunc(w.seatsOn(b, w.node), isStoredAgain) {
			w.out.NeedHeaders = append(w.out.NeedHeaders, h)
		}
		if !w.isTrusted(c) {
			w.out.Open++
		}
	case item.State != stateGood:
		w.verifyOrRecopy(h, b)
	case state.HasPieceOn(b, w.node):
		w.checkPiece(h, b, item, open)
	case open:
		w.out.Open++
		w.addOrder(h, w.newCopyOrder(h, b, w.sources(h, b), w.isOnLastCopy(&w.obs, b)))
	}
}

// hasSurvived reports whether a listed file confirms a suspect copy without being verified again: the node has only
// lost disks, and this file is unchanged (reclamation.md, LostDisk).
func (w *walker) hasSurvived(item *pb.InventoryItem, counted protocol.Version) bool {
	return w.planningState.node(w.node).GetOnlyLostDisks() && state.VersionFromPB(item.Version) == counted && counted.Less(w.unchangedBelow)
}

// checkPiece orders the node to verify a shard against the checksum of its stored encoding, and to raise the file's
// version. It does so for a suspect shard, and for one whose file differs from the record in version or size: a client
// may have stored the block again in another encoding.
func (w *walker) checkPiece(h protocol.Hash, b *record.Block, item *pb.InventoryItem, open bool) {
	seats, changed := w.seatsOn(b, w.node), false
	for _, s := range seats {
		piece := s.piece()
		differs := state.VersionFromPB(item.Version) != state.PieceVersion(piece) || len(piece.Form) > 0 && item.StoredSize != piece.Size
		open = open || !state.IsTrustedPiece(w.cluster, piece) && (differs || !w.hasSurvived(item, state.PieceVersion(piece)))
		changed = changed || differs
	}
	if open {
		w.out.Open++
	}
	if len(seats) > 0 && (open || changed) {
		// A rewritten file may match only one of the block's two stripes. Take the shard with the oldest version:
		// orders for the matching stripe would never resolve the other one.
		oldest := slices.MinFunc(seats, func(x, y seat) int { return state.PieceVersion(x.piece()).Compare(state.PieceVersion(y.piece())) })
		w.addOrder(h, w.newMakeOrder(&w.obs, oldest, b, w.node, false))
	}
}

// In an inventory, a file is good if its header is valid, and listed if its header was not read.
const (
	stateGood   = "good"
	stateListed = "listed"
)

// claimOrDrop handles an orphaned file of a live or unreferenced block. The node is ordered to verify and acknowledge
// the file, so that it is recorded as a copy. If no copy is needed on this node, the file is dropped instead.
func (w *walker) claimOrDrop(h protocol.Hash, b *record.Block) {
	if w.isWanted(h, b, w.node) || !w.canDrop(&w.obs, h, b, w.node) {
		if !w.isPaused(state.ClassRedundancy) {
			w.addOrder(h, w.newCopyOrder(h, b, w.sources(h, b), w.isOnLastCopy(&w.obs, b)))
		}
		return
	}
	if !w.isPaused(state.ClassMove) && !w.obs.isInFlight(h, w.node) {
		w.drops = append(w.drops, &record.NodeBlock{Hash: h[:], Node: w.node})
	}
}

func (w *walker) sources(h protocol.Hash, b *record.Block) []string {
	return w.sourcesOf(&w.obs, b, w.node, seedOf(h))
}

func (w *walker) flush() {
	for size := w.obs.Limits.Batch; len(w.drops) > 0; {
		n := min(size, len(w.drops))
		w.out.Commands = append(w.out.Commands, &record.Command{Body: &record.Command_Drop{Drop: &record.Drop{Items: w.drops[:n]}}})
		w.drops = w.drops[n:]
	}
}

// PlanVerification makes orders to verify copies that may be corrupt, for example because a reader got bad bytes. It
// skips copies that are not in the block records, copies with an order in flight, and unreachable nodes. refs must be
// sorted.
func PlanVerification(r state.Reader, obs Observation, refs []Ref) ([]NodeOrders, error) {
	pic, err := readPlanningState(r)
	if err != nil {
		return nil, err
	}
	var out []NodeOrders
	for i := range obs.Nodes {
		n := &obs.Nodes[i]
		if !n.Reachable {
			continue
		}
		batch := NodeOrders{Node: n.ID, Address: n.Address}
		for _, ref := range refs {
			if ref.Node != n.ID || obs.isInFlight(ref.Hash, uint32(n.ID)) {
				continue
			}
			b, _, err := state.BlockRow(r, ref.Hash)
			if err != nil {
				return nil, err
			}
			if c := copyOn(b, uint32(n.ID)); c != nil {
				batch.Orders = append(batch.Orders, pic.newVerifyOrder(ref.Hash, b, c))
			}
		}
		if len(batch.Orders) > 0 {
			numberOrders(batch.Orders)
			out = append(out, batch)
		}
	}
	return out, pic.failed
}

// newVerifyOrder returns an order to verify a recorded copy. A copy is trusted if it was acknowledged after the node
// last registered its disks, so it cannot be on a missing disk. The order identifies that registration, because the
// node may register again before the order arrives.
func (p *planningState) newVerifyOrder(h protocol.Hash, b *record.Block, c *record.Held) *pb.Order {
	o := &pb.Order{
		Kind: pb.OrderKind_ORDER_KIND_VERIFY, Hash: h[:], Version: state.VersionToPB(state.HeldVersion(c)),
		Trusted: p.isTrusted(c), Incarnation: p.node(c.Node).GetIncarnation(),
	}
	if seats := p.seatsOn(b, c.Node); len(seats) > 0 {
		o.Form = seats[0].piece().Form
	}
	return o
}

// CopiesToVerify lists the copies to verify after a node failed to copy or rebuild a block from other nodes. These are
// all recorded copies of the block and of the shards in the order's stripe descriptor, since one of those sources was
// bad.
func CopiesToVerify(r state.Reader, node protocol.NodeID, sent []*pb.Order, answers []*pb.OrderAnswer) ([]Ref, error) {
	var out []Ref
	orders := append([]*pb.Order(nil), sent...)
	for _, a := range answers {
		o := takeOrder(orders, a.GetId())
		if o == nil || !readsOtherNodes(o.Kind) || a.Outcome != pb.Outcome_OUTCOME_FAILED || !isSourceFailure(protocol.Kind(a.Kind)) {
			continue
		}
		hashes := [][]byte{o.Hash}
		for _, piece := range o.GetRecipe().GetPieces() {
			hashes = append(hashes, piece.Hash)
		}
		for _, hash := range hashes {
			h, err := protocol.HashFromBytes(hash)
			if err != nil {
				return nil, err
			}
			b, _, err := state.BlockRow(r, h)
			if err != nil {
				return nil, err
			}
			for _, c := range b.GetCopies() {
				if protocol.NodeID(c.Node) != node || o.Kind != pb.OrderKind_ORDER_KIND_COPY {
					out = append(out, Ref{h, protocol.NodeID(c.Node)})
				}
			}
		}
	}
	SortRefs(out)
	return slices.Compact(out), nil
}

// isSourceFailure reports whether a copy order failed because a node to copy from has no
// good bytes.
func isSourceFailure(k protocol.Kind) bool {
	switch k {
	case protocol.NotFound, protocol.HashMismatch, protocol.Quarantined, protocol.Corrupt, protocol.DataLost, protocol.SizeExceeded:
		return true
	}
	return false
}
