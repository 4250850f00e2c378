package meta

import (
	"context"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Mutate sends a change and retries until the outcome is certain or its time is used up.
// The change runs at most once. build makes the request from a call (session and sequence
// number), and every retry repeats that call. If pinned is nil, Mutate chooses the
// session. The error has the kind that a server returned; UnknownOutcome if the change
// may have happened or may still happen; Unavailable or Canceled if it certainly did not.
func (g *Group) Mutate(ctx context.Context, pinned *Session, path string, build func(*pb.Call) rpc.Message, ans rpc.Message) error {
	if path != protocol.PathCommit && path != protocol.PathUploadAbort {
		return g.mutate(ctx, pinned, path, 0, build, ans)
	}
	var call *pb.Call
	err := g.mutate(ctx, pinned, path, 1, func(c *pb.Call) rpc.Message {
		call = c
		return build(c)
	}, ans)
	if protocol.KindOf(err) == protocol.ClaimsRefused && call.GetNoneUploading() {
		// The refused commit has reported the end of its upload, which goes on and still needs its blocks.
		if err := g.ReportUploads(ctx, pinned); err != nil {
			g.cfg.Logger.Debug("could not report an upload after its commit was refused", "err", err)
		}
	}
	return err
}

// ReportUploads is a keepalive for a client session. Like every mutation, it reports the running uploads to the
// metaservers. If pinned is nil, it uses any session.
func (g *Group) ReportUploads(ctx context.Context, pinned *Session) error {
	// The protocol has no keepalive request, so abort a staged upload that does not exist, which has no other effect.
	err := g.mutate(ctx, pinned, protocol.PathUploadAbort, 0, func(call *pb.Call) rpc.Message {
		return &pb.UploadAbortRequest{Call: call, Upload: call.GetSession()}
	}, &pb.UploadAbortAnswer{})
	if protocol.KindOf(err) == protocol.NotFound {
		return nil
	}
	return err
}

// mutate sends a change that itself ends so many of the running uploads.
func (g *Group) mutate(ctx context.Context, pinned *Session, path string, ends int, build func(*pb.Call) rpc.Message, ans rpc.Message) error {
	var last error
	for range g.sessions.size() + maxFreshSessions { // After a pause, every pooled session has expired.
		s, call, err := g.sessions.takeCall(ctx, pinned)
		if err != nil {
			return err
		}
		call.ForKey, _ = ctx.Value(forKey{}).(string)
		low, uploading := g.lowWater()
		call.NoneUploading = uploading <= ends
		if !call.NoneUploading {
			g.sessions.markUploadReported(s)
		}
		if !low.IsZero() {
			call.OldestUpload = pbversion.To(low)
		}
		err, unknown := g.call(ctx, path, build(call), ans)
		g.sessions.finishCall(s, call.GetSequence(), call.NoneUploading && !unknown)
		g.closeIdleSoon()
		kind := protocol.KindOf(err)
		if kind == protocol.Unauthorized && unknown { // the key expired or was revoked after an earlier attempt
			return protocol.Errorf(protocol.UnknownOutcome, "%s: no response, and the next attempt was refused: %w", path, err)
		}
		if kind != protocol.SessionExpired && kind != protocol.StaleRequest {
			return err
		}
		g.sessions.forgetSession(s)
		if unknown {
			return protocol.Errorf(protocol.UnknownOutcome, "%s: the client session expired before the outcome was known: %w", path, err)
		}
		if pinned != nil {
			return err
		}
		last = err
	}
	return last
}

// maxFreshSessions bounds how many new client sessions one mutation tries. It switches sessions only if it certainly was
// not executed under the previous one.
const maxFreshSessions = 3

type forKey struct{}

// ForKey returns a context whose mutations are made on behalf of the access key with this id.
func ForKey(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, forKey{}, id)
}
