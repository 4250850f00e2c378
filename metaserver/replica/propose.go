package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// proposal is a command that waits for its outcome.
type proposal struct {
	bytes []byte
	rows  int
	// before and after are commands that directly precede and follow this one in its entry. Either both are set, or none.
	before, after []byte
	// taken is set by the batcher or by a caller that gives up, whichever comes first.
	taken atomic.Bool
	done  chan outcome
}

type outcome struct {
	result *record.Result
	err    error
}

// Propose puts cmd into the log and returns the result of applying it. A Result with a Kind
// is no error here. Errors are *protocol.Error:
//
//	NotLeader       not done: ask the leader
//	Busy            not done: the queue is full
//	Full            not done: a metaserver's disk has no space for it (room.go)
//	TooLarge        not done, ever: the command alone is above MaxEntrySize
//	Canceled        not done: ctx was done before the command was handed to raft
//	Unavailable     not done: leadership is moving, or the replica is closing
//	UnknownOutcome  perhaps done, now or later
func (r *Replica) Propose(ctx context.Context, cmd *record.Command) (*record.Result, error) {
	return r.propose(ctx, cmd, nil, nil)
}

// ProposeInBreakGlassMode is Propose for a command that object lock forbids. The mode begins and ends in the command's
// entry, so no other command can make use of it.
func (r *Replica) ProposeInBreakGlassMode(ctx context.Context, cmd *record.Command) (*record.Result, error) {
	r.stampLeadershipAge(cmd)
	encode := func(q *pb.LastResortRequest) ([]byte, error) {
		c := proto.CloneOf(cmd) // with its time and its sender
		c.Body = &record.Command_LastResort{LastResort: q}
		return c.MarshalVT()
	}
	begin, errBegin := encode(&pb.LastResortRequest{})
	end, errEnd := encode(&pb.LastResortRequest{End: true})
	if err := errors.Join(errBegin, errEnd); err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "command: %w", err)
	}
	return r.propose(ctx, cmd, begin, end)
}

func (r *Replica) propose(ctx context.Context, cmd *record.Command, before, after []byte) (*record.Result, error) {
	result, err := r.commit(ctx, cmd, before, after)
	if err == nil {
		err = r.awaitMirrorOfResult(ctx)
	}
	if err != nil {
		return nil, err
	}
	return result, nil
}

// commit returns when the voters have the command, and this member has applied it.
func (r *Replica) commit(ctx context.Context, cmd *record.Command, before, after []byte) (*record.Result, error) {
	r.stampLeadershipAge(cmd)
	bytes, err := cmd.MarshalVT()
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "command: %w", err)
	}
	if len(bytes)+1+binary.MaxVarintLen32 > protocol.MaxEntrySize {
		return nil, protocol.Errorf(protocol.TooLarge, "the command has %d bytes, and a log entry may have at most %d", len(bytes), protocol.MaxEntrySize)
	}
	if err := r.checkServing(); err != nil {
		return nil, err
	}
	if r.raftNode().State() != raft.Leader {
		return nil, errNotLeader()
	}
	r.refreshRoom(ctx)
	if err := r.checkRoom(cmd); err != nil {
		return nil, err
	}
	p := &proposal{bytes: bytes, rows: state.EstimateRows(cmd), done: make(chan outcome, 1)}
	if before != nil {
		// It gets an entry of its own, because a full one would refuse the last command.
		p.before, p.after, p.rows = before, after, maxBatchRows+1
	}
	select {
	case r.batcher.queue <- p:
	default:
		return nil, protocol.Errorf(protocol.Busy, "%d proposals are queued already; try again later", MaxQueued)
	}
	select {
	case o := <-p.done:
		return o.result, o.err
	case <-ctx.Done():
		return p.withdraw(protocol.Canceled, ctx.Err())
	case <-r.ended:
		return p.withdraw(protocol.Unavailable, r.checkServing())
	}
}

// withdraw takes the command back, unless it is in a batch already. Then it returns the
// outcome if that has just arrived, and UnknownOutcome if not.
func (p *proposal) withdraw(kind protocol.Kind, cause error) (*record.Result, error) {
	if !p.taken.Swap(true) {
		return nil, protocol.Errorf(kind, "the command was not proposed: %w", cause)
	}
	select {
	case o := <-p.done:
		return o.result, o.err
	default:
		return nil, protocol.Errorf(protocol.UnknownOutcome, "the caller stopped waiting for the command's outcome: %w", cause)
	}
}

func errNotLeader() error {
	return protocol.Errorf(protocol.NotLeader, "this metaserver is not the leader")
}

// applyError translates raft's error about a command.
func applyError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return errNotLeader()
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return protocol.Errorf(protocol.Unavailable, "leadership is moving to another metaserver: %w", err)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return protocol.Errorf(protocol.Busy, "raft cannot accept an entry now: %w", err)
	case errors.Is(err, raft.ErrAbortedByRestore):
		return protocol.Errorf(protocol.Unavailable, "a snapshot restore has aborted the command: %w", err)
	default:
		return protocol.Errorf(protocol.UnknownOutcome, "the command may or may not take effect: %w", err)
	}
}
