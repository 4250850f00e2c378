package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// ViewAlone shows the whole log, whose last entries the leader may never have sent to the mirror. No leader comes to send
// them, so this member does. The calls name no leader and commit nothing. They replace no committed entry, because a
// member that may read alone has all of those.

// offerAgainAfter times Config.Pace is the pause after an attempt that the mirror has not responded to.
const offerAgainAfter = 5

// offer is the latest sending of the log to the mirror without a leader.
type offer struct {
	mu    sync.Mutex
	index uint64
	// tried is closed at the end of the first attempt.
	tried chan struct{}
}

// ShareWithMirror sends the mirror the entries that v, a result of ViewAlone, shows. It also returns nil if the mirror
// does not respond: no pause can be logged, this may be the only copy left, and without a leader no status says "in
// sync". It fails while there is a leader, who then serves the read.
func (r *Replica) ShareWithMirror(ctx context.Context, v state.View) error {
	row, err := state.ClusterRow(v)
	if err != nil {
		return err
	}
	mirror := state.AwaitedMember(row)
	if mirror == "" || !r.leftOut.enforces(aloneMirrored) {
		return nil
	}
	if r.knowsLeader() {
		return protocol.Errorf(protocol.Unavailable, "there is a leader again")
	}
	select {
	case <-r.beginOffer(mirror, row.GetAppliedIndex()):
		return nil
	case <-ctx.Done():
		return readError(ctx.Err())
	}
}

func (r *Replica) knowsLeader() bool {
	_, id := r.raftNode().LeaderWithID()
	return id != ""
}

func (r *Replica) beginOffer(mirror string, index uint64) <-chan struct{} {
	o := &r.offer
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.index < index {
		o.index, o.tried = index, make(chan struct{})
		go r.keepOffering(mirror, index, o.tried)
	}
	return o.tried
}

// keepOffering ends when the mirror has the entry at index, or a leader takes over.
func (r *Replica) keepOffering(mirror string, index uint64, tried chan<- struct{}) {
	err := r.sendLog(mirror, index)
	close(tried)
	if err != nil {
		r.cfg.Logger.Warn("the second machine has not taken the end of the log, so reads may show unacknowledged writes that it lacks", "error", err)
	}
	for err != nil {
		select {
		case <-time.After(offerAgainAfter * r.cfg.Pace):
		case <-r.ended:
			return
		}
		if r.knowsLeader() {
			return
		}
		err = r.sendLog(mirror, index)
	}
}

// sendLog finds where the mirror's log departs from this one, and sends the entries from there up to last.
func (r *Replica) sendLog(mirror string, last uint64) error {
	transport := r.layer.NewOutgoingTransport(mirrorChecks * r.cfg.Pace / checksPerPace)
	defer transport.Close()
	hasMatched := false
	for previous := last; ; {
		req, err := r.buildAppend(previous, last)
		if err != nil {
			return err
		}
		var resp raft.AppendEntriesResponse
		if err := transport.AppendEntries(raft.ServerID(mirror), raft.ServerAddress(mirror), req, &resp); err != nil {
			return err
		}
		switch {
		case resp.Term > req.Term:
			return errors.New("it is in a later term")
		case !resp.Success && hasMatched:
			return fmt.Errorf("it cannot store entry %d", previous+1)
		case !resp.Success:
			previous = min(previous-1, resp.LastLog)
		case newsOf(req).last == last:
			return nil
		default:
			hasMatched = true
			previous++
		}
	}
}

// buildAppend returns the call with the entry after previous, or without one if previous is the last.
func (r *Replica) buildAppend(previous, last uint64) (*raft.AppendEntriesRequest, error) {
	req := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		Term:      r.logs.Term(), PrevLogEntry: previous, PrevLogTerm: r.termOf(previous),
	}
	if snapshot, _ := r.snapshots.Newest(); snapshot.Index == previous {
		req.PrevLogTerm = snapshot.Term
	}
	if req.PrevLogTerm == 0 {
		return nil, fmt.Errorf("the log no longer has entry %d", previous)
	}
	if previous == last {
		return req, nil
	}
	req.Entries = []*raft.Log{{}}
	return req, r.logs.GetLog(previous+1, req.Entries[0])
}
