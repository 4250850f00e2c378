package blockserver

import (
	"cmp"
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/splitbrain"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// A clone of the cluster has valid certificates and knows this node's address. So the node obeys a request only if the
// leader that it finds by itself confirms having sent the request (reclamation.md, Confirm).

const (
	// defaultConfirmEvery is the pause between two checks of the registration.
	defaultConfirmEvery = 10 * time.Second
	// defaultElectionWait is enough for several elections.
	defaultElectionWait = 10 * time.Second
	// findLeaderTimeout bounds the search for a leader that may be gone for good.
	findLeaderTimeout = 2 * time.Second
)

// confirmation is a leader's response to the question whether it sent a request, with that leader's client API address.
type confirmation struct {
	*pb.ConfirmAnswer
	leader string
}

func isNeverFinal(error) bool { return false }

// askToConfirm asks the leader whether it sent the request with this id. Only metaservers of a recovery generation that
// client accepts can answer.
func (s *Server) askToConfirm(ctx context.Context, client *rpc.Client, id []byte) (confirmation, error) {
	q := &pb.ConfirmRequest{Id: id, Node: uint32(s.Node())}
	c, err := search[confirmation]{
		addrs: s.leaderFirst(), latency: &s.leaderLatency, limit: cmp.Or(s.cfg.confirmTimeout, askTimeout), isFinal: isNeverFinal, prefer: preferRefusal,
		ask: func(ctx context.Context, addr string) (confirmation, error) {
			c := confirmation{ConfirmAnswer: &pb.ConfirmAnswer{}, leader: addr}
			return c, client.Call(ctx, addr, protocol.PathNodeConfirm, q, c.ConfirmAnswer)
		},
	}.run(ctx)
	if err == nil {
		s.responded.Store(&c.leader)
	}
	return c, err
}

// confirm returns nil if the node's leader has sent the request with this id. The error is PreconditionFailed if it has
// not, Unavailable if no leader responds, and NotRegistered if the node has to register again.
func (s *Server) confirm(ctx context.Context, m *membership, id []byte) error {
	seen := s.store.HighestSeen()
	c, err := s.askToConfirm(ctx, s.peers, id)
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "the node must confirm orders with the leader, but finds no leader among the metaservers %v: %w",
			s.metaservers(), err)
	}
	s.store.SetFeatureLevel(c.GetFeatureLevel())
	switch splitbrain.Judge(m.start, seen, c.ConfirmAnswer) {
	case splitbrain.Obey:
		return nil
	case splitbrain.RegisterAgain:
		return s.endRegistration(m, "the metadata at "+c.leader+" records another incarnation (process start) of this node, or was rolled back")
	}
	return followsError(c.leader)
}

func followsError(leader string) error {
	return protocol.Errorf(protocol.PreconditionFailed,
		"the node follows another leader of this cluster, at %s; if this metaserver runs on a copy or a backup of that cluster, stop this one", leader)
}

// confirmOrders is confirm for a batch of orders (commands from the leader). The node switches to a later recovery
// generation (a restored cluster) only if its own generation has no leader and the sender is among its metaservers, or
// if an operator has requested the switch.
func (s *Server) confirmOrders(ctx context.Context, m *membership, q *pb.OrdersRequest) error {
	isLater := q.GetGeneration() > m.version.Generation
	if isLater && q.GetReplacesLeader() {
		return nil
	}
	err := s.confirm(ctx, m, q.GetId())
	if protocol.KindOf(err) != protocol.Unavailable {
		return err
	}
	s.findMetaservers(ctx)
	if !isLater {
		return err
	}
	anyGeneration := s.newMetaClient(nil)
	defer anyGeneration.Close()
	if c, _ := s.askToConfirm(ctx, anyGeneration, q.GetId()); !c.GetSent() {
		return err
	}
	if leader := s.waitForElection(ctx); leader != "" {
		return followsError(leader)
	}
	return ctx.Err()
}

// waitForElection is like findLeader, but keeps waiting while metaservers of the node's recovery generation respond and
// may still elect a leader.
func (s *Server) waitForElection(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.cfg.electionWait, defaultElectionWait))
	defer cancel()
	anyReplica := search[struct{}]{
		addrs: s.metaservers(), limit: cmp.Or(s.cfg.confirmTimeout, findLeaderTimeout), isFinal: isNeverFinal, prefer: preferRefusal,
		ask: func(ctx context.Context, addr string) (struct{}, error) {
			return struct{}{}, s.peers.Call(ctx, addr, protocol.PathPrepare, &pb.PrepareRequest{}, &pb.PrepareAnswer{})
		},
	}
	for {
		if _, err := anyReplica.run(ctx); err != nil {
			return ""
		}
		if leader := s.findLeader(ctx); leader != "" || !sleep.For(ctx, secondAsk) {
			return leader
		}
	}
}

// findLeader returns the client API address of the leader of the node's own recovery generation, ignoring restored
// copies of the cluster. It returns "" if no such leader responds.
func (s *Server) findLeader(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.cfg.confirmTimeout, findLeaderTimeout))
	defer cancel()
	if c, err := s.askToConfirm(ctx, s.peers, nil); err == nil {
		return c.leader
	}
	return ""
}

// ownGeneration returns the recovery generation (raised by each restore of the cluster) whose metaservers the node
// obeys. It is 0 before the node has contacted any.
func (s *Server) ownGeneration() uint32 { return s.highestSeen().Generation }

// watchRegistration periodically checks whether a clone of the node has registered in its place during a network
// partition. No request from the leader would reveal that to the replaced node.
func (s *Server) watchRegistration() {
	for sleep.For(s.life, cmp.Or(s.cfg.confirmEvery, defaultConfirmEvery)) {
		if m := s.member.Load(); m != nil {
			_ = s.confirm(s.life, m, nil) // it ends a registration that the log lacks
		}
	}
}
