package estimate

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// fileSystemBlock is the unit in which ext4 and XFS give space to a file.
	fileSystemBlock = 4096
	// These are the bytes of metadata on one metaserver: for an object without its name, for each use of a block, and
	// for a block with its copies or its part of a stripe.
	objectMetadata     = 150
	referenceMetadata  = 36
	blockMetadata      = 84
	codedBlockMetadata = 238
	// usualMetaservers is the assumed number of metaservers if the replication factor is at least that high. Smaller
	// clusters have one.
	usualMetaservers = 3
)

// Result is what `ashlar estimate -o json` prints.
type Result struct {
	Objects uint64 `json:"objects"`
	Bytes   uint64 `json:"bytes"`
	// Unread counts the files, folders and buckets that could not be read to their end.
	Unread      int           `json:"unread"`
	Copies      int           `json:"copies"`
	Code        protocol.Code `json:"code"`
	Metaservers int           `json:"metaservers"`
	// Ways has one entry for each chunking method, the simplest first.
	Ways []Outcome `json:"ways"`
}

// Outcome is the estimate for one chunking method.
type Outcome struct {
	Cut Way `json:"cut"`
	// Blocks counts the distinct blocks, and SampledBlocks those that the other numbers come from.
	Blocks        uint64 `json:"blocks"`
	SampledBlocks uint64 `json:"sampled_blocks"`
	// UniqueBytes is the total size of the distinct blocks, and StoredBytes their size after compression. Both exclude
	// objects stored inline in the metadata.
	UniqueBytes uint64 `json:"unique_bytes"`
	StoredBytes uint64 `json:"stored_bytes"`
	WithCopies  Space  `json:"with_copies"`
	WithCode    Space  `json:"with_code"`
}

// Space is what data takes on all disks.
type Space struct {
	Bytes uint64 `json:"bytes"`
	// MetadataBytes is the part of Bytes that is on the metaservers, with inline objects.
	MetadataBytes uint64 `json:"metadata_bytes"`
	// MarginBytes bounds the sampling error of Bytes. It is 0 if all blocks were counted.
	MarginBytes uint64 `json:"margin_bytes"`
}

func (r *run) sumUp() Result {
	result := Result{Objects: r.objects.Load(), Bytes: r.bytes.Load(), Unread: r.unread, Copies: r.Copies, Code: r.Code, Metaservers: 1}
	if r.Copies >= usualMetaservers {
		result.Metaservers = usualMetaservers
	}
	ofObjects := result.Objects*objectMetadata + r.nameBytes.Load() + r.inlineBytes.Load()
	for i, s := range r.samples {
		m := model{
			sample: s, copies: float64(r.Copies), code: r.Code, metaservers: float64(result.Metaservers),
			ofObjects: float64(ofObjects + s.references*referenceMetadata),
		}
		result.Ways = append(result.Ways, m.findOutcome(ways[i]))
	}
	return result
}

// model computes the space usage from the sample of one chunking method.
type model struct {
	*sample
	copies, metaservers float64
	code                protocol.Code
	// ofObjects is the metadata on one metaserver that does not depend on the sample.
	ofObjects float64
}

func fileSize(b block) float64 {
	head := blockfile.Header{PlainSize: b.plain, StoredSize: b.stored, Indexed: b.plain >= blockindex.MinBlockSize}
	return math.Ceil(float64(head.FileSize())/fileSystemBlock) * fileSystemBlock
}

func (m model) findOutcome(way Way) Outcome {
	blocks := slices.SortedFunc(maps.Values(m.blocks), func(a, b block) int { return cmp.Or(cmp.Compare(a.stored, b.stored), cmp.Compare(a.plain, b.plain)) })
	var count, unique, stored float64
	var copies tally
	for _, b := range blocks {
		chance := m.chanceOf(b.plain)
		count, unique, stored = count+1/chance, unique+float64(b.plain)/chance, stored+float64(b.stored)/chance
		copies.add(m.copies*fileSize(b), m.metaservers*blockMetadata, chance)
	}
	return Outcome{
		Cut: way, Blocks: uint64(math.Round(count)), SampledBlocks: uint64(len(blocks)), UniqueBytes: uint64(unique), StoredBytes: uint64(stored),
		WithCopies: m.toSpace(copies, m.copies), WithCode: m.toSpace(m.tallyCoded(blocks), m.copiesOfUncoded()),
	}
}

