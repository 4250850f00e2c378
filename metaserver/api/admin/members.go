package admin

import (
	"context"
	"crypto/x509"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// hello responds with this server's id and cluster, and with the leader.
func (s *server) hello(ctx context.Context, _ struct{}) (Hello, error) {
	leader := s.cfg.Group().Leader
	h := Hello{Cluster: s.cfg.Cluster(), Server: s.cfg.Self, Leader: leader, Authority: s.cfg.HasAuthority(), SupportedLevel: state.FeatureLevel}
	if h.Cluster.IsZero() {
		return Hello{}, protocol.Errorf(protocol.Unavailable, "metaserver %s belongs to no cluster yet", s.cfg.Self)
	}
	leaderRow := s.findMemberRow(ctx, leader)
	h.LeaderAdmin, h.LeaderClient = leaderRow.GetAdminAddress(), leaderRow.GetClientAddress()
	if leader == s.cfg.Self {
		h.LeaderAdmin = s.cfg.Address
	}
	h.Encrypted = true // A state that cannot be read must not lead to a plain backup file.
	if row, err := s.clusterRow(ctx); err == nil {
		h.Generation, h.FeatureLevel = row.GetGeneration(), row.GetSettings().GetFeatureLevel()
		h.Applied, h.KeysRequired = row.GetAppliedIndex(), row.GetAccessRules().GetKeysRequired()
		if err := s.addEncryption(ctx, &h); err != nil {
			return Hello{}, err
		}
	}
	h.Configuration = s.cfg.Replica.ConfigurationIndex()
	return h, nil
}

// join adds m to the Raft group and records its addresses in the log. A member without a machine label is also promoted
// to voter.
func (s *server) join(ctx context.Context, m Member) (done Done, err error) {
	defer func() { s.cfg.NoteJoin("metaserver", m.ClientAddress, err) }()
	put, err := s.checkedPutCommand(ctx, m)
	if err != nil {
		return Done{}, err
	}
	group := s.cfg.Group()
	if group.Leader != s.cfg.Self {
		return Done{}, protocol.Errorf(protocol.NotLeader, "only the leader adds members")
	}
	var shown []*x509.Certificate
	if c, _ := ctx.Value(connKey{}).(*trust.Conn); c.Holder() != "" {
		shown = c.ConnectionState().PeerCertificates
	}
	end, err := s.cfg.BeginJoin(ctx, shown)
	if err != nil {
		return Done{}, err
	}
	defer end()
	if err := s.refuseUnencrypted(ctx, m); err != nil {
		return Done{}, err
	}
	if err := s.checkReachable(ctx, m); err != nil {
		return Done{}, err
	}
	if m.Machine != "" {
		return s.joinAsNonvoter(ctx, m, put, group.Members)
	}
	if m.FeatureLevel < state.FeatureLevel {
		// The server announces a lower level than this release has, so its row is written before it joins. The log refuses
		// the row if the cluster is above that level. While the row exists, the cluster does not rise above it.
		if done, err := s.propose(ctx, put); err != nil {
			return done, err
		}
	}
	err = s.cfg.Replica.AddMember(ctx, m.ID, m.RaftAddress)
	if protocol.KindOf(err) == protocol.InvalidArgument && s.cfg.Replica.IsRemoved(m.ID) {
		// The rejected server will not retry, so delete its member row. A leftover row would keep the feature level
		// from ever rising.
		err = errors.Join(err, s.forgetMember(ctx, m.ID))
	}
	if err != nil {
		return Done{}, err
	}
	if err := s.forgetReplaced(ctx, m, group.Members); err != nil {
		return Done{}, err
	}
	return s.propose(ctx, put)
}

// machineLevel is the lowest cluster feature level at which the metadata records each member's machine label.
const machineLevel = 3

// joinAsNonvoter adds m to the Raft group as a non-voter. It records m before removing any member that m replaces:
// otherwise the group would appear to have lost a machine, and the leader would reassign the voter roles.
func (s *server) joinAsNonvoter(ctx context.Context, m Member, put *record.Command, before []string) (Done, error) {
	row, err := s.clusterRow(ctx)
	if err != nil {
		return Done{}, err
	}
	if row.GetSettings().GetFeatureLevel() < machineLevel {
		return Done{}, protocol.Errorf(protocol.Unavailable,
			"the metaserver of `ashlar server` can join once the store is migrated; `ashlar doctor` says what that waits for")
	}
	if err := s.cfg.Replica.AddNonvoter(ctx, m.ID, m.RaftAddress); err != nil {
		return Done{}, err
	}
	// A full member table has a free slot only after the replaced member is removed, so the row is written again then.
	if _, err := s.propose(ctx, put); err != nil && protocol.KindOf(err) != protocol.LimitExceeded {
		return Done{}, err
	}
	defer s.cfg.Joined()
	if err := s.cfg.Replica.RemoveReplaced(ctx, m.ID); err != nil {
		return Done{}, err
	}
	if err := s.forgetReplaced(ctx, m, before); err != nil {
		return Done{}, err
	}
	return s.propose(ctx, PutMemberCommand(m))
}

// clusterRow reads the row of the cluster from this replica's state.
func (s *server) clusterRow(ctx context.Context) (*record.Cluster, error) {
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = v.Close() }()
	return state.ClusterRow(v)
}

