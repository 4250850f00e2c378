package estimate

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// referenceSample counts a scope's references to a sample of its blocks. The sampling probability only falls, so a
// block that is in the sample at the end has had all its references counted.
type referenceSample struct {
	sampler
	maxBlocks int
	blocks    map[hashPrefix]*referencedBlock
}

type hashPrefix [16]byte

func (h hashPrefix) sampleKey() uint64 { return binary.BigEndian.Uint64(h[:]) }

type referencedBlock struct {
	block
	// onDisk is the space of its copies, and its share of the parity of its stripes.
	onDisk float64
	// references counts those of the whole cluster, and inScope those that would be deleted.
	references, inScope uint64
	// outside counts the other references by their redundancy. It is nil if all references ask for the same.
	outside []redundancyCount
	// keptBy is the highest value of the references in the scope. besidesSnapshots is the highest that is not a snapshot.
	keptBy, besidesSnapshots uint8
	isInStripe               bool
}

type redundancyCount struct {
	redundancy uint32
	references int64
}

func newReferenceSample(maxBlocks int) *referenceSample {
	return &referenceSample{sampler: newSampler(), maxBlocks: maxBlocks, blocks: map[hashPrefix]*referencedBlock{}}
}

func (s *referenceSample) add(r *pb.BlockReference) error {
	if len(r.Hash) != protocol.HashSize || r.KeptBy < pb.KeptBy_KEPT_BY_CURRENT || r.KeptBy > pb.KeptBy_KEPT_BY_LOCK {
		return protocol.Errorf(protocol.Unsupported, "the leader lists a reference of kind %d to block %x, which this command cannot count; upgrade it",
			r.KeptBy, r.Hash)
	}
	hash := hashPrefix(r.Hash)
	if !s.keeps(hash.sampleKey(), r.PlainSize) {
		return nil
	}
	b := s.blocks[hash]
	if b == nil {
		b = newReferencedBlock(r)
		s.blocks[hash] = b
	}
	b.countReference(r)
	for len(s.blocks) > s.maxBlocks {
		s.sureWeight *= 2
		maps.DeleteFunc(s.blocks, func(h hashPrefix, b *referencedBlock) bool { return !s.keeps(h.sampleKey(), b.plain) })
	}
	return nil
}

func newReferencedBlock(r *pb.BlockReference) *referencedBlock {
	b := &referencedBlock{block: block{r.PlainSize, r.StoredSize}, isInStripe: len(r.Stripes) > 0}
	b.onDisk = float64(r.Copies) * fileSize(b.block)
	for _, s := range r.Stripes {
		b.onDisk += float64(s.Shards) * fileSize(block{s.ShardSize, s.ShardSize}) * float64(s.OwnSize) / float64(max(s.DataSize, 1))
	}
	if len(r.Counts) > 1 {
		for _, c := range r.Counts {
			b.outside = append(b.outside, redundancyCount{c.Redundancy, int64(c.References)})
		}
	}
	return b
}

func (b *referencedBlock) countReference(r *pb.BlockReference) {
	var references uint64
	for _, c := range r.Counts {
		references += c.References
	}
	// The count may change between pages. With the highest, a reference that was listed and then deleted hides no other.
	b.references = max(b.references, references)
	b.inScope++
	b.keptBy = max(b.keptBy, uint8(r.KeptBy))
	if r.KeptBy != pb.KeptBy_KEPT_BY_SNAPSHOT {
		b.besidesSnapshots = max(b.besidesSnapshots, uint8(r.KeptBy))
	}
	for i := range b.outside {
		if b.outside[i].redundancy == r.Redundancy {
			b.outside[i].references--
		}
	}
}

// findFreed returns the space that deleting the scope's references frees. A block that stays frees some too, if the
// remaining references ask for less redundancy.
func (b *referencedBlock) findFreed(clusterCopies uint32) float64 {
	if b.inScope >= b.references {
		return b.onDisk
	}
	var before, after demand
	for _, c := range b.outside {
		before.add(cmp.Or(c.redundancy, clusterCopies))
		if c.references > 0 {
			after.add(cmp.Or(c.redundancy, clusterCopies))
		}
	}
	if after == before || after == (demand{}) {
		return 0
	}
	return max(0, b.onDisk-after.countFiles(b.block, clusterCopies)*fileSize(b.block))
}

// demand is the highest replication factor and the strongest erasure code that the references to a block ask for.
type demand struct {
	copies uint32
	code   protocol.Code
}

// add must be called in ascending order of codes, because among those with equal parity the first one wins.
func (d *demand) add(redundancy uint32) {
	copies, code := state.SplitRedundancy(redundancy)
	d.copies = max(d.copies, copies)
	if code.Parity() > d.code.Parity() {
		d.code = code
	}
}

// countFiles returns the space of a block once background work has finished, as a multiple of its file's size.
func (d demand) countFiles(b block, clusterCopies uint32) float64 {
	switch {
	case d.code == 0:
		return float64(d.copies)
	case d.copies == 0 && b.stored >= protocol.MinCodedSize && b.stored <= protocol.MaxCodedSize:
		return float64(d.code.Pieces()) / float64(d.code.Data())
	}
	return float64(max(d.copies, clusterCopies, state.CopiesLike(d.code)))
}

// keptTotals is indexed by pb.KeptBy.
type keptTotals [pb.KeptBy_KEPT_BY_LOCK + 1]total

func (s *referenceSample) sumInto(u *Unique, clusterCopies uint32) {
	var count, unique, inStripes, shared total
	var kept, alsoKept keptTotals
	for _, b := range s.blocks {
		chance, freed := s.chanceOf(b.plain), b.findFreed(clusterCopies)
		if u.Snapshot != "" && b.besidesSnapshots != 0 {
			alsoKept[b.besidesSnapshots].add(freed, chance)
			freed = 0
		}
		count.add(1, chance)
		unique.add(freed, chance)
		kept[b.keptBy].add(freed, chance)
		shared.add(b.onDisk-freed, chance)
		if b.isInStripe {
			inStripes.add(freed, chance)
		}
	}
	u.Exact, u.Blocks, u.CountedBlocks = s.isComplete(), uint64(math.Round(count.sum)), uint64(len(s.blocks))
	u.Unique, u.KeptBy, u.InStripes, u.Shared = s.toBytes(unique), s.toKeptBy(kept), s.toBytes(inStripes), s.toBytes(shared)
	if u.Snapshot != "" {
		u.AlsoKeptBy = new(s.toKeptBy(alsoKept))
	}
}

func (s *referenceSample) toBytes(t total) DiskBytes {
	return DiskBytes{Bytes: uint64(math.Round(t.sum)), MarginBytes: uint64(s.marginOf(t, protocol.MaxRedundancy))}
}

func (s *referenceSample) toKeptBy(t keptTotals) KeptBy {
	return KeptBy{
		Current: s.toBytes(t[pb.KeptBy_KEPT_BY_CURRENT]), Uploads: s.toBytes(t[pb.KeptBy_KEPT_BY_UPLOAD]),
		Noncurrent: s.toBytes(t[pb.KeptBy_KEPT_BY_NONCURRENT]), Trash: s.toBytes(t[pb.KeptBy_KEPT_BY_TRASH]),
		Snapshots: s.toBytes(t[pb.KeptBy_KEPT_BY_SNAPSHOT]), Locks: s.toBytes(t[pb.KeptBy_KEPT_BY_LOCK]),
	}
}
