package replica

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/protocol"
)

// fail takes the replica out of service, because its responses can no longer be trusted. Its port
// closes, so that the others elect a leader, and OnFatal is called once. Only Close remains to be
// done.
func (r *Replica) fail(err error) {
	r.died.Do(func() {
		r.failure.Store(&err)
		r.cfg.Logger.Error("this replica has stopped responding permanently; restart the metaserver", "error", err)
		r.endOnce.Do(func() { close(r.ended) })
		r.cfg.elector.wakeAll()
		go func() {
			if port := r.port.Load(); port != nil {
				_ = port.Close()
				// Raft can no longer reach any peer, so calls blocked in the failed log store may now return their
				// errors. If raft is still starting, its startup is waiting for this.
				r.logs.ReleaseCallers()
			}
			if r.cfg.OnFatal != nil {
				r.cfg.OnFatal(err)
			}
		}()
	})
}

// checkHealthy returns nil, or the failure that ended the replica.
func (r *Replica) checkHealthy() error {
	if p := r.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// checkServing returns nil while requests are accepted.
func (r *Replica) checkServing() error {
	if err := r.checkHealthy(); err != nil {
		return protocol.Errorf(protocol.Unavailable, "this metaserver has failed: %w", err)
	}
	if r.closing.Load() {
		return errClosed()
	}
	return nil
}

// Close refuses new requests, waits for the outcome of those in progress, hands leadership
// over, and closes the port, raft, the state and the log. ctx bounds the waiting; the order
// is always the same. Close is idempotent.
func (r *Replica) Close(ctx context.Context) error {
	return r.shutDown(ctx, true)
}

func (r *Replica) shutDown(ctx context.Context, courtesy bool) error {
	if r.closing.Swap(true) {
		return nil
	}
	if courtesy && r.checkHealthy() == nil {
		r.batcher.close(ctx)
		r.handOverAtClose(ctx)
	} else {
		over, cancel := context.WithCancel(context.Background())
		cancel()
		r.batcher.close(over)
	}
	r.endOnce.Do(func() { close(r.ended) })
	r.rounds.close()
	r.roundsAsFollower.close()
	err := r.layer.Close()
	r.cfg.elector.countPort(r.id, -1)
	r.cfg.elector.remove(r)
	r.cfg.elector.wakeAll()
	r.logs.ReleaseCallers()
	err = errors.Join(err, r.stopRaft())
	r.lead.close()
	// Nothing may write to the folder after Close: it may be moved or deleted.
	r.watcher.room.measuring.Lock()
	r.watcher.peers.checks.Close()
	r.watcher.peers.running.Wait()
	r.watcher.scrub.running.Lock()
	return errors.Join(err, r.closeDisk(ctx.Done()))
}

// handOverAtClose transfers leadership, if this member leads. The other members in this process may be about to stop too.
// If they go on, the elector chooses one of them.
func (r *Replica) handOverAtClose(ctx context.Context) {
	if !r.lead.now.Load().Leader {
		return
	}
	if r.cfg.elector != nil {
		// The election timeout may be long, and the next election does not depend on the transfer.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.cfg.Pace)
		defer cancel()
	}
	if err := r.handOverToAny(ctx, r.cfg.elector.runs); err != nil {
		r.cfg.Logger.Info("leadership was not handed on", "error", err)
	}
}

// closeDisk closes what openDisk opened.
func (r *Replica) closeDisk(giveUp <-chan struct{}) (err error) {
	if r.states != nil {
		err = r.states.close(giveUp)
	}
	if r.logs != nil {
		err = errors.Join(err, r.logs.Close())
	}
	return err
}
