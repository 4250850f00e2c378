package inventory

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Wrong is the kind of a problem that Verifier finds.
type Wrong string

// These are the kinds of problems.
const (
	// Missing means that the metadata records a copy, but the node has no file of the recorded version.
	Missing Wrong = "missing"
	// Corrupt means that the metadata records a copy, but the node's file is damaged.
	Corrupt Wrong = "corrupt"
	// Few means that the metadata itself records fewer copies than the block should have.
	Few Wrong = "few"
	// Many: a block has more copies than it should have.
	Many Wrong = "many"
	// Extra is an orphaned file: the metadata does not record it, and it is too old to belong to an upload in progress.
	Extra Wrong = "extra"
	// NoPiece means that the metadata itself shows this block as a missing shard of a complete (sealed) or retiring
	// stripe.
	NoPiece Wrong = "no-piece"
	// OtherForm: a stripe relies on a good file whose stored encoding (zstd frames) does not match the parity.
	OtherForm Wrong = "other-form"
)

// Finding is one problem.
type Finding struct {
	What Wrong         `json:"what"`
	Hash protocol.Hash `json:"hash"`
	// Node is the node that has the file. It is 0 if the problem concerns only the record.
	Node protocol.NodeID `json:"node,omitempty"`
	// Copies is the number of copies that the metadata records, and Wanted the number that the block should have.
	Copies int `json:"copies"`
	Wanted int `json:"wanted"`
}

// Sums says how much the Verifier has checked.
type Sums struct {
	// From and To are the metadata's log versions when the first and the last batch of block records were read.
	From protocol.Version `json:"from"`
	To   protocol.Version `json:"to"`
	// Blocks counts the records, and Files the files. Uploading counts the files that may belong to an upload in
	// progress. Aside counts quarantined files, which are no longer copies. Garbage counts copies of unreferenced
	// blocks that a suspect node lacks, as after a disk failure. Nothing needs them, so they are not repaired.
	Blocks    uint64 `json:"blocks"`
	Files     uint64 `json:"files"`
	Uploading uint64 `json:"uploading"`
	Aside     uint64 `json:"aside"`
	Garbage   uint64 `json:"garbage"`
}

// Verifier compares the metadata's block records with the files on the nodes, while both keep changing.
//
// The Verifier checks one hash range at a time. It reads the range's block records, then the nodes' file listings, and
// then the records again. If both reads record a copy at the same version, the copy must have existed in between
// (reclamation.md, What must always hold), so a file absent from the listing is really missing. Copies that changed
// between the two reads are ignored.
//
// A new block gets its last copies a moment after its object is committed. So a wrong
// number of copies is a problem only if it stays wrong for some seconds.
type Verifier struct {
	Records Records
	// Nodes are the nodes that respond. Copies on other nodes are not checked.
	Nodes map[protocol.NodeID]Source
	// Read: read every file and verify its hash, instead of checking only the header. It also verifies each shard
	// against the checksum of its stored encoding.
	Read bool
	// Found is called for each problem. Passed is called with the last hash of each range
	// that is done; it may be nil.
	Found  func(Finding)
	Passed func(protocol.Hash)
	// LeftOut, if set, is called for a node that fails, and Run continues without it.
	LeftOut func(protocol.NodeID, error)

	// asked has the Nodes that have not failed.
	asked map[protocol.NodeID]Source
	// doubtful has the blocks with a wrong number of copies that have to be checked again.
	doubtful map[protocol.Hash]Finding
}

const (
	// maxDoubtful limits how many blocks are checked again for their number of copies.
	// Further ones are reported at once.
	maxDoubtful = 1 << 17
	// maxRangeFiles is the number of files on one node at which a hash range is cut short, even if it has few block
	// records.
	maxRangeFiles = 2 * protocol.MaxInventoryPage
	// spareFiles is how many more files to request in a node's listing than the metadata expects in the hash range.
	spareFiles = 8
	// looksAgain is how many times a block with a wrong number of copies is rechecked. The backoff starts at
	// firstPause, and doubles each time.
	looksAgain = 3
	firstPause = time.Second
)

