package replica

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// The state can name a member on a second machine, the mirror. Raft commits without it, but the leader responds to a command,
// and serves a linearizable read, only when the mirror has stored what the response shows, or when a later entry has
// paused the mirror (docs/internals/mirror.md).

// mirrorChecks is how often a response checks for the mirror before it proposes that entry: for three times Config.Pace.
// Checks are counted, so a pause of this process counts once.
const mirrorChecks = 3 * checksPerPace

// storedLog says that a member's log was that of this leader up to index, in term.
type storedLog struct{ term, index uint64 }

// noteStored records a member's response to entries. A member syncs them before it responds.
func (p *progress) noteStored(id string, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stored == nil {
		p.stored = map[string]storedLog{}
	}
	if !resp.Success {
		delete(p.stored, id)
		return
	}
	p.stored[id] = storedLog{req.Term, newsOf(req).last}
	if id == p.mirror {
		p.wakeWaiters()
	}
}

// findStored must be called with mu held. An earlier term's response may be about entries that were replaced since.
func (p *progress) findStored(id string, term uint64) uint64 {
	if s := p.stored[id]; s.term >= term {
		return s.index
	}
	return 0
}

func (p *progress) readMirror() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mirror
}

// countMirrorChecks allows only one Config.Pace to a mirror that lacks blocks. It is not in sync anyway, and the writer may
// have waited for the same disk already.
func (p *progress) countMirrorChecks() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mirrorLacksBlocks {
		return checksPerPace
	}
	return mirrorChecks
}

// StoredBy returns the last entry that member id has stored for this leader, or 0.
func (r *Replica) StoredBy(id string) uint64 {
	if id == r.id {
		applied, _ := r.progress.read()
		return applied
	}
	term := r.logs.Term()
	r.progress.mu.Lock()
	defer r.progress.mu.Unlock()
	return r.progress.findStored(id, term)
}

// awaitMirror returns nil when the mirror has the applied entry at index, or when the state names no mirror.
func (r *Replica) awaitMirror(ctx context.Context, index uint64) error {
	p, term := r.progress, r.logs.Term()
	// A mirror that leads has stored the entry, and could not commit it without a voter of the first machine.
	isDone := func() bool { return p.mirror == "" || p.mirror == r.id || p.findStored(p.mirror, term) >= index }
	for checks := 0; checks < p.countMirrorChecks(); checks++ {
		check, cancel := context.WithTimeout(ctx, r.cfg.Pace/checksPerPace)
		err := p.await(check, isDone)
		cancel()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case r.checkServing() != nil || r.raftNode().State() != raft.Leader:
			return errNotLeader()
		case !hasServer(r.servers(), p.readMirror()):
			return r.pauseMirror(ctx)
		}
	}
	return r.pauseMirror(ctx)
}

func (r *Replica) pauseMirror(ctx context.Context) error {
	if !r.leftOut.enforces(pauseLogged) {
		return nil
	}
	pause := &record.Command_ChangeMirror{ChangeMirror: &record.ChangeMirror{Step: record.ChangeMirror_PAUSE}}
	result, err := r.commit(ctx, &record.Command{NowUnixMs: r.cfg.Now().UnixMilli(), Body: pause}, nil, nil)
	if err == nil && result.GetKind() != 0 {
		err = errors.New(result.GetDetail())
	}
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "the second machine does not respond, and the log cannot record that: %v", err)
	}
	return nil
}

// awaitMirrorOfResult is for a command that has just been applied. The result of a repeated request waits too, because
// it comes from an entry of its own.
func (r *Replica) awaitMirrorOfResult(ctx context.Context) error {
	if r.progress.readMirror() == "" || !r.leftOut.enforces(resultMirrored) {
		return nil
	}
	applied, _ := r.progress.read()
	if err := r.awaitMirror(ctx, applied); err != nil {
		return protocol.Errorf(protocol.UnknownOutcome, "the second machine has not confirmed the command: %v", err)
	}
	return nil
}

// awaitMirrorOfView keeps a read from showing a write that would be lost with the first machine.
func (r *Replica) awaitMirrorOfView(ctx context.Context, v state.View) error {
	if r.progress.readMirror() == "" || !r.leftOut.enforces(viewMirrored) {
		return nil
	}
	row, err := state.ClusterRow(v)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, r.cfg.ReadTimeout, errReadTimeout)
	defer cancel()
	return readError(r.awaitMirror(ctx, row.GetAppliedIndex()))
}
