package blockserver

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// The safety rules for in-process calls (package inprocess), which mutation tests switch off.
const (
	directNeedsNoPass   rule = "DirectNeedsNoPass"
	directChecksVersion rule = "DirectChecksVersion"
)

// directNode serves the clients in the server's own process.
type directNode struct {
	s *Server
	// meetings has a *trust.Meeting (an in-process handshake) for each caller's *trust.Source, because a Meeting caches
	// only its last client.
	meetings sync.Map
}

func (n *directNode) meetingWith(caller *trust.Source) *trust.Meeting {
	found, ok := n.meetings.Load(caller)
	if !ok {
		found, _ = n.meetings.LoadOrStore(caller, &trust.Meeting{Server: n.s.cfg.trust, Address: n.s.cfg.Advertise})
	}
	return found.(*trust.Meeting)
}

// Put implements inprocess.Node.
func (n *directNode) Put(from inprocess.Caller, b inprocess.Block) (ack *pb.Ack, err error) {
	s := n.s
	err = n.serve("put", from, b.Hash, len(b.Frames), func(ctx context.Context) error {
		if _, err := s.requireRegistration(); err != nil {
			return err
		}
		if s.leftOut.enforces(directChecksVersion) {
			if err := s.checkVersion(ctx, b.Version); err != nil {
				return err
			}
		}
		if b.IsPiece {
			s.noteStripes(ctx)
		}
		claim, err := s.putWithChecksum(ctx, store.PutRequest{
			Hash: b.Hash, Version: b.Version, Body: b.Frames, Zstd: true, PlainSize: b.PlainSize, Verified: true, Warm: b.Warm,
			WithForm: b.Form != protocol.Form{}, Form: b.Form, PageHashes: b.PageHashes, SharedIndex: b.Index,
		}, parity.ShardKind(b.Shard))
		if err != nil {
			return err
		}
		s.metrics.received.Add(float64(len(b.Frames)))
		ack = s.acknowledgePut(claim, b.Pass)
		return nil
	})
	return ack, err
}

// Get implements inprocess.Node.
func (n *directNode) Get(from inprocess.Caller, h protocol.Hash, dst []byte) ([]byte, error) {
	frames, _, err := n.GetRange(from, h, blockindex.Range{}, dst)
	return frames, err
}

// GetRange implements inprocess.Node.
func (n *directNode) GetRange(from inprocess.Caller, h protocol.Hash, r blockindex.Range, dst []byte) (body []byte, isRange bool, err error) {
	s := n.s
	err = n.serve("get", from, h, cap(dst), func(ctx context.Context) error {
		block, err := s.store.Get(ctx, h)
		if err != nil {
			return err
		}
		defer func() { _ = block.Close() }()
		if isRange = r.Len() > 0 && block.HasIndex(); isRange {
			body, err = block.ReadRange(r, func(size int) ([]byte, error) { return slices.Grow(dst, size), nil })
		} else {
			body, err = block.AppendStored(dst)
		}
		if err == nil {
			s.metrics.sent.Add(float64(len(body) - len(dst)))
		}
		return err
	})
	return body, isRange, err
}

// serve authorizes the caller and runs fn, which uses size bytes of the caller's memory. Only a success is recorded in
// the metrics: a failed call is retried over HTTP and recorded then.
func (n *directNode) serve(name string, from inprocess.Caller, h protocol.Hash, size int, fn func(context.Context) error) error {
	s, roles := n.s, trusted
	if !s.leftOut.enforces(directNeedsNoPass) {
		roles = trust.Anybody
	}
	if err := n.meetingWith(from.Trust).Check(from.Trust, roles); err != nil {
		return err
	}
	if !from.IsNode {
		s.users.NoteRequest()
	}
	r := rpc.DirectRequest{Route: protocol.PathBlocks + "/", Rest: h, ID: from.Request, Cluster: from.Cluster}
	return s.rpc.ServeDirect(r, func(ctx context.Context) error {
		if !s.work.TryRLock() {
			return protocol.Errorf(protocol.Unavailable, "the server is closing; retry on another one, or after its restart")
		}
		defer s.work.RUnlock()
		// Charge the buffer to the node's memory limit: even after the caller gives up, this call may hold the buffer
		// while it hangs in disk I/O or waits for the metaservers.
		discharge, err := s.charge(size)
		if err != nil {
			return err
		}
		defer discharge()
		begun := time.Now()
		if err := fn(ctx); err != nil {
			return err
		}
		s.metrics.observe(name, begun, nil)
		s.metrics.directCalls.Inc()
		return nil
	})
}
