package blockserver

import (
	"context"
	"sync"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// touched is the result for one hash of a touch request.
type touched struct {
	claim protocol.Claim
	err   error
}

// touchBlocks handles POST /v1/touch. It verifies each block, raises its version to the
// requested one and acknowledges it. The response lists as absent the hashes without a file
// (ENOENT, no other error), and as failed, with the error's kind, those with any other
// error. If the request names no version, it is the highest one that the node has seen.
func (s *Server) touchBlocks(ctx context.Context, q *pb.TouchRequest) (*pb.TouchAnswer, error) {
	defer trace.Begin(ctx, trace.Disk).End()
	if _, err := s.requireRegistration(); err != nil {
		return nil, err
	}
	if err := s.admit(ctx, string(q.GetPass()), access.Write, protocol.Hash{}); err != nil {
		return nil, err
	}
	hashes, err := unpackHashes(q.GetHashes())
	if err != nil {
		return nil, err
	}
	version := s.highestSeen()
	if v := q.GetVersion(); v != nil {
		version = pbversion.From(v)
		if err := s.checkVersion(ctx, version); err != nil {
			return nil, err
		}
	}
	select {
	case s.touches <- struct{}{}:
		defer func() { <-s.touches }()
	default:
		return nil, protocol.Errorf(protocol.Busy, "%d touch requests are in flight already; try again later", maxTouches)
	}
	results := s.touchAll(ctx, hashes, version, s.newTouchGuard(ctx, q, hashes))
	if err := ctx.Err(); err != nil {
		return nil, protocol.Errorf(protocol.Canceled, "touch: %w", err)
	}
	return s.touchResponse(string(q.GetPass()), hashes, results), nil
}

// newTouchGuard returns a function that reports whether the client may learn if block i of its request exists. It may
// if it may read all blocks, or has had that one.
func (s *Server) newTouchGuard(ctx context.Context, q *pb.TouchRequest, hashes []protocol.Hash) func(i int) bool {
	writer, passes := string(q.GetPass()), q.GetBlockPasses()
	if s.mayReadAll(ctx, writer) {
		return func(int) bool { return true }
	}
	keys := s.keys.Load().node
	return func(i int) bool {
		return keys != nil && i < len(passes) && keys.HasHad(string(passes[i]), hashes[i], writer)
	}
}

// unpackHashes splits hashes that are stored one after the other.
func unpackHashes(packed []byte) ([]protocol.Hash, error) {
	n := len(packed) / protocol.HashSize
	switch {
	case len(packed)%protocol.HashSize != 0:
		return nil, protocol.Errorf(protocol.InvalidArgument, "the list of hashes must be a multiple of %d bytes long, not %d", protocol.HashSize, len(packed))
	case n > protocol.MaxTouchBatch:
		return nil, protocol.Errorf(protocol.TooLarge, "a touch request must name at most %d blocks, not %d", protocol.MaxTouchBatch, n)
	}
	out := make([]protocol.Hash, n)
	for i := range out {
		out[i] = protocol.Hash(packed[i*protocol.HashSize:][:protocol.HashSize])
	}
	return out, nil
}

// touchAll touches every hash, at most touchSlots at once over all requests. It returns
// when all are done, or after ctx is done.
func (s *Server) touchAll(ctx context.Context, hashes []protocol.Hash, v protocol.Version, mayTouch func(i int) bool) []touched {
	results := make([]touched, len(hashes))
	var all sync.WaitGroup
	for i, h := range hashes {
		if !mayTouch(i) {
			results[i].err = protocol.RefusedPass.Errorf("the client has no pass to block %s", h.Short())
			continue
		}
		select {
		case s.slots <- struct{}{}:
		case <-ctx.Done():
			all.Wait()
			return results
		}
		all.Go(func() {
			defer func() { <-s.slots }()
			results[i].claim, results[i].err = s.store.Touch(ctx, h, v)
		})
	}
	all.Wait()
	return results
}

func (s *Server) touchResponse(pass string, hashes []protocol.Hash, results []touched) *pb.TouchAnswer {
	response := &pb.TouchAnswer{}
	for i, r := range results {
		h := hashes[i]
		switch kind := protocol.KindOf(r.err); kind {
		case 0:
			ack, _ := s.acknowledge(r.claim, pass)
			response.Acks = append(response.Acks, ack)
		case protocol.NotFound:
			response.Absent = append(response.Absent, h[:]...)
		default:
			response.Failed = append(response.Failed, h[:]...)
			response.FailedKinds = append(response.FailedKinds, uint32(kind))
		}
	}
	return response
}
