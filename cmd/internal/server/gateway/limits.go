package gateway

import (
	"cmp"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/pacing/memlimit"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

const (
	// memoryPerConn is the request memory per connection from which the default connection limit is derived. It allows
	// more connections than concurrent downloads, because many are idle.
	memoryPerConn = 128 << 10
	// minConns is the lowest default connection limit, however few files the process may open.
	minConns = 16
	// baseMemory is the memory needed besides requests and the cache: for the SDK's buffers and the Go runtime.
	baseMemory = 192 << 20
	// keptMemory is the memory for requests that other roles do not take from the gateway.
	keptMemory = 128 << 20
	// budgetShare is Limits.Memory divided by the most that blocks on their way to the blockservers may take.
	budgetShare = 8
	// blocksPerBudget is the memory that blockservers need for each byte of that budget: three copies, and space for reads.
	blocksPerBudget = 4
)

// Limits bound a gateway's memory use and connections.
type Limits struct {
	// Memory is for requests in progress, and Cache for blocks that are read again, in bytes.
	Memory, Cache int64
	// Conns bounds the connections of S3 clients, and ConnsPerAddress those from one IP address. ConnsPerAddress is
	// high because all clients may come through one proxy. Behind a trusted proxy, it bounds each client's concurrent
	// requests instead.
	Conns, ConnsPerAddress int
}

// taken returns the memory that the gateway cannot have: that of the other roles, and what all roles share.
func (r Resources) taken() int64 { return r.Reserved + memlimit.Limit(r.Memory).Shared() }

// FitCache returns a default size of the cache, or less if the process has little memory.
func (r Resources) FitCache(size int64) int64 {
	return min(size, max(r.Memory-r.taken(), r.Memory/4)/8)
}

// Fit fills the zero fields of l, except Cache, with defaults derived from the process's memory and file limits. It
// refuses values that exceed those limits.
func (r Resources) Fit(l Limits) (Limits, error) {
	if l.Memory != 0 && l.Memory < s3.MinMemory {
		return l, protocol.Errorf(protocol.InvalidArgument, "--max-memory must be at least %s", text.Size(s3.MinMemory))
	}
	if need := r.FullLoad(l) - r.taken(); l.Memory != 0 && need > r.Memory {
		return l, protocol.Errorf(protocol.InvalidArgument,
			"one and a half times --max-memory and the cache need %s, but this process may use %s; lower --max-memory or --cache, or raise the limit of the process (cgroup, ulimit or GOMEMLIMIT)",
			text.Size(uint64(need)), text.Size(uint64(r.Memory)))
	}
	if l.Conns < 0 || l.ConnsPerAddress < 0 {
		return l, protocol.Errorf(protocol.InvalidArgument, "--max-connections and --max-connections-per-address must not be negative")
	}
	// A quarter of the file descriptors is reserved for connections to the cluster.
	conns := max(r.Files-r.Files/4-connlimit.MaxGuests, minConns)
	if int64(l.Conns) > conns {
		return l, protocol.Errorf(protocol.InvalidArgument,
			"--max-connections must be at most %d, because this process may open %d files; raise that with `ulimit -n`, or LimitNOFILE in systemd", conns, r.Files)
	}
	alone := max(min(s3.DefaultMaxMemory, (r.Memory-l.Cache)/2), s3.MinMemory)
	l.Memory = cmp.Or(l.Memory, min(alone, max((r.Memory-l.Cache-r.taken())/2, keptMemory)))
	l.Conns = cmp.Or(l.Conns, int(min(conns, l.Memory/memoryPerConn)))
	l.ConnsPerAddress = cmp.Or(l.ConnsPerAddress, l.Conns-l.Conns/8)
	return l, nil
}

// MaxMemoryBudget returns how far the memory budget of the gateway's client may grow with the cluster, in bytes.
func (r Resources) MaxMemoryBudget(l Limits) int64 {
	if r.SharedBlocks == 0 {
		return l.Memory / budgetShare
	}
	return min(l.Memory/budgetShare, r.SharedBlocks/blocksPerBudget)
}

// FullLoad returns the memory that all roles need at full load, in bytes. Uncollected heap garbage and socket buffers
// add 50 % to that of requests.
func (r Resources) FullLoad(l Limits) int64 { return l.Memory + l.Memory/2 + l.Cache + r.taken() }

// HeapTarget returns the memory that Go's garbage collector should stay below, in bytes.
func (r Resources) HeapTarget(l Limits) int64 {
	// A cgroup's memory limit also covers socket buffers, which can reach half of the memory for transfers.
	sockets := l.Memory / 8 * 3
	return min(l.Memory+l.Memory/4+l.Cache+r.taken()+baseMemory, r.MaxHeap()-sockets)
}

// MaxHeap returns the memory that the Go runtime may have. The rest is for direct writes, the program's code and the kernel.
func (r Resources) MaxHeap() int64 {
	return r.Memory - r.Memory/10 - memlimit.Limit(r.Memory).DirectWrites()
}
