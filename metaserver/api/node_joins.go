package api

import (
	"cmp"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxRefusedJoins bounds the refused servers that the leader remembers. Anyone who reaches the admin port can add
	// one.
	maxRefusedJoins = 8
	// refusedJoinKept is how long the leader remembers a rejected attempt to join the cluster.
	refusedJoinKept = time.Hour
)

// joins records the servers that this leader has refused recently, so that operators see them without reading those
// servers' logs. Its zero value is empty.
type joins struct {
	mu      sync.Mutex
	refused []findings.RefusedJoin
}

// NoteJoin remembers why a server could not join or register. kind is "metaserver" or "blockserver", and addr its address,
// with a port or without. A server that succeeds (err is nil) is forgotten.
func (a *API) NoteJoin(kind, addr string, err error) {
	switch protocol.KindOf(err) {
	case 0, protocol.Unauthorized, protocol.InvalidArgument, protocol.PreconditionFailed, protocol.LimitExceeded, protocol.Removed, protocol.Unsupported:
	default:
		return // it tries again
	}
	host, _, split := net.SplitHostPort(addr)
	if split != nil {
		host = addr
	}
	server := kind + " at " + host[:min(len(host), protocol.MaxAddressLength)]
	j := &a.joins
	j.mu.Lock()
	defer j.mu.Unlock()
	j.refused = slices.DeleteFunc(j.refused, func(r findings.RefusedJoin) bool { return r.Server == server })
	if err == nil {
		return
	}
	if len(j.refused) == maxRefusedJoins {
		j.refused = slices.Delete(j.refused, 0, 1)
	}
	j.refused = append(j.refused, findings.RefusedJoin{
		Server: server, At: a.cfg.Now(), Why: protocol.AsError(err).Detail, IsRemoved: protocol.KindOf(err) == protocol.Removed,
	})
}

// list returns the servers whose attempts to join were recently rejected, sorted by name.
func (j *joins) list(now time.Time) []findings.RefusedJoin {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.refused = slices.DeleteFunc(j.refused, func(r findings.RefusedJoin) bool { return now.Sub(r.At) > refusedJoinKept })
	return slices.SortedFunc(slices.Values(j.refused), func(a, b findings.RefusedJoin) int { return cmp.Compare(a.Server, b.Server) })
}
