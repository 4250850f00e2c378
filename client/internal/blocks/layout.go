package blocks

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// layoutAge is how old the cached layout (block placement table) must be before a failed request causes a refetch. An
// outdated layout costs time but never causes wrong results.
const layoutAge = time.Second

// Nodes change their states without a new layout version. So a layout in use is
// refreshed in the background: after quietAge if all nodes are up, after troubledAge
// if one is not, or is slow.
const (
	quietAge    = 30 * time.Second
	troubledAge = 3 * time.Second
)

// layout is a metaserver's response about which nodes store which blocks. It never changes.
type layout struct {
	response *pb.Layout
	nodes    map[protocol.NodeID]*pb.BlockNode
	fetched  time.Time
	// avoid lists the addresses of slow nodes, as sent in protocol.HeaderAvoid.
	avoid string
	// sawDelay: a node has responded late, so the leader may soon mark it as slow.
	sawDelay atomic.Bool
	// refreshing: a newer layout is being requested in the background.
	refreshing atomic.Bool
	// refused: a node has refused the client's access token, or the metaservers have refused a stripe, so a new layout
	// is needed.
	refused atomic.Bool
	// hasStripes is set if this layout was requested with the placement tables for erasure-coded stripes.
	hasStripes bool
	// mayBeMirror is set for two machines (mirror.go).
	mayBeMirror bool
}

func newLayout(a *pb.Layout, now time.Time) *layout {
	l := &layout{response: a, nodes: make(map[protocol.NodeID]*pb.BlockNode, len(a.GetNodes())), fetched: now, avoid: listSlow(a.GetNodes())}
	l.mayBeMirror = mayBeMirror(a)
	for _, n := range a.GetNodes() {
		l.nodes[protocol.NodeID(n.GetNode())] = n
	}
	return l
}

// partition returns the first 12 bits of a hash (pb.Layout).
func partition(h protocol.Hash) int { return int(h[0])<<4 | int(h[1])>>4 }

// maxAge returns how long l may be used before a refresh.
func (l *layout) maxAge() time.Duration {
	for _, n := range l.response.GetNodes() {
		if !takesNewBlocks(n.GetState()) || n.GetSlow() || l.sawDelay.Load() {
			return troubledAge
		}
	}
	return quietAge
}

// tableFor returns the placement table for blocks with this many copies; 0 means the
// cluster's default. If the layout has no such table, because it is older than the
// bucket's setting, it returns the cluster's table and found is false.
func (l *layout) tableFor(redundancy int) (table []uint32, width int, found bool) {
	for _, own := range l.response.GetOwn() {
		if int(own.GetRedundancy()) == redundancy {
			return own.GetTable(), int(own.GetWidth()), true
		}
	}
	return l.response.GetTable(), int(l.response.GetWidth()), redundancy == 0 || redundancy == int(l.response.GetRedundancy())
}

// preferredNodes returns the nodes where h belongs, best first, including spares.
func (l *layout) preferredNodes(h protocol.Hash, redundancy int) []protocol.NodeID {
	table, width, _ := l.tableFor(redundancy)
	from := partition(h) * width
	if width == 0 || from+width > len(table) {
		return nil
	}
	out := make([]protocol.NodeID, 0, width)
	for _, n := range table[from : from+width] {
		if _, known := l.nodes[protocol.NodeID(n)]; known && !slices.Contains(out, protocol.NodeID(n)) {
			out = append(out, protocol.NodeID(n))
		}
	}
	return out
}

// otherNodes returns all nodes outside preferred, ranked by a hash of block and node, so
// that the load of a failed node spreads over all of them.
func (l *layout) otherNodes(h protocol.Hash, preferred []protocol.NodeID) []protocol.NodeID {
	var out []protocol.NodeID
	for _, n := range l.response.GetNodes() {
		id := protocol.NodeID(n.GetNode())
		if n.GetState() != pb.NodeState_NODE_STATE_REMOVED && !slices.Contains(preferred, id) {
			out = append(out, id)
		}
	}
	slices.SortFunc(out, func(a, b protocol.NodeID) int {
		return cmp.Or(cmp.Compare(rankNode(h, b), rankNode(h, a)), cmp.Compare(a, b))
	})
	return out
}

// takesNewBlocks reports whether new blocks belong on a node in this state. Nodes that
// are draining, down, in maintenance or not in the layout yet are written to only if
// there is no quorum without them.
func takesNewBlocks(s pb.NodeState) bool {
	return s == pb.NodeState_NODE_STATE_UNKNOWN || s == pb.NodeState_NODE_STATE_UP
}

// nodeState returns the state of n, or down if the layout does not have it.
func (l *layout) nodeState(n protocol.NodeID) pb.NodeState {
	if node := l.nodes[n]; node != nil {
		return node.GetState()
	}
	return pb.NodeState_NODE_STATE_DOWN
}

