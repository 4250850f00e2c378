package link

import (
	"errors"
	"io"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/protocol"
)

// maxCallEntries bounds the bytes of the entries in one call, unless the call has only one.
// So a connection with 100 KiB per second can carry a call within its limit of 10 s.
const maxCallEntries = 1 << 20

// maxHeartbeats bounds the heartbeats that wait for raft's main loop. Above it, the error
// is Busy.
const maxHeartbeats = 2

var errBusyMainLoop = protocol.Errorf(protocol.Busy, "raft port: %d heartbeats wait for raft already", maxHeartbeats)

// Transport is hashicorp/raft's own network transport with four differences: in how it
// handles heartbeats (*one thread*, doc.go), calls of a deposed leader (AppendEntries), long
// calls (shorten) and idle connections in an election (pastClosed).
//
// Raft would handle heartbeats on the connection's goroutine, concurrently with its main loop, so that a slow disk does
// not make a follower look dead. But a heartbeat of a newer term then changes the term while a leader's main loop is
// handling a command. The leader would append that command in the term of the other leader. Then two entries have the
// same index and term, nothing can tell them apart, and the states differ
// (https://github.com/hashicorp/raft/issues/695). So here heartbeats reach raft's state only through its main loop:
//
//   - A heartbeat of this member's own term changes no term. It only says who leads, and
//     that the leader is alive. It is answered at once, and raft's main loop gets it later.
//   - Any other heartbeat waits for the main loop, like every call. At most maxHeartbeats
//     may wait. Otherwise repeated calls of a leader that has given up on the first ones
//     would use up the port while the main loop installs a long snapshot.
type Transport struct {
	*raft.NetworkTransport
	term   func() uint64
	header raft.RPCHeader
	calls  chan raft.RPC
	// heard buffers one heartbeat that was already acknowledged, until raft's main loop takes it.
	heard chan raft.RPC
	// waits is a semaphore that limits the heartbeats waiting for raft's main loop.
	waits chan struct{}
	done  chan struct{}
	once  sync.Once
	group sync.WaitGroup
	acked *Ledger
	// secured is set if connections use TLS, in which case followers close them at a maximum age.
	secured bool
	// idle bounds the idle connections to one member.
	idle int
	// yields is Config.Yields.
	yields func() bool
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// NewTransport starts a transport of the member id. term is the highest term that the
// member has ever saved. acked knows which followers have lost entries. The transport sends
// them neither entries nor snapshots.
func NewTransport(cfg *raft.NetworkTransportConfig, id string, term func() uint64, acked *Ledger) *Transport {
	inner := raft.NewNetworkTransportWithConfig(cfg)
	t := &Transport{
		NetworkTransport: inner, term: term, calls: make(chan raft.RPC), heard: make(chan raft.RPC, 1), done: make(chan struct{}),
		waits: make(chan struct{}, maxHeartbeats), acked: acked, idle: cfg.MaxPool,
		header: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax,
			ID:              []byte(id), Addr: inner.EncodePeer(raft.ServerID(id), inner.LocalAddr()),
		},
	}
	if s, ok := cfg.Stream.(*Stream); ok {
		t.secured = s.layer.cfg.Trust != nil
		t.yields = s.layer.cfg.Yields
	}
	inner.SetHeartbeatHandler(t.handleHeartbeat)
	t.group.Go(t.forward)
	return t
}

// Consumer returns the channel from which raft's main loop takes calls.
func (t *Transport) Consumer() <-chan raft.RPC { return t.calls }

// SetHeartbeatHandler does nothing, so raft's own handler is not used.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntries sends entries of a leader, as long as the leader's term is still this member's own. Raft reads these
// entries from the log concurrently with its main loop. Meanwhile the main loop may have seen the next leader and
// overwritten some of them. The call would then mix entries of two histories, in a term that a follower may still
// accept. The log is overwritten only after the newer term is saved. So if no newer term is saved now, everything in
// the call was read before.
func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if now := t.term(); now != req.Term {
		return protocol.Errorf(protocol.NotLeader, "raft port: the leader of term %d is deposed in term %d", req.Term, now)
	}
	if t.acked.Lost(id, req.Term) {
		return errLostEntries(id)
	}
	shorten(req)
	err := t.NetworkTransport.AppendEntries(id, target, req, resp)
	if t.secured && errors.Is(err, io.EOF) {
		// The follower has closed the idle connection because of its age. Raft would log an
		// error and wait. It is safe to send the same call twice.
		err = t.NetworkTransport.AppendEntries(id, target, req, resp)
	}
	if err != nil {
		return err
	}
	if !t.acked.add(id, req, resp) {
		return errLostEntries(id)
	}
	return nil
}

// RequestVote asks a member for its vote.
func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.pastClosed(func() error { return t.NetworkTransport.RequestVote(id, target, req, resp) })
}