// readsAtOnce limits how many blocks are read from one node at the same time.
const readsAtOnce = 4

// Run checks everything once. Without LeftOut, it returns an error if any node has not
// listed all its files.
func (v *Verifier) Run(ctx context.Context) (sums Sums, err error) {
	v.doubtful, v.asked = map[protocol.Hash]Finding{}, maps.Clone(v.Nodes)
	var after protocol.Hash
	for {
		before, err := v.Records(ctx, after)
		if err != nil {
			return sums, err
		}
		forms := newFormCheck(before)
		files, end, err := v.listFiles(ctx, after, before, forms)
		if err != nil {
			return sums, err
		}
		now, version, err := v.readRecordsAgain(ctx, after, end, func(protocol.Hash) bool { return true })
		if err != nil {
			return sums, err
		}
		if sums.From.IsZero() {
			sums.From = pbversion.From(before.GetVersion())
		}
		sums.To = version
		v.checkRange(&sums, end, before, now, files)
		forms.report(now, files, v.Found)
		if v.Passed != nil {
			v.Passed(end)
		}
		if end == last {
			return sums, v.recheckDoubtful(ctx)
		}
		after = end
	}
}

// last is the highest hash.
var last = protocol.Hash(slices.Repeat([]byte{0xff}, protocol.HashSize))

// copyAt identifies a copy: a block on a node.
type copyAt struct {
	hash protocol.Hash
	node protocol.NodeID
}

// listFiles lists all nodes' files with hashes in (after, end]. end is where the batch of block records ends, or
// earlier if a node has too many files in that range.
func (v *Verifier) listFiles(
	ctx context.Context, after protocol.Hash, records *pb.BlockListAnswer, forms *formCheck,
) (all map[copyAt]*pb.InventoryItem, end protocol.Hash, err error) {
	pageEnd, expected := last, map[protocol.NodeID]int{}
	if len(records.GetNext()) > 0 {
		pageEnd = protocol.Hash(records.GetNext())
	}
	for _, b := range records.GetBlocks() {
		for _, c := range b.GetCopies() {
			expected[protocol.NodeID(c.GetNode())]++
		}
	}
	var mu sync.Mutex
	all, end = map[copyAt]*pb.InventoryItem{}, pageEnd
	listed := map[protocol.NodeID][]*pb.InventoryItem{}
	err = v.askNodes(ctx, func(node protocol.NodeID, source Source) error {
		items, reached, err := listRange(ctx, source, after, pageEnd, expected[node]+spareFiles)
		mu.Lock()
		defer mu.Unlock()
		if listed[node] = items; reached.Compare(end) < 0 {
			end = reached
		}
		return err
	})
	for node, items := range listed {
		listed[node] = slices.DeleteFunc(items, func(i *pb.InventoryItem) bool { return end.Compare(protocol.Hash(i.GetHash())) < 0 })
	}
	if err == nil && v.Read {
		err = v.askNodes(ctx, func(node protocol.NodeID, source Source) error {
			return readFiles(ctx, formReader{source, node, forms}, listed[node])
		})
	}
	for node := range v.asked {
		for _, i := range listed[node] {
			all[copyAt{protocol.Hash(i.GetHash()), node}] = i
		}
	}
	return all, end, err
}

// askNodes calls ask for all nodes at once, and leaves out those that fail.
func (v *Verifier) askNodes(ctx context.Context, ask func(protocol.NodeID, Source) error) error {
	nodes := slices.Sorted(maps.Keys(v.asked))
	failures := make([]error, len(nodes))
	var group sync.WaitGroup
	for i, node := range nodes {
		group.Go(func() { failures[i] = ask(node, v.asked[node]) })
	}
	group.Wait()
	for i, err := range failures {
		if err == nil {
			continue
		}
		if v.LeftOut == nil || ctx.Err() != nil {
			return protocol.Errorf(protocol.KindOf(err), "the inventory of node %s: %w", nodes[i], err)
		}
		delete(v.asked, nodes[i])
		v.LeftOut(nodes[i], err)
	}
	return nil
}

