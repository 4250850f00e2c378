package blockserver

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/protocol/trust/join"
)

// findMetaservers asks the addresses in Config.Join that the node does not know yet for the current metaservers, and
// adds those. A node normally learns of new metaservers from the known ones, so without this it could not reach the
// cluster after all known ones have moved or died.
func (s *Server) findMetaservers(ctx context.Context) {
	known := s.known.Load()
	unknown := slices.DeleteFunc(slices.Clone(s.cfg.Join), func(addr string) bool { return slices.Contains(known.Admin, addr) })
	if !s.joined || len(unknown) == 0 {
		return
	}
	// The response to a certificate renewal lists the metaservers' addresses. A renewal is the only request that a node
	// may send to an admin port.
	found, err := join.Renew(ctx, unknown, s.cfg.trust)
	if err != nil {
		return
	}
	// The responding metaserver may have a stale list, so keep the known addresses too until the leader is asked again.
	s.known.CompareAndSwap(known, &join.Servers{Client: union(found.Servers.Client, known.Client), Admin: union(found.Servers.Admin, known.Admin)})
	s.noteMovedMetaservers()
}

func union(first, second []string) (all []string) {
	for _, addr := range slices.Concat(first, second) {
		if addr != "" && !slices.Contains(all, addr) {
			all = append(all, addr)
		}
	}
	return all
}
