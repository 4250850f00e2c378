package blockserver

import (
	"cmp"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver/scrub"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// serveStatus handles GET /v1/status. With ?peer=ADDRESS it fails unless this node can fetch from that one.
func (s *Server) serveStatus(ctx *fasthttp.RequestCtx) error {
	if err := checkMethod(ctx, "GET", fasthttp.MethodGet); err != nil {
		return err
	}
	_, query := rpc.Target(ctx)
	if peer, asked := strings.CutPrefix(string(query), "peer="); asked {
		// The caller chooses the address that this node connects to.
		if err := rpc.CheckCaller(rpc.Context(ctx), trust.Meta); err != nil {
			return err
		}
		if err := s.peers.Probe(rpc.Context(ctx), peer); err != nil {
			return protocol.Errorf(protocol.Unavailable, "it cannot fetch from %s: %v", peer, err)
		}
	}
	status := s.Status()
	if string(query) == "leader=1" {
		status.LeaderAddress = s.findLeader(rpc.Context(ctx))
		status.HearsLeader = status.LeaderAddress != ""
	}
	return rpc.Reply(ctx, fasthttp.StatusOK, status)
}

// Status describes the node and its disks. FreeSlots is how many blocks of the default size
// fit into the free memory now.
func (s *Server) Status() *pb.BlockserverStatus {
	cluster := s.store.Cluster()
	response := &pb.BlockserverStatus{
		Zone: s.cfg.Zone, HighestSeen: pbversion.To(s.highestSeen()), SealsClaims: s.sealsClaims(), FirstLock: s.firstLock(),
		MakesPieces: true, ParityFormat: parity.RawFormat, Release: release.Name(), SupportedLevel: release.FeatureLevel,
		FreeSlots:   uint32(max(0, s.memory.bytes.Limit()-s.memory.bytes.Used()) / protocol.DefaultBlockSize),
		MemoryBytes: uint64(s.memory.bytes.Limit()), AcceptsPlain: s.cfg.trust != nil && s.cfg.Insecure,
	}
	response.IsStopping = s.cfg.IsStopping != nil && s.cfg.IsStopping()
	if !cluster.IsZero() {
		response.Cluster = cluster[:]
	}
	if identity, start := s.store.Identity(), s.start.Load(); start != nil {
		response.Identity, response.Start = identity[:], *start
	}
	if m := s.member.Load(); m != nil {
		response.Registered, response.Node, response.Incarnation = true, uint32(m.node), uint64(m.incarnation)
	}
	scrubbed, stored := s.scrub.Status(), uint64(0)
	for i, d := range s.store.Disks() {
		status := &pb.DiskStatus{
			Scrub:  scrubToWire(scrubbed[i]),
			Number: d.Number, Disk: d.ID[:], Path: d.Path, CapacityBytes: d.Capacity, UsedBytes: d.Used,
			FreeBytes: d.Free, Blocks: d.Blocks, Quarantined: d.Quarantined, Acks: d.Acks, Full: d.Full, SlowMs: uint32(d.Slow.Milliseconds()),
			Inodes: d.Inodes, FreeInodes: d.FreeInodes, Shared: d.Shared, Device: s.devices[d.Path], Encryption: s.encryptionOf(d),
			Operations: d.Operations, OperationsUs: d.OperationsUs, NearlyFull: d.NearlyFull,
		}
		if d.Drain != nil {
			status.Drain = &pb.DiskDrain{Done: d.Drain.IsDone, Problem: d.Drain.Problem}
		}
		if d.Failure != nil {
			status.Failure = d.Failure.Error()
		} else {
			status.Room = &pb.DiskRoom{
				Bytes: d.Room, FileSystem: s.fileSystems[d.Path], FileSystemFreeBytes: d.FileSystemFree, ReserveBytes: d.Reserve,
				OrderMarginBytes: d.OrderMargin,
			}
		}
		response.Disks = append(response.Disks, status)
		stored += d.Acks
	}
	response.BadLinks = s.links.BadLinks(s.metaservers(), stored)
	for _, d := range s.store.MissingDisks() {
		path, why := s.cfg.folders.DescribeMissing(d.ID)
		response.Disks = append(response.Disks, &pb.DiskStatus{Disk: d.ID[:], Path: path, Missing: true, Failure: "missing: " + cmp.Or(why, d.Why)})
	}
	return response
}

func scrubToWire(s scrub.Status) *pb.Scrub {
	out := &pb.Scrub{
		WithinSeconds: uint64(s.Within / time.Second), Paused: s.Paused, Permille: s.Permille,
		Files: s.Files, Bytes: s.Bytes, Bad: s.Bad, Waiting: s.Waiting, Problem: s.Problem,
	}
	if !s.Oldest.IsZero() {
		out.OldestUnixMs = s.Oldest.UnixMilli()
	}
	out.UnverifiedUnixMs = s.Unverified.UnixMilli()
	return out
}

// changeScrub handles POST /v1/scrub.
func (s *Server) changeScrub(q *pb.ScrubRequest) error {
	switch q.GetAction() {
	case pb.ScrubRequest_START:
		return s.scrub.Start()
	case pb.ScrubRequest_PAUSE:
		return s.scrub.Pause()
	case pb.ScrubRequest_RESUME:
		return s.scrub.Resume()
	case pb.ScrubRequest_PACE:
		return s.scrub.SetPace(time.Duration(min(q.GetWithinSeconds(), uint64(2*scrub.MaxWithin/time.Second))) * time.Second)
	}
	return protocol.Errorf(protocol.InvalidArgument, "unknown scrub action %d; the actions are start, pause, resume and pace", q.GetAction())
}

// healthz handles GET /healthz, which succeeds as long as the process responds.
func (s *Server) healthz(ctx *fasthttp.RequestCtx) error {
	return respondToCheck(ctx, nil)
}

// respondToCheck responds to a health check, which fails if there is a problem.
func respondToCheck(ctx *fasthttp.RequestCtx, problem error) error {
	if err := checkMethod(ctx, "GET, HEAD", fasthttp.MethodGet, fasthttp.MethodHead); err != nil {
		return err
	}
	if problem != nil {
		return problem
	}
	ctx.SetContentType("text/plain; charset=utf-8")
	ctx.SetBodyString("ok\n")
	return nil
}
