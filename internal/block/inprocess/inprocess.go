// Package inprocess lets a client reach the blockservers of its own process without a socket. `ashlar server` gives the
// same [Table] to its blockservers and to the client of its gateway. The blockservers read shards from each other in
// the same way.
//
// A direct call is a fast path for requests that succeed. After any error the client sends the same request over HTTP.
// So refusals, degraded reads and the repair of bad copies have one implementation.
//
// Invariants, by name:
//   - No more rights. A node serves only a caller whose certificate it would accept on a connection, and who needs no
//     access token (pass).
//   - Same acknowledgements. An in-process put passes the same checks of registration, version, space and memory as one
//     over HTTP, and its acknowledgement gets the same MAC.
//   - The caller verifies. A node stores the data of an in-process put without hashing it, and the caller verifies the
//     data of a get.
package inprocess

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/network/connpair"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Caller identifies an in-process client, with the information that its TLS connection and HTTP headers would otherwise
// carry.
type Caller struct {
	Cluster protocol.ID
	// Trust has the client's certificate; nil means no TLS.
	Trust *trust.Source
	// Request is the id of the client's operation, for the log; it may be empty.
	Request string
	// IsNode marks the calls of another blockserver, to which background work does not yield.
	IsNode bool
}

// Block is a block to store.
type Block struct {
	Hash      protocol.Hash
	Version   protocol.Version
	PlainSize int
	// Frames is the zstd form. The caller must know that it decodes to bytes with this hash.
	Frames []byte
	// PageHashes go into the block file's index for verified range reads. Without them, the file gets no index.
	PageHashes blockindex.Hashes
	// Index, unless it is nil, is the same for all copies of these Frames.
	Index *blockindex.Shared
	// IsPiece marks the block as a shard of a stripe, like protocol.HeaderForm. But the acknowledgement includes the
	// checksum of the compressed bytes only if Form is set, which must be the checksum of Frames.
	IsPiece bool
	Form    protocol.Form
	// Shard is the value of protocol.HeaderShard. If it is set, the acknowledgement always includes the checksum of the
	// compressed bytes.
	Shard string
	// Warm asks the blockserver to favor the block in the page cache, like protocol.HeaderWarm.
	Warm bool
	// Pass is the client's block access token; empty if it has none.
	Pass string
}

// Node is a blockserver in this process. Its methods are safe for concurrent use. They take no context, because a disk
// that hangs cannot be interrupted: a caller that stops waiting must leave its buffer to the call. That buffer is
// charged to the blockserver. If it were charged to the client's memory budget, one such disk would stop all puts.
type Node interface {
	// Put stores b, and returns the acknowledgement once it is durable. It does not change b.Frames.
	Put(from Caller, b Block) (*pb.Ack, error)
	// Get appends the stored zstd frames of a block to dst. They are not verified.
	Get(from Caller, h protocol.Hash, dst []byte) ([]byte, error)
	// GetRange reads the response to blockindex.HeaderRange into dst, which must be empty. If the file has no index, it
	// does the same as Get, and isRange is false.
	GetRange(from Caller, h protocol.Hash, r blockindex.Range, dst []byte) (body []byte, isRange bool, err error)
}

// Await runs call in a goroutine, and returns its result; done is false if call failed. The only error is
// UnknownOutcome, if ctx ends first. In that case call is still running, so its buffer must never return to a pool.
func Await(ctx context.Context, call func() ([]byte, error)) (body []byte, done bool, err error) {
	var got []byte
	ended := make(chan error, 1)
	go func() {
		var err error
		got, err = call()
		ended <- err
	}()
	select {
	case failed := <-ended:
		return got, failed == nil, nil
	case <-ctx.Done():
		return nil, false, protocol.Errorf(protocol.UnknownOutcome, "the disk has not responded: %w", ctx.Err())
	}
}

// Table has the nodes of a process by their advertised addresses. The zero Table is empty, and a nil one stays so. It is
// safe for concurrent use.
type Table struct {
	mu    sync.RWMutex
	nodes map[string]Node
	pairs connpair.Table
	// clientTrust has the certificate of the client that was last opened with this table.
	clientTrust atomic.Pointer[trust.Source]
}

// SetClientTrust is called by the client, so that its process can give it another certificate.
func (t *Table) SetClientTrust(s *trust.Source) {
	if t != nil {
		t.clientTrust.Store(s)
	}
}

// ClientTrust returns the certificate of the client; nil before one was opened.
func (t *Table) ClientTrust() *trust.Source { return t.clientTrust.Load() }

// Pairs returns the connections of the process's metaservers; nil if t is nil.
func (t *Table) Pairs() *connpair.Table {
	if t == nil {
		return nil
	}
	return &t.pairs
}

// Add makes n the node at an address. n must be comparable.
func (t *Table) Add(address string, n Node) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.nodes == nil {
		t.nodes = map[string]Node{}
	}
	t.nodes[address] = n
}

// Remove removes n, unless another node has its address by now.
func (t *Table) Remove(address string, n Node) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.nodes[address] == n {
		delete(t.nodes, address)
	}
}

// Find returns the node at an address, or nil.
func (t *Table) Find(address string) Node {
	if t == nil {
		return nil
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.nodes[address]
}
