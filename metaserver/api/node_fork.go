package api

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"syscall"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/cluster/splitbrain"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// confirm lets a blockserver verify that a request it received came from the current leader (reclamation.md, Confirm).
// The read is linearizable, because compared with a deposed leader's stale state the node would wrongly appear to be
// ahead of the Raft log.
func (a *API) confirm(ctx context.Context, q *pb.ConfirmRequest) (*pb.ConfirmAnswer, error) {
	if a.cfg.Group().Leader != a.cfg.Self {
		return nil, protocol.Errorf(protocol.NotLeader, "only the leader confirms orders")
	}
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.ConfirmRequest) (*pb.ConfirmAnswer, error) {
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return nil, err
		}
		n, err := state.FindNode(r, protocol.NodeID(q.GetNode()))
		return &pb.ConfirmAnswer{
			Sent: a.cfg.HasSent != nil && a.cfg.HasSent(q.GetId()), Start: n.GetStart(), Version: pbversion.To(state.PresentVersion(cluster)),
			FeatureLevel: cluster.GetSettings().GetFeatureLevel(),
		}, err
	})
}

// checkNotCopy rejects the registration of a blockserver that runs on a clone of a node's disks, before it can displace
// the real node or halt the cluster.
func (a *API) checkNotCopy(ctx context.Context, q *pb.RegisterRequest) error {
	var known splitbrain.Known
	nodes, err := readAnyway(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, _ *pb.RegisterRequest) ([]*record.Node, error) {
		cluster, err := state.ClusterRow(r)
		if err != nil || cluster.GetMet() != nil {
			return nil, err // after a rollback the log admits nobody, and must learn the highest version
		}
		known.Version = state.PresentVersion(cluster)
		return state.Nodes(r)
	})
	if err != nil {
		return err
	}
	isThisStart := func(start []byte) bool { return bytes.Equal(start, q.GetStart()) }
	for i, n := range nodes {
		switch id := protocol.NodeID(i + 1); {
		case !state.IsMember(n):
		case !bytes.Equal(n.GetIdentity(), q.GetIdentity()):
			seen := a.cfg.Observed(id)
			known.OthersServe = known.OthersServe || seen.Reachable && seen.Incarnation == n.GetIncarnation()
		case isThisStart(n.GetStart()), slices.ContainsFunc(n.GetPastStarts(), isThisStart):
			return nil // a repeated request changes nothing
		default:
			known.Node, known.Address = id, n.GetAddress()
		}
	}
	if known.Responder, err = a.askFormerAddress(ctx, known); err != nil {
		return err
	}
	return splitbrain.CheckRegister(q, known)
}

// askFormerAddress returns the status of the server at a node's recorded address, or nil if none responds. One failed
// request does not prove that the node has moved, so the registering process waits until the pings fail too.
func (a *API) askFormerAddress(ctx context.Context, known splitbrain.Known) (*pb.BlockserverStatus, error) {
	if known.Address == "" || a.cfg.AskNode == nil {
		return nil, nil
	}
	status, err := a.cfg.AskNode(ctx, known.Address)
	if err != nil && !errors.Is(err, syscall.ECONNREFUSED) && a.cfg.Observed(known.Node).Reachable {
		return nil, protocol.Errorf(protocol.Unavailable,
			"node %s may still run at %s; it can register again when that address has not responded for some seconds", known.Node, known.Address)
	}
	return status, nil
}