// listRange returns all of a source's files with hashes in (after, reached], and possibly later ones. It requests only
// slightly more than expected: in a large cluster a node has a small share of a range, and each file costs a seek.
func listRange(ctx context.Context, source Source, after, end protocol.Hash, expected int) (items []*pb.InventoryItem, reached protocol.Hash, err error) {
	for len(items) < maxRangeFiles {
		var page *pb.InventoryPage
		if s, ok := source.(*served); ok {
			page, err = s.listUpTo(ctx, after, min(max(expected-len(items), len(items)-expected, spareFiles), protocol.MaxInventoryPage))
		} else {
			page, err = source.List(ctx, after)
		}
		if items = append(items, page.GetItems()...); err != nil || len(page.GetNext()) == 0 {
			return items, end, err
		}
		if after = protocol.Hash(page.GetNext()); end.Compare(after) <= 0 {
			return items, end, nil
		}
	}
	return items, after, nil
}

// readFiles reads the files from their node and marks the bad ones.
func readFiles(ctx context.Context, source Source, items []*pb.InventoryItem) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readsAtOnce)
	for _, i := range items {
		group.Go(func() error {
			_, err := source.ReadBlock(ctx, protocol.Hash(i.GetHash()))
			switch protocol.KindOf(err) {
			case protocol.Quarantined, protocol.Corrupt, protocol.HashMismatch, protocol.Disk:
				// Keep any other state that the node reported: it has already moved a quarantined file away.
				if i.State == "good" {
					i.State = "quarantined"
				}
			case protocol.NotFound:
				// The file was deleted after it was listed. The second read of the metadata shows whether the deletion
				// was legitimate.
				i.State = "gone"
			default:
				return err
			}
			return nil
		})
	}
	return group.Wait()
}

// readRecordsAgain reads the records with hashes above after, up to end, and returns those
// for which wanted returns true.
func (v *Verifier) readRecordsAgain(
	ctx context.Context, after, end protocol.Hash, wanted func(protocol.Hash) bool,
) (map[protocol.Hash]*pb.BlockInfoAnswer, protocol.Version, error) {
	out := map[protocol.Hash]*pb.BlockInfoAnswer{}
	for {
		page, err := v.Records(ctx, after)
		if err != nil {
			return nil, protocol.Version{}, err
		}
		for _, b := range page.GetBlocks() {
			if h := protocol.Hash(b.GetHash()); h.Compare(end) <= 0 && wanted(h) {
				out[h] = b
			}
		}
		if len(page.GetNext()) == 0 || end.Compare(protocol.Hash(page.GetNext())) <= 0 {
			return out, pbversion.From(page.GetVersion()), nil
		}
		after = protocol.Hash(page.GetNext())
	}
}

func (v *Verifier) checkRange(
	sums *Sums, end protocol.Hash, before *pb.BlockListAnswer, now map[protocol.Hash]*pb.BlockInfoAnswer, files map[copyAt]*pb.InventoryItem,
) {
	for _, b := range before.GetBlocks() {
		if end.Compare(protocol.Hash(b.GetHash())) < 0 {
			continue
		}
		sums.Blocks++
		if again := now[protocol.Hash(b.GetHash())]; again != nil {
			v.checkCopies(sums, b, again, files)
			v.checkCopyCount(b, again)
		}
	}
	known := map[copyAt]bool{}
	mention := func(b *pb.BlockInfoAnswer) {
		h := protocol.Hash(b.GetHash())
		for _, c := range slices.Concat(b.GetCopies(), b.GetDrops()) {
			known[copyAt{h, protocol.NodeID(c.GetNode())}] = true
		}
		for _, n := range b.GetPending() {
			known[copyAt{h, protocol.NodeID(n)}] = true
		}
	}
	for _, b := range before.GetBlocks() {
		mention(b)
	}
	for _, b := range now {
		mention(b)
	}
	for at, file := range files {
		sums.Files++
		if known[at] || file.GetState() == "gone" {
			continue
		}
		if file.GetState() == "quarantined" {
			sums.Aside++
			continue
		}
		floor := pbversion.From(before.GetFloor())
		if b := now[at.hash]; b != nil {
			floor = pbversion.From(b.GetFloor())
		}
		if pbversion.From(file.GetVersion()).Less(floor) {
			v.Found(Finding{What: Extra, Hash: at.hash, Node: at.node})
		} else {
			sums.Uploading++
		}
	}
}

