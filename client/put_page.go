package client

import (
	"cmp"
	"sync"

	"github.com/ashlar/ashlar/client/internal/blocks"
	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// block is one block of an object that is being put.
type block struct {
	offset int64
	size   int
	hash   protocol.Hash
	err    error
	// known is set if the metadata already has a record of the block. Such a block cannot join a new erasure-coded
	// stripe.
	known bool

	// page.mu protects these fields. stored is the compressed size, if the client knows it; the metaservers know the
	// size of a live block. claims are all write acknowledgements received so far. The running commit contains the
	// first claimsSent of them.
	stored     int
	claims     []protocol.Claim
	claimsSent int
	// pass is the token that proves that the client may read the block's bytes. It is empty if the client's key may
	// read every object.
	pass string
	// stripe is the erasure-coded stripe in which the put stored the block. It stays set even if the metaservers refuse
	// the stripe.
	stripe *writeTimeStripe
}

// page is one batch of an object's block list. It is sent in a commit, or appended to a staged upload.
type page struct {
	blocks []*block
	// copied lists the source objects of blocks that are copied by reference. mixed means that this batch has other
	// blocks too.
	copied []*pb.CopySource
	mixed  bool
	// transfers is done when every block has been stored, has been queued for an erasure-coded stripe, or has failed.
	transfers sync.WaitGroup
	reused    reusedBlocks
	// collector groups new blocks into erasure-coded stripes. It is nil if they are all replicated instead.
	collector *collector

	mu sync.Mutex
	// firstOf is the first block of each hash; only that one is uploaded.
	firstOf map[protocol.Hash]*block
	// stripes are the erasure-coded stripes sent with this batch of the block list, in place of write acknowledgements
	// for their blocks.
	stripes []*writeTimeStripe
	// strays are the write acknowledgements of orphaned data shards, whose stripes were not created.
	strays []protocol.Claim
	// committed is set once the commit has succeeded. Write acknowledgements that arrive later are reported separately.
	committed bool
}

func newPage() *page { return &page{firstOf: map[protocol.Hash]*block{}} }

func (pg *page) addBlock(pc *cut.Piece) *block {
	b := &block{offset: pc.Offset, size: len(pc.Plain)}
	pg.blocks = append(pg.blocks, b)
	return b
}

// setHash sets b's hash and reports whether b is the first block with that hash in this batch of the block list.
func (pg *page) setHash(b *block, h protocol.Hash) bool {
	pg.mu.Lock()
	defer pg.mu.Unlock()
	b.hash = h
	if pg.firstOf[h] != nil {
		return false
	}
	pg.firstOf[h] = b
	return true
}

// replaceClaims replaces b's write acknowledgements, and takes b's stored size and read token from the new ones.
func (pg *page) replaceClaims(b *block, claims []protocol.Claim) {
	pg.mu.Lock()
	defer pg.mu.Unlock()
	b.claims = claims
	for _, c := range claims {
		b.stored = int(c.StoredSize)
		b.pass = cmp.Or(c.Pass, b.pass)
	}
}

// toWire returns the page's blocks, every write acknowledgement received so far and the read tokens for the blocks, for
// a commit.
func (pg *page) toWire() (*pb.Blocks, []*pb.Claim, [][]byte) {
	pg.mu.Lock()
	defer pg.mu.Unlock()
	out := &pb.Blocks{
		Hashes:     make([]byte, 0, len(pg.blocks)*protocol.HashSize),
		PlainSizes: make([]uint32, 0, len(pg.blocks)), StoredSizes: make([]uint32, 0, len(pg.blocks)),
	}
	var claims []*pb.Claim
	var passes [][]byte
	for i, b := range pg.blocks {
		first := pg.firstOf[b.hash]
		stored := first.stored
		if stored == 0 {
			stored = first.size
		}
		blocks.AppendBlock(out, b.hash, uint32(b.size), uint32(stored))
		if first.pass != "" {
			passes = append(passes, make([][]byte, i-len(passes))...)
			passes = append(passes, []byte(first.pass))
		}
		if first != b {
			continue
		}
		b.claimsSent = min(len(b.claims), protocol.MaxClaimsPerBlock)
		for _, c := range b.claims[:b.claimsSent] {
			claims = append(claims, blocks.ClaimToWire(uint32(i), c))
		}
	}
	return out, claims, passes
}

// markCommitted marks this batch of the block list as committed, and returns the write acknowledgements that arrived
// too late for the commit.
func (pg *page) markCommitted() []protocol.Claim {
	pg.mu.Lock()
	defer pg.mu.Unlock()
	pg.committed = true
	late := pg.strays
	for _, b := range pg.firstOf {
		late = append(late, b.claims[min(b.claimsSent, len(b.claims)):]...)
		b.claims = nil
	}
	return late
}
