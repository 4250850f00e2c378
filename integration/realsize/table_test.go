//go:build scenarios

package realsize

import (
	"bytes"
	"encoding/binary"
	"math/big"
	"math/bits"
	"sort"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The first bytes of keys, as in docs/internals/formats.md.
const tableBlocks, tableCluster, tableNodes, tableStripes = 'b', 'c', 'n', 'x'

const blockSize = protocol.DefaultBlockSize

// content computes the rows of a cluster whose blocks are all on their wanted nodes. Blocks and stripes are
// numbered in the order of their keys.
type content struct {
	// code is 0 for copies.
	code protocol.Code
	// wanted has the nodes of each partition.
	wanted  [][]uint32
	version protocol.Version
	// blocks and stripes are counts for one partition.
	blocks, stripes uint64
	// toPiece and toBlock are inverse factors. They scatter the pieces of a stripe over all hashes.
	toPiece, toBlock uint64
}

func newContent(code protocol.Code, wanted [][]uint32, files uint64, v protocol.Version) *content {
	width := uint64(len(wanted[0]))
	c := &content{code: code, wanted: wanted, version: v, blocks: files / width / protocol.Partitions}
	if code == 0 {
		return c
	}
	c.stripes, c.blocks = c.blocks, c.blocks*width
	all := new(big.Int).SetUint64(c.blocks * protocol.Partitions)
	for c.toPiece = uint64(float64(all.Uint64()) * 0.6180339887); ; c.toPiece++ {
		if inverse := new(big.Int).ModInverse(new(big.Int).SetUint64(c.toPiece), all); inverse != nil {
			c.toBlock = inverse.Uint64()
			return c
		}
	}
}

// filesPerPlace is how many files a node holds for each of its partitions.
func (c *content) filesPerPlace() uint64 {
	if c.code != 0 {
		return c.stripes
	}
	return c.blocks
}

func (c *content) scatter(n, factor uint64) uint64 {
	high, low := bits.Mul64(n, factor)
	return bits.Rem64(high, low, c.blocks*protocol.Partitions)
}

func (c *content) rowsPerPartition(table byte) uint64 {
	switch table {
	case tableBlocks:
		return c.blocks
	case tableStripes:
		return c.stripes
	}
	return 0
}

const partitionSpan = 1 << state.StripeIDRandomBits

// position spreads the rows of each partition evenly. It is the id of a stripe, or the beginning of a hash.
func position(n, perPartition uint64) uint64 {
	return n/perPartition*partitionSpan + n%perPartition*(partitionSpan/perPartition) + 1
}

func (c *content) key(table byte, n uint64) []byte {
	key := append(make([]byte, 0, 1+protocol.HashSize), table)
	key = binary.BigEndian.AppendUint64(key, position(n, c.rowsPerPartition(table)))
	if table == tableBlocks {
		// The planner chooses a source by the lowest bits of the position, so these must look random.
		key[8] = byte(n*0x9e3779b97f4a7c15>>56) | 2
		key[8] ^= key[8] >> 7
		return key[:cap(key)]
	}
	return key
}

// seek returns the number of the first row at or after a key.
func (c *content) seek(key []byte) uint64 {
	var padded [8]byte
	copy(padded[:], key[1:])
	at, each := binary.BigEndian.Uint64(padded[:]), c.rowsPerPartition(key[0])
	near := at/partitionSpan*each + min(at%partitionSpan/(partitionSpan/each), each-1)
	return near + uint64(sort.Search(2, func(i int) bool {
		n := near + uint64(i)
		return n >= each*protocol.Partitions || bytes.Compare(c.key(key[0], n), key) >= 0
	}))
}

func (c *content) value(table byte, n uint64) ([]byte, error) {
	if table == tableStripes {
		return c.stripe(n).MarshalVT()
	}
	return c.block(n).MarshalVT()
}

func (c *content) held(node uint32) *record.Held {
	return &record.Held{Node: node, Generation: c.version.Generation, Counter: c.version.Counter}
}

func (c *content) nodeOfPiece(stripe, at uint64) uint32 {
	nodes := c.wanted[stripe/c.stripes]
	return nodes[(stripe+at)%uint64(len(nodes))]
}

func (c *content) block(n uint64) *record.Block {
	b := &record.Block{Phase: record.Block_LIVE, PlainSize: blockSize, StoredSize: blockSize}
	if c.code == 0 {
		b.Refs = 1
		for _, node := range c.wanted[n/c.blocks] {
			b.Copies = append(b.Copies, c.held(node))
		}
		return b
	}
	piece, width := c.scatter(n, c.toPiece), uint64(c.code.Pieces())
	stripe, at := piece/width, piece%width
	node := c.nodeOfPiece(stripe, at)
	b.Copies = []*record.Held{c.held(node)}
	b.Stripes = []*record.StripeLink{{
		Stripe: position(stripe, c.stripes), Code: uint32(c.code), State: pb.StripeState_STRIPE_STATE_SEALED,
		Partition: uint32(stripe / c.stripes), Position: uint32(at), Node: node,
	}}
	if int(at) < c.code.Data() {
		b.Refs, b.Levels = 1, []*record.Level{{Redundancy: uint32(c.code), Refs: 1}}
	}
	return b
}

var form = protocol.FormOf(nil)

func (c *content) stripe(n uint64) *record.Stripe {
	s := &record.Stripe{Code: uint32(c.code), State: pb.StripeState_STRIPE_STATE_SEALED, Partition: uint32(n / c.stripes)}
	width := uint64(c.code.Pieces())
	for at := range width {
		piece := &record.Piece{
			Hash: c.key(tableBlocks, c.scatter(n*width+at, c.toBlock))[1:], Size: blockSize, Use: pb.PieceUse_PIECE_USE_NEEDED,
			Node: c.nodeOfPiece(n, at), Generation: c.version.Generation, Counter: c.version.Counter,
		}
		if int(at) < c.code.Data() {
			piece.Form = form[:]
		}
		s.Pieces = append(s.Pieces, piece)
	}
	return s
}

// addCounts gives the rows of an empty cluster those counts of the content that background work uses.
func (c *content) addCounts(cluster *record.Cluster, nodes []*record.Node) {
	n, stripes := cluster.Counters, c.stripes*protocol.Partitions
	n.LiveBlocks = c.blocks * protocol.Partitions
	for _, wanted := range c.wanted {
		for _, id := range wanted {
			nodes[id-1].Copies += c.filesPerPlace()
			nodes[id-1].CopiesStoredBytes += c.filesPerPlace() * blockSize
			n.CountedCopies += c.filesPerPlace()
		}
	}
	if c.code == 0 {
		n.ReferencedByCopies[len(c.wanted[0])] = n.LiveBlocks
		return
	}
	byStrength := func(count uint64) []uint64 { return append(make([]uint64, c.code.Parity()+1), count) }
	n.CodedBlocks, n.ParityBlocks = stripes*uint64(c.code.Data()), stripes*uint64(c.code.Parity())
	n.SealedStripes, n.StripesByLack, n.StripesByStrength = stripes, []uint64{stripes}, byStrength(stripes)
	cluster.Codes[0].Stripes = stripes
	for _, node := range nodes {
		node.StripesByStrength = byStrength(node.Copies)
	}
}

// overlay reads the written rows, and the content where none is written. No scenario deletes a row of the content.
type overlay struct {
	written state.Reader
	content *content
	// rows and seeks count what was read.
	rows, seeks int
}

func (o *overlay) Get(key []byte) ([]byte, bool, error) {
	o.rows++
	o.seeks++
	value, found, err := o.written.Get(key)
	if found || err != nil || o.content.rowsPerPartition(key[0]) == 0 {
		return value, found, err
	}
	n := o.content.seek(key)
	if !bytes.Equal(o.content.key(key[0], n), key) {
		return nil, false, nil
	}
	value, err = o.content.value(key[0], n)
	return value, true, err
}

func (o *overlay) Scan(lower, upper []byte, fn func(key, value []byte) bool) (failed error) {
	o.seeks++
	more := true
	pass := func(key, value []byte) bool {
		o.rows++
		more = fn(key, value)
		return more
	}
	table := lower[0]
	end := o.content.rowsPerPartition(table) * protocol.Partitions
	if end == 0 {
		return o.written.Scan(lower, upper, pass)
	}
	next := o.content.seek(lower)
	passContentBelow := func(limit []byte) bool {
		for ; more && failed == nil && next < end; next++ {
			key := o.content.key(table, next)
			if order := bytes.Compare(key, limit); order > 0 {
				break
			} else if order < 0 {
				var value []byte
				value, failed = o.content.value(table, next)
				pass(key, value)
			}
		}
		return more
	}
	if err := o.written.Scan(lower, upper, func(key, value []byte) bool { return passContentBelow(key) && pass(key, value) }); err != nil {
		return err
	}
	passContentBelow(upper)
	return failed
}
