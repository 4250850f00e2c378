package metaserver

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// announceSoon is the retry interval while the log lacks this server's addresses.
	announceSoon = 50 * time.Millisecond
	// announceLate is the polling interval once the log has the addresses.
	announceLate = 2 * time.Second
	// sayEvery is the pause between two log lines of a server that still waits for a
	// leader.
	sayEvery = 5 * time.Second
	// announceTimeout bounds one attempt to record this server's addresses in the Raft log.
	announceTimeout = 5 * time.Second
	// lonelyRounds is how many intervals a server waits without a leader before it asks the other members again.
	lonelyRounds = 20
)

// self describes this server with the addresses that others use.
func (s *Server) self() admin.Member {
	return admin.Member{
		ID:            s.identity.Server.String(),
		ClientAddress: s.ports.client.advertise,
		RaftAddress:   s.ports.raft.advertise,
		AdminAddress:  s.ports.admin.advertise,
		FeatureLevel:  s.announcedLevel.Load(),
		Machine:       s.cfg.Machine,
	}
}

// memberRows reads the member rows of this replica's state.
func (s *Server) memberRows(ctx context.Context) ([]*record.MetaMember, error) {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = v.Close() }()
	return state.MetaMembers(v)
}

// isAnnounced reports whether the replicated metadata and the Raft configuration have this server's current addresses.
// A server without a machine label must also have become a voter.
func (s *Server) isAnnounced(ctx context.Context) bool {
	me := s.self()
	inGroup := slices.ContainsFunc(s.replica.Status().Members, func(m replica.Member) bool {
		return m.ID == me.ID && m.RaftAddress == me.RaftAddress && (m.Voter || me.Machine != "")
	})
	rows, err := s.memberRows(ctx)
	return err == nil && inGroup && !s.endsAccessRule(rows) && slices.ContainsFunc(rows, s.isOwnRow)
}

// isOwnRow reports whether the row says all that the metadata should know about this server. A store that is not
// migrated yet drops most fields, so the server announces those again afterwards.
func (s *Server) isOwnRow(row *record.MetaMember) bool {
	own := admin.PutMemberCommand(s.member()).GetPutMetaMember().GetMember()
	if cluster, err := readStale(s.replica, state.ClusterRow); err == nil && featurelevel.NeedsMigration(cluster.GetSettings().GetFeatureLevel()) {
		own.Machine, own.Zone, own.Encryption, own.AccessFlags = row.Machine, row.Zone, row.Encryption, row.AccessFlags
	}
	return proto.Equal(row, own)
}

// announce makes sure, until ctx ends, that the log has this server's addresses. It closes
// ready when the log has them and a leader is known. A server that knows no leader for some
// time asks the other members. They may have new addresses, or have removed this server
// while it could not be reached.
func (s *Server) announce(ctx context.Context) {
	said := time.Now()
	var saidFormat time.Time
	for lonely, soon := 0, announceSoon; ; {
		if err := s.cfg.refusePlainState(s.replica); err != nil {
			s.fail(err)
			return
		}
		if err := s.followUpgrade(); err != nil && ctx.Err() == nil && time.Since(saidFormat) > sayEvery {
			saidFormat = time.Now()
			s.cfg.Logger.Warn("cannot record the new feature level in the data folder, so the upgrade waits; will try again", "error", err)
		}
		pause, asked, err := soon, false, error(nil)
		switch {
		case !s.isAnnounced(ctx):
			asked, err = true, s.announceOnce(ctx)
			soon = min(2*soon, announceLate/2)
		case s.replica.Status().LeaderID == "":
			pause = announceSoon
			if lonely++; lonely%lonelyRounds == 0 {
				asked, err = true, s.announceOnce(ctx)
			}
		case !s.isReady() && s.cfg.Machine != "" && s.awaitsVote(ctx):
			pause = announceSoon
		default:
			s.readyOnce.Do(func() { close(s.ready) })
			pause, lonely, soon = sleep.UntilTick(announceLate), 0, announceSoon
			said = time.Now()
		}
		if asked && time.Since(said) > sayEvery && s.WhyReadOnly() == nil {
			said = time.Now()
			s.warnNoLeader(err)
		}
		if !sleep.For(ctx, pause) {
			return
		}
	}
}

func (s *Server) isReady() bool {
	select {
	case <-s.ready:
		return true
	default:
		return false
	}
}

// warnNoLeader logs which members do not respond, and what an operator can do.
func (s *Server) warnNoLeader(err error) {
	st := s.replica.Status()
	missing := []string{}
	for _, m := range st.Members {
		if places := s.replica.AddressesOf(m.ID); m.ID != st.ID {
			missing = append(missing, fmt.Sprintf("%s at %v", m.ID, places))
		}
	}
	s.cfg.Logger.Warn("waiting for a leader, which needs a majority of the members; if they have other addresses now, start this server with --join and the admin address of one",
		"others", missing, "error", err)
}

// announceOnce makes one attempt to record this server's addresses in the Raft log. It shuts the server down if the
// server was removed from its Raft group.
func (s *Server) announceOnce(ctx context.Context) error {
	err := s.recordOwnAddresses(ctx)
	if protocol.KindOf(err) == protocol.Removed && ctx.Err() == nil {
		s.failAsRemoved()
	}
	return err
}

// recordOwnAddresses makes the leader write this server's addresses to the log.
func (s *Server) recordOwnAddresses(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	if s.replica.Status().LeaderID != s.identity.Server.String() {
		return s.askLeader(ctx, func(addr string) error {
			err := s.admin.Announce(ctx, addr, s.member())
			if err == nil && s.cfg.Machine == "" && slices.Contains(s.replica.Status().Members, replica.Member{ID: s.ID(), RaftAddress: s.RaftAddr()}) {
				return s.admin.Join(ctx, addr, s.member()) // a non-voter has lost its label
			}
			return err
		})
	}
	if err := s.replica.MoveMember(ctx, s.ID(), s.ports.raft.advertise); err != nil {
		return err
	}
	return s.proposeCommand(ctx, admin.PutMemberCommand(s.member()))
}

// proposeCommand proposes a command for this server itself. If the result has an error
// kind, it returns that error.
func (s *Server) proposeCommand(ctx context.Context, cmd *record.Command) error {
	cmd.NowUnixMs = s.cfg.now().UnixMilli()
	cmd.Request = "metaserver"
	res, err := s.replica.Propose(ctx, cmd)
	if err == nil && res.GetKind() != 0 {
		err = &protocol.Error{Kind: protocol.Kind(res.GetKind()), Detail: res.GetDetail()}
	}
	return err
}
