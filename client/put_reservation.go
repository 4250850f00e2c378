package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// renewReservationEvery is a third of the time for which the leader counts a put as running.
	renewReservationEvery = 10 * time.Second
	// maxReservationRetries bounds how often a put asks again if others have reserved the quota. A put that has just
	// committed counts twice until its client has reported that.
	maxReservationRetries = 8
)

var reservationBackoff = sleep.Backoff{First: 20 * time.Millisecond, Max: time.Second}

// reservation is the share of a quota that the leader has granted to a running put. Without it, puts that the commit
// refuses could fill the disks.
type reservation struct {
	put *put
	// stored counts the bytes that were handed to blockservers. It is 0 after a commit.
	stored atomic.Int64
	ended  chan struct{}

	// mu is held during requests, so that they reach the leader in order.
	mu      sync.Mutex
	id      []byte
	held    int64
	refusal error
}

// extend reserves the put's size, which is at least size. The response about a block has said whether the bucket has a
// quota, so other buckets cost no request. r is nil for copies, which store few blocks or none.
func (r *reservation) extend(ctx context.Context, size int64) error {
	if r == nil || !r.put.client.fleet.HasQuota(r.put.targetBucket()) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if size <= r.held || r.refusal != nil {
		return r.refusal
	}
	if r.id == nil {
		r.id, r.ended = securerandom.IDBytes(), make(chan struct{})
		// The put is registered in calls, so Close waits for this goroutine too.
		r.put.client.calls.Go(func() { r.renewUntilEnded(context.WithoutCancel(ctx)) })
	}
	size = max(size, r.put.knownSize())
	r.refusal = r.request(ctx, size)
	if r.refusal == nil {
		r.held = size
	}
	return r.refusal
}

func (r *reservation) request(ctx context.Context, size int64) error {
	for retry := 0; ; retry++ {
		conflict, err := r.send(ctx, size, false)
		switch kind := protocol.KindOf(err); {
		case kind == protocol.QuotaExceeded || kind == protocol.NotFound:
			return err
		case conflict == "": // Other errors are left to the commit, which is authorized with all facts of the object.
			return nil
		case retry == maxReservationRetries:
			return protocol.Errorf(protocol.QuotaExceeded, "%s", conflict)
		case !reservationBackoff.Wait(ctx, retry):
			return withCanceledKind(context.Cause(ctx))
		}
	}
}

func (r *reservation) send(ctx context.Context, wanted int64, hasEnded bool) (conflict string, err error) {
	object := &r.put.request
	q := &pb.QuotaCheckRequest{
		Bucket: object.GetBucket(), Name: object.GetName(), Size: uint64(wanted),
		Reservation: &pb.QuotaReservation{Id: r.id, Held: uint64(r.held), Ended: hasEnded, PartOf: object.GetInBucket().GetBucket()},
	}
	if hasEnded {
		q.Reservation.Held = uint64(r.stored.Load())
	}
	var ans pb.QuotaCheckAnswer
	err = r.put.client.meta.Read(ctx, protocol.PathQuotaCheck, q, &ans)
	return ans.GetConflict(), err
}

func (r *reservation) renewUntilEnded(ctx context.Context) {
	tick := time.NewTicker(renewReservationEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			r.report(ctx, false)
		case <-r.ended:
			r.report(ctx, true)
			return
		}
	}
}

func (r *reservation) report(ctx context.Context, hasEnded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, r.put.client.abortTimeout)
	defer cancel()
	if _, err := r.send(ctx, 0, hasEnded); err != nil {
		r.put.client.cfg.Logger.Debug("could not report a put's reservation of quota", "err", err)
	}
}

func (r *reservation) addStored(size int) {
	if r != nil {
		r.stored.Add(int64(size))
	}
}

// end releases the reservation asynchronously. All calls of extend must have returned. failure is the put's error.
func (r *reservation) end(failure error) {
	if failure == nil {
		r.stored.Store(0)
	}
	if r.ended != nil {
		close(r.ended)
	}
}
