package api

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxOpenings bounds how many times one request tries to open a client session. Retries are needed because another
// client may take the slot that an eviction has just freed.
const maxOpenings = 4

// sessionRoom is implemented by the dispatcher. It evicts client sessions when their limit is reached.
type sessionRoom interface {
	// EndSomeSessions evicts client sessions that are idle, or whose client has too many. It returns Busy if none
	// qualifies.
	EndSomeSessions(ctx context.Context) error
}

// sessionOpen opens a client session, which makes retried requests idempotent. The client supplies a random id, so a
// retry opens the same session. If it supplies none, the server generates one; a retry then opens a second session, and
// the first expires unused.
func (a *API) sessionOpen(ctx context.Context, q *pb.SessionOpenRequest) (*pb.SessionOpenAnswer, error) {
	id := q.GetSession()
	if len(id) == 0 {
		id = securerandom.IDBytes()
	}
	open := func() (*record.Result, error) {
		return a.propose(ctx, &record.Command{Body: &record.Command_OpenSession{OpenSession: &record.OpenSession{Session: id}}})
	}
	res, err := open()
	work, ok := a.cfg.Work.(sessionRoom)
	for tries := 1; ok && protocol.KindOf(err) == protocol.LimitExceeded && tries < maxOpenings; tries++ {
		if err = work.EndSomeSessions(ctx); err == nil {
			res, err = open()
		}
	}
	if err != nil {
		return nil, err
	}
	return &pb.SessionOpenAnswer{Session: id, Window: protocol.SessionWindow, Version: res.GetVersion()}, nil
}

// sessionClose closes a client session and aborts its uncommitted staged uploads.
func (a *API) sessionClose(ctx context.Context, q *pb.SessionCloseRequest) (*pb.SessionCloseAnswer, error) {
	if err := a.checkOwner(ctx, q.GetSession()); err != nil {
		return nil, err
	}
	cmd := &record.CloseSession{Session: q.GetSession()}
	res, err := a.propose(ctx, &record.Command{Body: &record.Command_CloseSession{CloseSession: cmd}})
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	return &pb.SessionCloseAnswer{Version: res.GetVersion()}, nil
}

// checkOwner returns Unauthorized if another client has opened the session. Clients with the same key or
// certificate count as one. Operators may close every session, and so may everybody without TLS.
//
// A client session's owner never changes, so the state machine need not repeat this check. The id could pass to another
// client only if that client generated the same 128 random bits.
func (a *API) checkOwner(ctx context.Context, session []byte) error {
	sender := &record.Command{}
	nameSender(ctx, sender)
	name := cmp.Or(state.ClientOf(sender.Actor), sender.ByKey, sender.ByCertificate)
	if name == "" || isOperator(ctx) {
		return nil
	}
	owner, err := readAnyway(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, session, state.SessionOwner)
	if err == nil && owner != "" && owner != name {
		err = protocol.Errorf(protocol.Unauthorized,
			"another client has opened this session, with another key or certificate; only it and operators may close the session, which expires when nobody uses it")
	}
	return err
}
