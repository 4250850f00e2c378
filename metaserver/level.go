package metaserver

import (
	"context"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/dispatch/upgrade"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// raiseFormat marks the folder with a feature level, and only then lets the server announce it. Calls must not overlap
// with each other or with finishForming.
func (s *Server) raiseFormat(level uint32) error {
	raised, err := s.identity.raiseFormat(s.cfg.Dir, level)
	// Other goroutines read the other fields of s.identity.
	s.identity.Format = raised.Format
	s.announcedLevel.Store(raised.Format)
	return err
}

// followUpgrade raises the folder's format when the upgrade is being finalized. If the folder is a copy from before, the
// cluster may be at the new level already.
func (s *Server) followUpgrade() error {
	if s.announcedLevel.Load() == identityFormat {
		return nil
	}
	p, err := readStale(s.replica, upgrade.Read)
	if err != nil || p.Level() == 0 {
		return err
	}
	return s.raiseFormat(p.LevelToAnnounce(s.ID()))
}

// joinAtLevel gives a new folder the feature level of the leader at addr, and asks that leader to admit the server.
func (s *Server) joinAtLevel(ctx context.Context, addr string) error {
	if err := s.adoptLevelOf(ctx, addr); err != nil {
		return err
	}
	me := s.member()
	refusal := s.admin.Join(ctx, addr, me)
	if protocol.KindOf(refusal) != protocol.Unsupported {
		return refusal
	}
	// The level may have risen between the two requests.
	if err := s.adoptLevelOf(ctx, addr); err != nil {
		return err
	}
	if s.announcedLevel.Load() == me.FeatureLevel {
		return refusal
	}
	return s.admin.Join(ctx, addr, s.member())
}

func (s *Server) adoptLevelOf(ctx context.Context, addr string) error {
	h, err := s.admin.Hello(ctx, addr)
	if err != nil || h.Cluster != s.identity.Cluster {
		return err // Another cluster refuses the join.
	}
	if err := featurelevel.CheckMetaserver(addr, h.FeatureLevel, h.SupportedLevel); err != nil {
		return err
	}
	if err := s.cfg.refuseInsecure(h.KeysRequired); err != nil {
		return err
	}
	return s.raiseFormat(min(h.FeatureLevel, identityFormat))
}

// askSupportedLevel returns the highest feature level of the build that a member runs now; 0 if it does not say.
func (s *Server) askSupportedLevel(ctx context.Context, id, addr string) (uint32, error) {
	if id == s.ID() {
		return state.FeatureLevel, nil
	}
	var list pb.MemberListAnswer
	err := s.pinger.Call(ctx, addr, protocol.PathMemberList, &pb.MemberListRequest{Level: pb.Level_LEVEL_STALE}, &list)
	if err == nil && list.GetAnsweredBy() != id {
		err = protocol.Errorf(protocol.NotFound, "another metaserver responds at %s", addr)
	}
	return list.GetSupportedLevel(), err
}