// tally adds up the files and the metadata of blocks.
type tally struct {
	total
	metadata float64
	// doubt is an error margin in bytes, in addition to that from the sampling variance.
	doubt float64
}

func (t *tally) add(files, metadata, chance float64) {
	t.total.add(files+metadata, chance)
	t.metadata += metadata / chance
}

func (m model) toSpace(t tally, mostCopies float64) Space {
	ofObjects := m.metaservers * m.ofObjects
	return Space{
		Bytes: uint64(t.sum + ofObjects), MetadataBytes: uint64(t.metadata + ofObjects), MarginBytes: uint64(m.marginOf(t.total, mostCopies) + t.doubt),
	}
}

func (m model) copiesOfUncoded() float64 { return max(m.copies, float64(state.CopiesLike(m.code))) }

// tallyCoded estimates the space that blocks take once erasure coding has finished. blocks must be sorted by stored
// size.
func (m model) tallyCoded(blocks []block) (t tally) {
	for len(blocks) > 0 && blocks[0].stored < protocol.MinCodedSize {
		t.add(m.copiesOfUncoded()*fileSize(blocks[0]), m.metaservers*blockMetadata, m.chanceOf(blocks[0].plain))
		blocks = blocks[1:]
	}
	for len(blocks) > 0 {
		end, lane := 1, state.CodeLane(m.code, blocks[0].stored)
		for end < len(blocks) && state.CodeLane(m.code, blocks[end].stored) == lane {
			end++
		}
		m.tallyLane(&t, blocks[:end])
		blocks = blocks[end:]
	}
	return t
}

// tallyLane counts the blocks of one size class. Stripes form only within a class, and leftover blocks stay replicated.
func (m model) tallyLane(t *tally, lane []block) {
	k, count := float64(m.code.Data()), 0.0
	for _, b := range lane {
		count += 1 / m.chanceOf(b.plain)
	}
	// A parity block is as long as the longest of its stripe's k data blocks. longest is the expected value of that
	// length.
	var longest, below float64
	for _, b := range lane {
		upTo := below + 1/m.chanceOf(b.plain)/count
		longest, below = longest+fileSize(b)*(math.Pow(upTo, k)-math.Pow(below, k)), upTo
	}
	leftOver := math.Mod(count, k)
	if !m.isComplete() {
		leftOver = min(count, (k-1)/2)
		t.doubt += (k - 1) / 2 * m.copiesOfUncoded() * longest
	}
	uncoded, parity := leftOver/count, longest*float64(m.code.Parity())/k
	for _, b := range lane {
		file := fileSize(b)
		t.add(uncoded*m.copiesOfUncoded()*file+(1-uncoded)*(file+parity),
			m.metaservers*(uncoded*blockMetadata+(1-uncoded)*codedBlockMetadata), m.chanceOf(b.plain))
	}
}

// worthwhile is the fraction of space that content-defined chunking or erasure coding must save to be recommended,
// because both cost CPU and metadata.
const worthwhile = 0.1

// Choice is a chunking method, combined with replication or erasure coding.
type Choice struct {
	Cut   Way    `json:"cut"`
	Coded bool   `json:"coded"`
	Bytes uint64 `json:"bytes"`
}

// ChooseBest returns the simplest choice that no other beats by a worthwhile share.
func (r Result) ChooseBest() Choice {
	var choices []Choice
	for _, o := range r.Ways {
		choices = append(choices, Choice{o.Cut, false, o.WithCopies.Bytes})
	}
	for _, o := range r.Ways {
		choices = append(choices, Choice{o.Cut, true, o.WithCode.Bytes})
	}
	least := slices.MinFunc(choices, func(a, b Choice) int { return cmp.Compare(a.Bytes, b.Bytes) }).Bytes
	return choices[slices.IndexFunc(choices, func(c Choice) bool { return float64(c.Bytes)*(1-worthwhile) <= float64(least) })]
}
