package app

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	// maxElectionWait bounds how long a command waits for a leader, and electionPoll is the pause between its attempts.
	maxElectionWait = 10 * time.Second
	electionPoll    = 250 * time.Millisecond
	// listenerTimeout bounds the check whether anything listens at an address.
	listenerTimeout = 2 * time.Second
)

// OutlastElection repeats a request to these addresses while the metaservers have no leader, or name one that has failed.
// If nothing listens at any of them, it fails at once, because they are usually mistyped.
func OutlastElection[T any](ctx context.Context, addresses []string, request func() (T, error)) (T, error) {
	listens := func(address string) bool {
		dialing, cancel := context.WithTimeout(ctx, listenerTimeout)
		defer cancel()
		conn, err := resolve.Dial(dialing, address)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}
	result, err := request()
	// The wait begins only now, because a request to a leader that has lost its power lasts until its timeout.
	waiting, cancel := context.WithTimeout(ctx, maxElectionWait)
	defer cancel()
	for mayLackLeader(err) && slices.ContainsFunc(addresses, listens) && sleep.For(waiting, electionPoll) {
		result, err = request()
	}
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		err = ctx.Err()
	}
	return result, err
}

func mayLackLeader(err error) bool {
	kind := protocol.KindOf(err)
	return (kind == protocol.Unavailable || kind == protocol.NotLeader || kind == protocol.UnknownOutcome) && trust.WhyRefused(err) == ""
}
