package api

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// freshKeys caches the keys that protect block access, with the time at which they were read from the state. keys is
// nil if the cluster has none.
type freshKeys struct {
	keys *access.BlockKeys
	read time.Time
	// missing is set if that is because this metaserver lacks the secret file.
	missing error
}

// keysFresh is how long the keys are cached. It is much shorter than their rotation period.
const keysFresh = time.Minute

// findBlockKeys returns the keys that protect blocks. It returns nil if the cluster has no TLS, or the
// metaservers share no secret file.
func (a *API) findBlockKeys(ctx context.Context) (*access.BlockKeys, error) {
	if fresh := a.blockKeys.Load(); fresh != nil && a.cfg.Now().Sub(fresh.read).Abs() < keysFresh {
		return fresh.keys, nil
	}
	fresh := &freshKeys{read: a.cfg.Now()}
	sealer, err := a.cfg.Sealer()
	if err != nil && protocol.KindOf(err) != protocol.PreconditionFailed {
		return nil, err
	}
	fresh.missing = err
	if err != nil && a.blockKeys.Load() == nil {
		a.cfg.Logger.Warn("this metaserver issues no block access tokens (passes); unless another one does, a client can read each block whose hash it knows", "error", err)
	}
	if err == nil && sealer.Blocks() != (access.BlockSecret{}) {
		cluster, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, struct{}{}, clusterRow)
		if err != nil {
			return nil, err
		}
		id, err := protocol.IDFromBytes(cluster.GetCluster())
		if err != nil {
			return nil, protocol.Errorf(protocol.Unavailable, "metaserver %s does not know its cluster yet: %w", a.cfg.Self, err)
		}
		nodes, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, struct{}{}, nodeIDs)
		if err != nil {
			return nil, err
		}
		fresh.keys = sealer.Blocks().Keys(id, access.PeriodAt(cluster.GetElapsedMs()), nodes...)
	}
	a.blockKeys.Store(fresh)
	return fresh.keys, nil
}

// refuseWithoutSecret fails if blockservers require passes of the client, and this metaserver lacks their secret. It
// could not check that the client has the blocks that it names.
func (a *API) refuseWithoutSecret(ctx context.Context) error {
	fresh := a.blockKeys.Load()
	if fresh == nil || fresh.missing == nil || rpc.HasRole(ctx, trust.Meta|trust.Block|trust.Admin) {
		return nil
	}
	nodes, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, struct{}{}, nodeIDs)
	for _, node := range nodes {
		if seen := a.cfg.Observed(node); seen.Reachable && seen.SealsClaims {
			return protocol.Errorf(protocol.Unavailable, "the blockservers require block access tokens (passes): %v", fresh.missing)
		}
	}
	return err
}

// nodeIDs returns the ids of the blockservers that were not removed.
func nodeIDs(r state.Reader, _ struct{}) (ids []protocol.NodeID, err error) {
	nodes, err := state.Nodes(r)
	for i, n := range nodes {
		if n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			ids = append(ids, protocol.NodeID(i+1))
		}
	}
	return ids, err
}

// nodeKeys returns the calling blockserver's own keys for authenticating block access, and the certificate revocation
// list if the blockserver's copy is incomplete.
func (a *API) nodeKeys(ctx context.Context, q *pb.NodeKeysRequest) (*pb.NodeKeysAnswer, error) {
	k, err := a.findBlockKeys(ctx)
	if err != nil {
		return nil, err
	}
	ans, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, q.GetRevokedMark(), listRevoked)
	if err != nil {
		return nil, err
	}
	if ans.RecoveryPublicKey = a.recoveryPublicKey(ctx); k == nil {
		return ans, nil
	}
	n, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, protocol.NodeID(q.GetNode()), state.FindNode)
	switch {
	case err != nil:
		return nil, err
	case n == nil:
		return nil, protocol.Errorf(protocol.Unavailable, "metaserver %s does not know node %d yet", a.cfg.Self, q.GetNode())
	}
	if err := rpc.CheckServer(ctx, hex.EncodeToString(n.GetIdentity()), n.GetAddress()); err != nil {
		return nil, err
	}
	sent := k.For(protocol.NodeID(q.GetNode()))
	ans.First, ans.Present, ans.PassKeys, ans.ClaimKeys = sent.First, sent.Present, sent.Pass, sent.Claim
	return ans, nil
}

// passForAll returns the client's access token (pass) for all blocks. If the client may read only some objects, the
// token allows only writes, and is empty if the client may not write.
func (a *API) passForAll(ctx context.Context) ([]byte, error) {
	k, err := a.findBlockKeys(ctx)
	if err != nil || k == nil {
		return nil, err
	}
	d := deciderOf(ctx)
	p := access.Pass{Until: a.cfg.Now().Add(access.PassLifetime)}
	if p.Holder, err = d.limitedHolder(); err != nil {
		return nil, err
	}
	if p.Holder == "" {
		p.Verbs |= access.Read
	}
	switch writes, err := d.mayDoSomewhere(d.caller.sender(), access.PutObject); {
	case err != nil:
		return nil, err
	case writes:
		p.Verbs |= access.Write
	}
	if p.Verbs == 0 {
		return nil, nil
	}
	return []byte(k.Give(p)), nil
}

// addPasses adds a block access token (pass) to each block of an object, for a client that has no token for all blocks.
func (a *API) addPasses(ctx context.Context, ans *pb.LookupAnswer) error {
	if len(ans.GetBlocks().GetHashes()) == 0 {
		return nil
	}
	holder, err := deciderOf(ctx).limitedHolder()
	if holder == "" || err != nil {
		return err
	}
	k, err := a.findBlockKeys(ctx)
	if err != nil || k == nil {
		return err
	}
	ans.Passes = k.GiveEach(splitHashes(ans.GetBlocks().GetHashes()), access.Pass{
		Verbs: access.Read, Holder: holder, Until: a.cfg.Now().Add(access.PassLifetime),
	})
	return nil
}
