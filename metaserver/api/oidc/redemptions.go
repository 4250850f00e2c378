package oidc

import (
	"context"
	"crypto/sha256"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxRedemptions bounds the sign-ins that wait for one provider.
	maxRedemptions = 256
	// redemptionLife bounds the exchange of an authorization code, including the time for which its result is kept for
	// a client's retry.
	redemptionLife = time.Minute
)

// redemptions tracks the authorization codes that are being redeemed. A code is single-use, and a slow provider can
// exceed the timeout of a request to the leader. So the work outlives its request, and the retry gets the result.
type redemptions struct {
	mu      sync.Mutex
	running map[[sha256.Size]byte]*redemption
}

type redemption struct {
	done   chan struct{}
	cancel context.CancelFunc
	who    *Identity
	err    error
}

// run calls redeem unless a call for this key is in progress. One caller gets the result. If ctx ends first, the error
// is errPending.
func (rs *redemptions) run(ctx context.Context, key [sha256.Size]byte, redeem func(context.Context) (*Identity, error)) (*Identity, error) {
	r, err := rs.start(key, redeem)
	if err != nil {
		return nil, err
	}
	select {
	case <-ctx.Done():
		return nil, errPending
	case <-r.done:
	}
	if !rs.remove(key, r) {
		return nil, refuse("the code was used already; sign in again")
	}
	r.cancel()
	return r.who, r.err
}

func (rs *redemptions) start(key [sha256.Size]byte, redeem func(context.Context) (*Identity, error)) (*redemption, error) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	switch {
	case rs.running[key] != nil:
		return rs.running[key], nil
	case len(rs.running) >= maxRedemptions:
		return nil, protocol.Errorf(protocol.Busy, "%d sign-ins wait for this provider; try again later", maxRedemptions)
	case rs.running == nil:
		rs.running = map[[sha256.Size]byte]*redemption{}
	}
	ctx, cancel := context.WithTimeout(context.Background(), redemptionLife)
	r := &redemption{done: make(chan struct{}), cancel: cancel}
	rs.running[key] = r
	go func() {
		r.who, r.err = redeem(ctx)
		close(r.done)
		context.AfterFunc(ctx, func() { rs.remove(key, r) })
	}()
	return r, nil
}

func (rs *redemptions) remove(key [sha256.Size]byte, r *redemption) (found bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if found = rs.running[key] == r; found {
		delete(rs.running, key)
	}
	return found
}