// rankNode mixes block and node as splitmix64 does
// (https://prng.di.unimi.it/splitmix64.c).
func rankNode(h protocol.Hash, n protocol.NodeID) uint64 {
	x := binary.BigEndian.Uint64(h[8:16]) + uint64(n)*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// layouts holds the newest layout.
type layouts struct {
	current atomic.Pointer[layout]
	// atLeast is the highest layout version mentioned in any response.
	atLeast atomic.Uint64
	// needsStripes is set when the client may write stripes to some bucket. Their placement tables are large.
	needsStripes atomic.Bool
	// asking is a lock; its holder is requesting a layout.
	asking chan struct{}
	// revokedMark identifies the certificate revocation list of the last response. The lock named asking guards it.
	revokedMark uint64
	// outage is the last request for a layout that got no response.
	outage atomic.Pointer[outage]
}

type outage struct {
	err   error
	ended time.Time
}

// failedSince returns the error of an unanswered layout request that ended after t; nil if a later request has
// succeeded.
func (c *layouts) failedSince(t time.Time) error {
	o, l := c.outage.Load(), c.current.Load()
	if o == nil || !o.ended.After(t) || l != nil && l.fetched.After(o.ended) {
		return nil
	}
	return o.err
}

// usable returns the current layout, or nil if it must be requested again.
func (c *layouts) usable(refresh bool) *layout {
	l := c.current.Load()
	if l == nil || l.response.GetLayoutVersion() < c.atLeast.Load() || c.needsStripes.Load() && !l.hasStripes {
		return nil
	}
	age := time.Since(l.fetched)
	if (refresh || l.refused.Load()) && age > layoutAge || len(l.response.GetPass()) > 0 && age > access.PassLifetime/2 {
		return nil
	}
	return l
}

// currentLayout returns the layout to use. It requests a new one if there is none, if a
// newer version exists, or if refresh is set and the layout is older than layoutAge. If
// no server responds, it returns the old one.
func (f *Fleet) currentLayout(ctx context.Context, refresh bool) (*layout, error) {
	c := &f.layouts
	if l := c.usable(refresh); l != nil {
		if time.Since(l.fetched) > l.maxAge() && l.refreshing.CompareAndSwap(false, true) {
			f.work.Go(func() { f.refreshLayout(l) })
		}
		return l, nil
	}
	queued := time.Now()
	select {
	case c.asking <- struct{}{}:
		defer func() { <-c.asking }()
	case <-ctx.Done():
		return nil, protocol.Errorf(protocol.Canceled, "asking for the layout: %w", context.Cause(ctx))
	}
	if l := c.usable(refresh); l != nil {
		return l, nil
	}
	// Callers that have waited behind a failed request share its result. Otherwise each would wait as long again.
	var l *layout
	err := c.failedSince(queued)
	if err == nil {
		if l, err = f.fetchLayout(ctx); protocol.KindOf(err) == protocol.Unavailable && ctx.Err() == nil {
			c.outage.Store(&outage{err, time.Now()})
		}
	}
	if err != nil {
		if l := c.current.Load(); l != nil && ctx.Err() == nil {
			return l, nil
		}
		return nil, err
	}
	return l, nil
}

// layoutFor returns the layout for placing blocks with the replication settings n. If the cached layout has no
// placement table for n's replication factor, it fetches a new layout, unless the cached one is younger than layoutAge.
func (f *Fleet) layoutFor(ctx context.Context, refresh bool, n Need) (*layout, error) {
	l, err := f.currentLayout(ctx, refresh)
	if err != nil || refresh {
		return l, err
	}
	if _, _, found := l.tableFor(n.Redundancy); !found {
		return f.currentLayout(ctx, true)
	}
	return l, nil
}

// fetchLayout requests and stores the layout. From then on, this client refuses the certificates that were
// revoked. The caller holds layouts.asking.
func (f *Fleet) fetchLayout(ctx context.Context) (*layout, error) {
	var a pb.Layout
	q := &pb.LayoutRequest{Stripes: f.layouts.needsStripes.Load()}
	if f.cfg.Trust != nil {
		q.RevokedMark = &f.layouts.revokedMark
	}
	if err := f.meta.Read(ctx, protocol.PathLayout, q, &a); err != nil {
		return nil, err
	}
	if f.cfg.Trust != nil {
		f.cfg.Trust.RevokeList(a.GetRevoked())
		f.layouts.revokedMark = a.GetRevokedMark()
	}
	l := newLayout(&a, time.Now())
	l.hasStripes = q.GetStripes()
	f.rememberSlow(f.layouts.current.Load(), l)
	f.layouts.current.Store(l)
	f.NoteNodes(a.GetNodes())
	// If a lagging replica responded, this layout may be old. It is used until another
	// response mentions a newer version.
	f.layouts.atLeast.Store(l.response.GetLayoutVersion())
	return l, nil
}

// refreshLayout replaces old in the background, unless a request is already running.
func (f *Fleet) refreshLayout(old *layout) {
	select {
	case f.layouts.asking <- struct{}{}:
		defer func() { <-f.layouts.asking }()
	default:
		old.refreshing.Store(false)
		return
	}
	ctx, cancel := context.WithTimeout(f.ctx, f.cfg.ExchangeTimeout)
	defer cancel()
	if _, err := f.fetchLayout(ctx); err != nil {
		old.refreshing.Store(false)
	}
}

// noteVersion records that a layout of this version exists.
func (c *layouts) noteVersion(version uint64) {
	for {
		old := c.atLeast.Load()
		if version <= old || c.atLeast.CompareAndSwap(old, version) {
			return
		}
	}
}