// announce writes a member's new addresses to the log. A server that gets the response Removed shuts down, and its disk
// is wiped. So only a leader that has just confirmed its leadership gives this response, and only when the removal is
// committed.
func (s *server) announce(ctx context.Context, m Member) (done Done, err error) {
	defer func() { s.cfg.NoteJoin("metaserver", m.ClientAddress, err) }()
	put, err := s.checkedPutCommand(ctx, m)
	if err != nil {
		return Done{}, err
	}
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return Done{}, err
	}
	if err := v.Close(); err != nil {
		return Done{}, err
	}
	switch {
	case s.cfg.Replica.IsRemoved(m.ID):
		return Done{}, protocol.Errorf(protocol.Removed, "%s is not a member of this Raft group; `ashlar member list` shows the members", protocol.Quote(m.ID))
	case !slices.Contains(s.cfg.Group().Members, m.ID):
		return Done{}, protocol.Errorf(protocol.Unavailable, "%s is being removed, and that is not committed yet; ask again", protocol.Quote(m.ID))
	}
	if err := s.checkReachable(ctx, m); err != nil {
		return Done{}, err
	}
	if err := s.cfg.Replica.MoveMember(ctx, m.ID, m.RaftAddress); err != nil {
		return Done{}, err
	}
	return s.propose(ctx, put)
}

// checkedPutCommand returns the command that writes m's addresses to the log, after
// validating it and the caller's certificate.
func (s *server) checkedPutCommand(ctx context.Context, m Member) (*record.Command, error) {
	if err := checkCaller(ctx, m); err != nil {
		return nil, err
	}
	cmd := PutMemberCommand(m)
	if s.cfg.Cluster().IsZero() {
		return nil, protocol.Errorf(protocol.Unavailable, "metaserver %s belongs to no cluster yet", s.cfg.Self)
	}
	return cmd, state.Validate(cmd)
}

// PutMemberCommand returns the command that writes a member's addresses to the log.
func PutMemberCommand(m Member) *record.Command {
	return &record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{
		Id: m.ID, ClientAddress: m.ClientAddress, RaftAddress: m.RaftAddress, AdminAddress: m.AdminAddress, FeatureLevel: m.FeatureLevel, Machine: m.Machine,
		Encryption: m.folderEncryption(), AccessFlags: m.AccessFlags, Zone: m.Zone,
	}}}}
}

// propose adds the time and the origin to cmd, for the audit, and proposes it.
func (s *server) propose(ctx context.Context, cmd *record.Command) (Done, error) {
	cmd.NowUnixMs = s.cfg.Now().UnixMilli()
	cmd.Request = "admin"
	nameSender(ctx, cmd)
	if s.cfg.Authority != nil && state.GivesAccess(cmd) {
		secured, _ := ctx.Value(connKey{}).(*trust.Conn)
		cmd.ByAuthority = secured.Issuer()
	}
	res, err := s.cfg.Replica.Propose(ctx, cmd)
	if err != nil {
		return Done{}, err
	}
	if res.GetKind() != 0 {
		return Done{}, &protocol.Error{Kind: protocol.Kind(res.GetKind()), Detail: res.GetDetail()}
	}
	return Done{By: s.cfg.Self}, nil
}

// explainNotLeader adds the leader's admin address to a not-leader error. If no leader is
// known, the error becomes Unavailable. Other errors are returned unchanged.
func (s *server) explainNotLeader(ctx context.Context, err error) error {
	if protocol.KindOf(err) != protocol.NotLeader {
		return err
	}
	leader := s.cfg.Group().Leader
	if leader == "" {
		return protocol.Errorf(protocol.Unavailable, "metaserver %s knows no leader; try again, or ask another metaserver", s.cfg.Self)
	}
	e := protocol.Errorf(protocol.NotLeader, "%s: metaserver %s leads", protocol.AsError(err).Detail, leader)
	if leader != s.cfg.Self {
		e.Leader = s.findMemberRow(ctx, leader).GetAdminAddress()
	}
	return e
}

// findMemberRow returns a member's row in this replica's state; nil if it has none.
func (s *server) findMemberRow(ctx context.Context, id string) *record.MetaMember {
	members, _ := s.memberRows(ctx)
	for _, m := range members {
		if m.GetId() == id {
			return m
		}
	}
	return nil
}