// checkCopies checks the files of the copies that the metadata recorded both before and after the nodes' files were
// listed.
func (v *Verifier) checkCopies(sums *Sums, before, now *pb.BlockInfoAnswer, files map[copyAt]*pb.InventoryItem) {
	for _, c := range before.GetCopies() {
		node, version := protocol.NodeID(c.GetNode()), pbversion.From(c.GetVersion())
		same := func(o *pb.BlockCopy) bool {
			return o.GetNode() == c.GetNode() && pbversion.From(o.GetVersion()) == version
		}
		if v.asked[node] == nil {
			continue
		}
		f := Finding{Hash: protocol.Hash(before.GetHash()), Node: node, Copies: len(now.GetCopies()), Wanted: int(now.GetRedundancy())}
		file, counted := files[copyAt{f.Hash, node}], slices.IndexFunc(now.GetCopies(), same)
		switch {
		case file != nil && file.GetState() != "good" && file.GetState() != "gone":
			// A damaged file is a problem even if the metadata no longer records this copy.
			f.What = Corrupt
		case counted < 0, file.GetState() == "good" && !pbversion.From(file.GetVersion()).Less(version):
			continue
		case now.GetPhase() != "live" && !now.GetCopies()[counted].GetTrusted():
			// An unreferenced block's file may be absent only if the metadata already marks that copy as unverified.
			// Otherwise a new object could be deduplicated against the missing copy, without uploading the block.
			sums.Garbage++
			continue
		default:
			f.What = Missing
		}
		v.Found(f)
	}
}

// recheckDoubtful checks the doubtful blocks again, several times. It reports those whose
// number of copies stays wrong.
func (v *Verifier) recheckDoubtful(ctx context.Context) error {
	backoff := sleep.Backoff{First: firstPause}
	for n := range looksAgain {
		if len(v.doubtful) == 0 {
			break
		}
		if !backoff.Wait(ctx, n) {
			return protocol.Errorf(protocol.Canceled, "verify: %w", context.Cause(ctx))
		}
		still := map[protocol.Hash]Finding{}
		now, _, err := v.readRecordsAgain(ctx, protocol.Hash{}, last, func(h protocol.Hash) bool { _, doubtful := v.doubtful[h]; return doubtful })
		if err != nil {
			return err
		}
		for h, b := range now {
			if f := v.doubtful[h]; f == judgeCount(b) {
				still[h] = f
			}
		}
		v.doubtful = still
	}
	for _, h := range slices.SortedFunc(maps.Keys(v.doubtful), protocol.Hash.Compare) {
		v.Found(v.doubtful[h])
	}
	return nil
}

// checkCopyCount queues a block for a recheck if both reads of its metadata record show the same wrong number of
// copies, or show it as a missing shard of a stripe.
func (v *Verifier) checkCopyCount(before, now *pb.BlockInfoAnswer) {
	if f := judgeCount(now); f.What != "" && f == judgeCount(before) {
		if len(v.doubtful) < maxDoubtful {
			v.doubtful[f.Hash] = f
		} else {
			v.Found(f)
		}
	}
}

// judgeCount checks the number of copies in a block's metadata record, without looking at files. The result's What is
// empty if there is no problem.
func judgeCount(b *pb.BlockInfoAnswer) Finding {
	f := Finding{Hash: protocol.Hash(b.GetHash()), Copies: len(b.GetCopies()), Wanted: int(b.GetRedundancy())}
	switch ordinary := countOrdinaryCopies(b); {
	case b.GetPhase() != "live":
	case f.Copies < ordinary:
		f.What = Few
	case isLackingPiece(b):
		f.What = NoPiece
	case f.Copies-countPieceCopies(b) > ordinary:
		f.What = Many
	}
	return f
}
