package client

import "sync/atomic"

// Stats counts what one call has transferred, or a client since Open.
type Stats struct {
	// BlocksSent counts uploaded blocks, each once whatever its number of copies.
	// BytesSent is the sum of their compressed sizes, for one copy.
	BlocksSent int64 `json:"blocks_sent"`
	BytesSent  int64 `json:"bytes_sent"`
	// BlocksDeduplicated counts blocks that needed no upload, because they were live or occurred earlier in the same
	// put. BytesDeduplicated is the sum of their uncompressed sizes.
	BlocksDeduplicated int64 `json:"blocks_deduplicated"`
	BytesDeduplicated  int64 `json:"bytes_deduplicated"`
	// BlocksFetched counts blocks read from a blockserver, BytesFetched the sum of their uncompressed sizes. A range of
	// a block counts as one block, with the size of the range.
	BlocksFetched int64 `json:"blocks_fetched"`
	BytesFetched  int64 `json:"bytes_fetched"`
	// BlocksCached counts blocks that a Reader found in memory (Config.CacheSize), or that another Reader was already
	// fetching. BytesCached is the sum of their uncompressed sizes.
	BlocksCached int64 `json:"blocks_cached,omitempty"`
	BytesCached  int64 `json:"bytes_cached,omitempty"`
	// BytesInline is the sum of the contents stored in metadata, read or written.
	BytesInline int64 `json:"bytes_inline"`
	// BytesCoded is the part of BytesSent that was committed in stripes, without their parity. BytesUncoded is the part
	// that was replicated, although its bucket has Bucket.CodeWrites.
	BytesCoded   int64   `json:"bytes_coded,omitempty"`
	BytesUncoded Uncoded `json:"bytes_uncoded,omitzero"`
}

// Uncoded counts compressed bytes by the reason why they were not erasure coded as they were written.
type Uncoded struct {
	// Size is for blocks below protocol.MinCodedSize or above protocol.MaxCodedSize.
	Size int64 `json:"size,omitempty"`
	// Tail is for blocks whose put had too few blocks of a similar size to fill a stripe.
	Tail int64 `json:"tail,omitempty"`
	// Known counts bytes that were replicated because the cluster already has a record of their block, though not one
	// that allows deduplication.
	Known int64 `json:"known,omitempty"`
	// Held counts bytes that were replicated because the metaservers accepted no erasure-coded writes, either from this
	// client or temporarily.
	Held int64 `json:"held,omitempty"`
	// Memory counts bytes that were replicated because no memory was available to buffer their erasure-coded stripe.
	Memory int64 `json:"memory,omitempty"`
	// Nodes is for stripes that needed a node which was down, full or too slow.
	Nodes int64 `json:"nodes,omitempty"`
	// Refused counts bytes that were replicated because the metaservers rejected their erasure-coded stripe at commit.
	Refused int64 `json:"refused,omitempty"`
}

// uncoded is the reason why a block was not erasure coded, with one value for each field of Uncoded. The value coded
// means that it was.
type uncoded int

const (
	coded uncoded = iota
	uncodedSize
	uncodedTail
	uncodedKnown
	uncodedHeld
	uncodedMemory
	uncodedNodes
	uncodedRefused
)

// counters is a Stats that many goroutines can add to. Everything is also added to
// parent.
type counters struct {
	parent *counters

	blocksSent, bytesSent, blocksSame, bytesSame, blocksFetched, bytesFetched, blocksCached, bytesCached, bytesInline atomic.Int64

	coding [uncodedRefused + 1]atomic.Int64
}

func (c *counters) addSent(n int) {
	for ; c != nil; c = c.parent {
		c.blocksSent.Add(1)
		c.bytesSent.Add(int64(n))
	}
}

func (c *counters) addDeduplicated(n int) {
	for ; c != nil; c = c.parent {
		c.blocksSame.Add(1)
		c.bytesSame.Add(int64(n))
	}
}

func (c *counters) addFetched(n int) {
	for ; c != nil; c = c.parent {
		c.blocksFetched.Add(1)
		c.bytesFetched.Add(int64(n))
	}
}

func (c *counters) addCached(n int) {
	for ; c != nil; c = c.parent {
		c.blocksCached.Add(1)
		c.bytesCached.Add(int64(n))
	}
}

func (c *counters) addInline(n int) {
	for ; c != nil; c = c.parent {
		c.bytesInline.Add(int64(n))
	}
}

func (c *counters) addCoding(why uncoded, n int) {
	for ; c != nil; c = c.parent {
		c.coding[why].Add(int64(n))
	}
}

func (c *counters) snapshot() Stats {
	return Stats{
		BlocksSent: c.blocksSent.Load(), BytesSent: c.bytesSent.Load(),
		BlocksDeduplicated: c.blocksSame.Load(), BytesDeduplicated: c.bytesSame.Load(),
		BlocksFetched: c.blocksFetched.Load(), BytesFetched: c.bytesFetched.Load(),
		BlocksCached: c.blocksCached.Load(), BytesCached: c.bytesCached.Load(),
		BytesInline: c.bytesInline.Load(), BytesCoded: c.coding[coded].Load(),
		BytesUncoded: Uncoded{
			Size: c.coding[uncodedSize].Load(), Tail: c.coding[uncodedTail].Load(), Known: c.coding[uncodedKnown].Load(),
			Held: c.coding[uncodedHeld].Load(), Memory: c.coding[uncodedMemory].Load(), Nodes: c.coding[uncodedNodes].Load(),
			Refused: c.coding[uncodedRefused].Load(),
		},
	}
}
