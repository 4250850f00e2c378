// Package readproof lets an S3 request prove leadership once, and not for each of its reads
// (docs/internals/proofs.md).
//
// A [Proof] belongs to one S3 request. It remembers the latest position that the request has read or written, its
// floor. A [Call] carries that floor to a metaserver, and brings back the position that the metaserver has shown. Earlier
// releases ignore the header and send none, so each of their reads proves leadership again.
package readproof

import (
	"context"
	"strings"
	"sync"

	"github.com/ashlar/ashlar/protocol"
)

// Header has Call.Floor in a request, followed by nearSuffix if Call.IsNear is set. In a response, it has Call.Shown.
const Header = "Ashlar-Proof"

const nearSuffix = " near"

// FollowerLevel is the feature level from which a member may show its state without leading. Below it, a leader does
// not wait for its own commit index, so it could then show an older state.
const FollowerLevel = 9

// Position is a generation, and as its counter the index of the last log entry that a state has applied. The version of
// the state would not do, because not every entry raises it.
type Position = protocol.Version

// Call is the part of a proof that travels with one request to a metaserver, or with one batch.
type Call struct {
	// Floor is zero if the caller has no proof. Otherwise any state that is as new will do for a linearizable read.
	Floor Position
	// IsNear asks a follower to prove a read itself, instead of naming the leader.
	IsNear bool

	mu    sync.Mutex
	shown Position
}

// Format returns the header of the request.
func (c *Call) Format() string {
	if c.IsNear {
		return c.Floor.String() + nearSuffix
	}
	return c.Floor.String()
}

// Parse returns the call that a request's header describes. It returns nil for a header that is absent or unknown, and
// the request then needs a full proof.
func Parse(header []byte) *Call {
	if len(header) == 0 {
		return nil
	}
	text, isNear := strings.CutSuffix(string(header), nearSuffix)
	floor, err := protocol.ParseVersion(text)
	if err != nil {
		return nil
	}
	return &Call{Floor: floor, IsNear: isNear}
}

// Show records that the response rests on the state at position v, which has all that was acknowledged before the S3
// request began.
func (c *Call) Show(v Position) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shown = c.shown.Max(v)
}

// Shown returns the latest position of Show. It is zero if the response proves nothing, and for a nil call.
func (c *Call) Shown() Position {
	if c == nil {
		return Position{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.shown
}

// ReadResponse takes the position from a response's header, if it has one.
func (c *Call) ReadResponse(header []byte) {
	if len(header) == 0 {
		return
	}
	if v, err := protocol.ParseVersion(string(header)); err == nil {
		c.Show(v)
	}
}

type sentKey struct{}

// ReceivedKey is the key of the *Call in the context of a server's handler. It differs from the key of [Send], so that
// a server never passes a client's floor on as its own.
type ReceivedKey struct{}

// Send returns a context whose request carries c.
func Send(ctx context.Context, c *Call) context.Context { return context.WithValue(ctx, sentKey{}, c) }

// ToSend returns the call of [Send], or nil.
func ToSend(ctx context.Context) *Call {
	c, _ := ctx.Value(sentKey{}).(*Call)
	return c
}

// Received returns the call of the request that a handler serves, or nil.
func Received(ctx context.Context) *Call {
	c, _ := ctx.Value(ReceivedKey{}).(*Call)
	return c
}

// CoversRead reports whether reads of this path may rest on a proof. Their handlers need nothing but the replicated
// state, so every voter gives the same response.
func CoversRead(path string) bool {
	switch path {
	case protocol.PathLookup, protocol.PathList, protocol.PathVersionList, protocol.PathBucketGet, protocol.PathBucketList, protocol.PathKeyTicket:
		return true
	}
	return false
}

// CoversWrite reports whether a successful write of this path is a proof: its whole effect is one command, which the log
// has ordered after all that was acknowledged before.
func CoversWrite(path string) bool {
	return path == protocol.PathCommit || path == protocol.PathDelete
}
