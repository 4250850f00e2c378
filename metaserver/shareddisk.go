package metaserver

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// askSharedDisk returns Config.SharedDisk of the metaserver id at addr; an empty one if it has none, and nil if it
// does not respond.
func (s *Server) askSharedDisk(ctx context.Context, id, addr string) *pb.SharedDisk {
	if id == s.ID() {
		if s.cfg.SharedDisk == nil {
			return &pb.SharedDisk{}
		}
		return s.cfg.SharedDisk()
	}
	var list pb.MemberListAnswer
	err := s.pinger.Call(ctx, addr, protocol.PathMemberList, &pb.MemberListRequest{Level: pb.Level_LEVEL_STALE, WithDisks: true}, &list)
	if err != nil {
		return nil
	}
	for _, m := range list.GetMembers() {
		if m.GetId() == id && m.GetDisk() != nil {
			return m.GetDisk()
		}
	}
	return &pb.SharedDisk{}
}
