package api

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// keyUnusedAfter is how long the key of a gateway stays after its last report. It exceeds missedAfter, so that a gateway
// with a record is missed first.
const keyUnusedAfter = 2 * time.Minute

// gatewayKeys knows when the leader last heard from the holder of each key that was made for a gateway. No clock decides
// safety here: a gateway gets a key back that was removed too early.
type gatewayKeys struct {
	mu sync.Mutex
	// term is the one in which the keys were last read.
	term  uint64
	heard map[string]time.Time
}

// track begins to watch keys, or starts their time again.
func (k *gatewayKeys) track(now time.Time, ids ...string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.heard == nil {
		k.heard = map[string]time.Time{}
	}
	for _, id := range ids {
		k.heard[id] = now
	}
}

// noteReport ignores the keys that are not watched.
func (k *gatewayKeys) noteReport(id string, now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, isWatched := k.heard[id]; isWatched {
		k.heard[id] = now
	}
}

// takeUnused returns one unused key and stops watching it, or returns "".
func (k *gatewayKeys) takeUnused(now time.Time) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, at := range k.heard {
		if now.Sub(at) > keyUnusedAfter {
			delete(k.heard, id)
			return id
		}
	}
	return ""
}

// RemoveKeysOfGoneGateways removes the keys of the gateways that have joined with a token and no longer report. It does
// nothing on a follower, and must not be called concurrently.
func (a *API) RemoveKeysOfGoneGateways(ctx context.Context) error {
	return a.removeKeysOfGoneGateways(ctx, time.Now())
}

func (a *API) removeKeysOfGoneGateways(ctx context.Context, now time.Time) error {
	group := a.cfg.Group()
	if group.Leader != a.cfg.Self {
		return nil
	}
	if a.gatewayKeys.term != group.Term {
		ids, err := readAnyway(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, struct{}{}, listGatewayKeys)
		if err != nil {
			return err
		}
		a.gatewayKeys.track(now, ids...)
		a.gatewayKeys.term = group.Term
	}
	gateways, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, group, a.listGatewayFacts)
	// A gateway that is missed may only be cut off, or was stolen. The operator must see its key, and a new leader does
	// not know which one that is.
	if err != nil || slices.ContainsFunc(gateways, func(g findings.Gateway) bool { return g.Missed > 0 }) {
		return err
	}
	for id := a.gatewayKeys.takeUnused(now); id != ""; id = a.gatewayKeys.takeUnused(now) {
		err := a.keys.RemoveOfGateway(ctx, id)
		if err == nil {
			a.cfg.Logger.Info("the key of a gateway that is gone was removed; the gateway gets it back if it returns within 30 days", "key", id)
		} else if protocol.KindOf(err) != protocol.NotFound {
			a.gatewayKeys.track(now, id)
			return err
		}
	}
	return nil
}

// listGatewayKeys returns the ids of the keys that were made for gateways. It reads all keys.
func listGatewayKeys(r state.Reader, _ struct{}) (ids []string, err error) {
	keys, _, err := state.ListKeysIf(r, "", protocol.MaxKeys, func(k state.ClientKey) bool { return k.OfGateway })
	for _, k := range keys {
		ids = append(ids, k.ID)
	}
	return ids, err
}
