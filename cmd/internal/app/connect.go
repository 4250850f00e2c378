package app

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

// WithClient opens a client, runs fn with it and closes it.
func (a *App) WithClient(ctx context.Context, fn func(*client.Client) error) error {
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return fn(c)
}

// BlockserverTimeout bounds one request to a blockserver.
const BlockserverTimeout = 10 * time.Second

// pollTimeout is how long top and trace wait for the leader before they warn.
const pollTimeout = 10 * time.Second

// PollLeader calls poll until ctx is done. After a first success, it keeps retrying during an outage of the cluster.
func (a *App) PollLeader(ctx context.Context, every time.Duration, poll func(context.Context) error) error {
	for isFirst, hasWarned := true, false; ; isFirst = false {
		timed, cancel := context.WithTimeout(ctx, pollTimeout)
		err := poll(timed)
		cancel()
		isOutage := slices.Contains([]protocol.Kind{protocol.Unavailable, protocol.NotLeader, protocol.Busy, protocol.Canceled}, protocol.KindOf(err))
		switch {
		case err == nil || ctx.Err() != nil:
		case isFirst || !isOutage:
			return err
		case !hasWarned:
			a.Screen.Notef("ashlar: warning: the leader does not respond; retrying: %s", err)
		}
		hasWarned = err != nil
		if !sleep.For(ctx, every) {
			return nil
		}
	}
}

// Await calls look every pause, until that is done or fails. It prints each new line that look returns, and ifStopped
// if ctx ends first. Either may be empty.
func (a *App) Await(ctx context.Context, pause time.Duration, ifStopped string, look func() (done bool, line string, err error)) error {
	for last := ""; ; {
		done, line, err := look()
		if done || err != nil {
			return err
		}
		if line != "" && line != last {
			a.Screen.Notef("%s", line)
			last = line
		}
		if !sleep.For(ctx, pause) {
			break
		}
	}
	if ifStopped != "" {
		a.Screen.Notef("%s", ifStopped)
	}
	return ctx.Err()
}