// RequestPreVote asks a member whether it would give its vote.
func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if t.yields != nil && t.yields() {
		return protocol.Errorf(protocol.Unavailable, "raft port: this member leaves the election to those that others can connect to")
	}
	return t.pastClosed(func() error { return t.NetworkTransport.RequestPreVote(id, target, req, resp) })
}

// pastClosed retries a call that fails on pooled connections which the other member has closed, for example at a
// restart. Raft requests a vote once per election, so each stale connection would cost an election timeout. Vote
// requests are idempotent.
func (t *Transport) pastClosed(call func() error) error {
	err := call()
	for range t.idle {
		if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
			break
		}
		err = call()
	}
	return err
}

// Campaign tells this member's own raft to begin an election now, as a leader does that hands
// over. It does nothing while raft's main loop is busy.
func (t *Transport) Campaign() { t.offer(&raft.TimeoutNowRequest{RPCHeader: t.header}) }

// StepDown makes this member's own raft a follower in term, with a heartbeat that names no leader. A Raft member may do
// that at any time. It does nothing if raft is in a later term, or while its main loop is busy.
func (t *Transport) StepDown(term uint64) {
	t.offer(&raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term})
}

// NoteCommit tells this member's own raft that the leader of term has committed the entry index of that term. It is the
// call without entries that this leader would send next, so raft checks it against the log like any other. It does
// nothing while raft's main loop is busy.
func (t *Transport) NoteCommit(leader string, term, index uint64) {
	t.offer(&raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader), Addr: []byte(leader)},
		Term:      term, PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: index,
	})
}

func (t *Transport) offer(command any) {
	select {
	case t.calls <- raft.RPC{Command: command, RespChan: make(chan raft.RPCResponse, 1)}:
	default:
	}
}

// InstallSnapshot sends no snapshot to a follower that has lost entries. With the snapshot,
// the follower would look like any other, although it has also forgotten its votes.
func (t *Transport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if t.acked.Lost(id, req.Term) {
		return errLostEntries(id)
	}
	return t.NetworkTransport.InstallSnapshot(id, target, req, resp, data)
}

func errLostEntries(id raft.ServerID) error {
	return protocol.Errorf(protocol.Corrupt,
		"raft port: metaserver %s has lost entries that it had acknowledged: it runs on an older copy of its folder, and is told to end", id)
}

// shorten removes entries from a call until the rest fits into maxCallEntries, but leaves
// at least one. Raft limits the number of entries, and every call has the same time limit.
// On a slow connection, 64 large entries would always take too long, and a member that lags
// could never catch up. Raft continues after the last entry in req when the call returns.
// The follower is told to commit only up to that entry.
func shorten(req *raft.AppendEntriesRequest) {
	size := 0
	for i, l := range req.Entries {
		if size += len(l.Data) + len(l.Extensions); i > 0 && size > maxCallEntries {
			req.Entries = req.Entries[:i]
			req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.Entries[i-1].Index)
			return
		}
	}
}

// Close ends every call. It can be called again.
func (t *Transport) Close() error {
	t.once.Do(func() { close(t.done) })
	err := t.NetworkTransport.Close()
	t.group.Wait()
	return err
}

// forward delivers incoming RPCs other than heartbeats to raft's main loop, as well as the heartbeats that were already
// acknowledged.
func (t *Transport) forward() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			t.deliver(rpc)
		case rpc := <-t.heard:
			t.deliver(rpc)
		case <-t.done:
			return
		}
	}
}

func (t *Transport) deliver(rpc raft.RPC) {
	nameCaller(rpc.Command)
	select {
	case t.calls <- rpc:
	case <-t.done:
	}
}

// nameCaller makes raft identify an RPC's sender by member id, so that votes are recorded by id. A release without
// [ByID] sends its address instead.
func nameCaller(command any) {
	var h *raft.RPCHeader
	switch c := command.(type) {
	case *raft.RequestVoteRequest:
		h = &c.RPCHeader
	case *raft.RequestPreVoteRequest:
		h = &c.RPCHeader
	case *raft.AppendEntriesRequest:
		h = &c.RPCHeader
	case *raft.InstallSnapshotRequest:
		h = &c.RPCHeader
	}
	if h != nil && len(h.ID) > 0 {
		h.Addr = h.ID
	}
}

// handleHeartbeat runs on the goroutine of a connection, which sends what RespChan gets.
func (t *Transport) handleHeartbeat(rpc raft.RPC) {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || req.Term != t.term() {
		select {
		case t.waits <- struct{}{}:
			t.deliver(rpc)
			<-t.waits
		default:
			rpc.Respond(nil, errBusyMainLoop)
		}
		return
	}
	// The leader knows whom it has called, so the response names nobody.
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: req.Term, Success: true}, nil)
	select {
	case t.heard <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}:
	default:
	}
}
