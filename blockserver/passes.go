package blockserver

import (
	"cmp"
	"context"
	"encoding/base64"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// With TLS, clients need a pass (an access token) to read and write blocks, and the node authenticates its claims
// (write acknowledgements) with a seal (package access). The keys for both come from the metaservers. Servers and
// operators need no pass.

const (
	// defaultKeysEvery is the pause between two requests for the keys and for revoked certificates.
	defaultKeysEvery = 5 * time.Second
	// firstKeysEvery is that pause while the node has no keys.
	firstKeysEvery = time.Second
	// keysTimeout bounds the wait for a metaserver that does not respond.
	keysTimeout = 3 * time.Second
	// defaultPassNotice is the grace period before the node requires access tokens (passes). It exceeds the interval at
	// which an active client refreshes the cluster layout, with which it receives its token.
	defaultPassNotice = time.Minute
)

// passKeys holds the keys for access tokens and write acknowledgements, as last fetched from the metaservers. It is
// immutable.
type passKeys struct {
	// node verifies access tokens and authenticates write acknowledgements. It is nil until the metaservers have keys.
	node *access.NodeKeys
	// checksummer computes shard checksums with the same keys as the field node.
	checksummer *parity.Checksummer
	// asksFrom is when the node begins to require access tokens (passes) from clients.
	asksFrom time.Time
}

// asksForPasses reports whether clients need an access token (pass). From then on, write acknowledgements that they got
// without a token are no longer accepted.
func (k *passKeys) asksForPasses() bool {
	return k != nil && k.node != nil && !time.Now().Before(k.asksFrom)
}

// sealsFor reports whether the node authenticates (seals) its write acknowledgement for a client that presents this
// access token. While clients migrate to tokens, the metaservers accept an unauthenticated acknowledgement from a
// client that has no token.
func (k *passKeys) sealsFor(pass string, h protocol.Hash) bool {
	return k.asksForPasses() || k != nil && k.node != nil && k.node.Admit(pass, access.Write, h, time.Now()) == nil
}

// sealsClaims reports whether the node authenticates every write acknowledgement. That is also true of a node with TLS
// that has just started, because it acknowledges no writes until it has requested its keys.
func (s *Server) sealsClaims() bool {
	k := s.keys.Load()
	return k.asksForPasses() || k == nil && s.cfg.trust != nil
}

// trusted are the certificate roles that may read and write blocks without an access token (pass).
const trusted = trust.Meta | trust.Block | trust.Admin

// checkPass returns Unauthorized unless the client may read or write block h. The hash is zero if the
// client does not name it.
func (s *Server) checkPass(ctx *fasthttp.RequestCtx, verb access.Verbs, h protocol.Hash) error {
	return s.admit(rpc.Context(ctx), readPass(ctx), verb, h)
}

func (s *Server) admit(ctx context.Context, pass string, verb access.Verbs, h protocol.Hash) error {
	if s.isExemptFromPasses(ctx) {
		return nil
	}
	k := s.keys.Load()
	switch {
	case k == nil:
		return protocol.Errorf(protocol.NotRegistered,
			"the node has not reached the metaservers since its start, so it cannot authenticate clients; retry in a moment")
	case !k.asksForPasses():
		return nil
	}
	return k.node.Admit(pass, verb, h, time.Now())
}

func (s *Server) isExemptFromPasses(ctx context.Context) bool {
	return s.cfg.trust == nil || s.cfg.Insecure || rpc.HasRole(ctx, trusted)
}

// mayReadAll reports whether a client may read every block. admit must have verified its pass.
func (s *Server) mayReadAll(ctx context.Context, pass string) bool {
	return s.isExemptFromPasses(ctx) || !s.keys.Load().asksForPasses() || !access.IsLimited(pass)
}

// readPass returns the access token (pass) in a request; "" if there is none.
func readPass(ctx *fasthttp.RequestCtx) string {
	pass, err := base64.RawURLEncoding.DecodeString(string(ctx.Request.Header.Peek(protocol.HeaderPass)))
	if err != nil {
		return ""
	}
	return string(pass)
}

// learnKeys asks all metaservers for the access token keys of the node that is registered as m. A node that runs
// without keys waits until every responding metaserver has them, because one without keys could not issue tokens to its
// clients. Otherwise one metaserver is enough, and the node never drops its keys: a missing file must not end the
// protection. If all requests fail, the error is that of the last metaserver, or a refusal of the certificate.
func (s *Server) learnKeys(ctx context.Context, client *rpc.Client, m *membership) (failed error) {
	if s.cfg.trust == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()
	addresses := s.metaservers()
	responses, errs := make([]pb.NodeKeysAnswer, len(addresses)), make([]error, len(addresses))
	var asking sync.WaitGroup
	for i, addr := range addresses {
		mark, _ := s.revokedMarks.Load(addr)
		request := &pb.NodeKeysRequest{Node: uint32(m.node)}
		request.RevokedMark, _ = mark.(uint64)
		asking.Go(func() { errs[i] = client.Call(ctx, addr, protocol.PathNodeKeys, request, &responses[i]) })
	}
	asking.Wait()
	var learned *access.NodeKeys
	var sent access.SentKeys
	lacked := false
	for i, err := range errs {
		ans := &responses[i]
		s.cfg.trust.RevokeList(ans.GetRevoked())
		s.noteRecoveryKey(ans.GetRecoveryPublicKey())
		if err == nil {
			s.revokedMarks.Store(addresses[i], ans.GetRevokedMark())
		}
		switch {
		case err == nil && len(ans.GetPassKeys()) == 0:
			lacked = true
		case err == nil:
			sent = access.SentKeys{First: ans.GetFirst(), Present: ans.GetPresent(), Pass: ans.GetPassKeys(), Claim: ans.GetClaimKeys()}
			learned, err = access.ReadNodeKeys(m.cluster, sent)
		}
		if err != nil {
			failed = preferRefusal(failed, err)
		}
	}
	if learned == nil && !lacked {
		return failed
	}
	old := s.keys.Load()
	isRenewal := learned != nil && old != nil && old.node != nil
	if old == nil || isRenewal || !lacked {
		s.useKeys(learned, parity.NewChecksummer(sent))
	}
	return nil
}

// useKeys replaces the keys for access tokens (passes). If the node has served clients without tokens until now, it
// requires tokens only after the grace period Config.PassNotice. That gives active clients time to get a token, and to
// commit the blocks that they uploaded without one.
func (s *Server) useKeys(learned *access.NodeKeys, checksummer *parity.Checksummer) {
	old, next := s.keys.Load(), &passKeys{node: learned, checksummer: checksummer}
	switch {
	case old == nil: // since the start, nobody has used the node without a pass
	case old.node == nil:
		next.asksFrom = time.Now().Add(s.cfg.PassNotice)
	default:
		next.asksFrom = old.asksFrom
	}
	s.keys.Store(next)
}

func (s *Server) keysPause() time.Duration {
	if s.keys.Load() == nil {
		return firstKeysEvery
	}
	return cmp.Or(s.cfg.keysEvery, defaultKeysEvery)
}

// keepKeys periodically refreshes the keys for access tokens and write acknowledgements, until the server stops.
func (s *Server) keepKeys() {
	client := s.newMetaClient(s.ownGeneration)
	defer client.Close()
	for silent := false; sleep.For(s.life, s.keysPause()); {
		m := s.member.Load()
		if m == nil {
			// A node cannot register while the store serves only reads, and readers need it to check their passes.
			m = &membership{node: s.store.LastNode(), cluster: s.store.Cluster()}
		}
		if m.node == 0 {
			continue // registering fetches the keys
		}
		err := s.learnKeys(s.life, client, m)
		if s.member.Load() == nil {
			continue // registering reports what is wrong
		}
		if protocol.KindOf(err) == protocol.Removed {
			if s.cfg.Machine == "" { // `ashlar server` lets go of the disk by itself
				s.reportFailure(err)
			}
			continue
		}
		s.doubtCertificate(err)
		if err != nil && !silent && s.life.Err() == nil {
			s.cfg.Logger.Warn("no metaserver responds to the request for the keys that verify clients' block passes; the node keeps its current keys", "error", err)
		}
		silent = err != nil
	}
}
