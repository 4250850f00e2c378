package blockserver

import (
	"context"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// hasTag reports whether the header named list contains the entity tag, or "*". If strong
// is set, a weak tag does not match (RFC 9110, 8.8.3.2).
func hasTag(h *fasthttp.RequestHeader, list, tag string, strong bool) bool {
	for member := range rpc.HeaderMembers(h, list) {
		if !strong && len(member) > 2 && string(member[:2]) == "W/" {
			member = member[2:]
		}
		if string(member) == "*" || string(member) == tag {
			return true
		}
	}
	return false
}

// checkIfMatch returns PreconditionFailed if If-Match is set and does not name this block.
func checkIfMatch(h *fasthttp.RequestHeader, tag string) error {
	if len(h.Peek(fasthttp.HeaderIfMatch)) > 0 && !hasTag(h, fasthttp.HeaderIfMatch, tag, true) {
		return protocol.Errorf(protocol.PreconditionFailed, "If-Match does not match the block's ETag %s", tag)
	}
	return nil
}

func isConditional(h *fasthttp.RequestHeader) bool {
	return len(h.Peek(fasthttp.HeaderIfNoneMatch)) > 0 || len(h.Peek(fasthttp.HeaderIfMatch)) > 0
}

// checkConditions checks If-Match and If-None-Match of a request that stores h (RFC 9110,
// 13.1.1 and 13.1.2). A copy in quarantine counts as absent.
func (s *Server) checkConditions(ctx *fasthttp.RequestCtx, h protocol.Hash) error {
	header := &ctx.Request.Header
	if !isConditional(header) {
		return nil
	}
	if err := s.checkPass(ctx, access.Read, h); err != nil {
		return protocol.RefusedPass.Errorf("If-Match and If-None-Match reveal whether a block exists, so they need a pass to read it; leave them out")
	}
	_, err := s.store.Stat(h)
	switch protocol.KindOf(err) {
	case 0:
		if hasTag(header, fasthttp.HeaderIfNoneMatch, etag(h), false) {
			return protocol.Errorf(protocol.PreconditionFailed, "If-None-Match failed: the block already exists")
		}
		return checkIfMatch(header, etag(h))
	case protocol.NotFound, protocol.Quarantined:
		if len(header.Peek(fasthttp.HeaderIfMatch)) > 0 {
			return protocol.Errorf(protocol.PreconditionFailed, "If-Match failed: the block does not exist")
		}
		return nil
	}
	return err
}

// lockConditional waits until no other conditional request stores h. So if two requests
// both ask for h to be absent, only one succeeds.
func (s *Server) lockConditional(ctx context.Context, h protocol.Hash) (leave func(), err error) {
	mine := make(chan struct{})
	for {
		other, taken := s.conditional.LoadOrStore(h, mine)
		if !taken {
			return func() {
				s.conditional.Delete(h)
				close(mine)
			}, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, protocol.Errorf(protocol.Canceled, "waiting for another request that is storing the same block: %w", ctx.Err())
		}
	}
}
