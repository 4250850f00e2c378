// Package readonly has what the roles share about a store that serves reads and cannot write: the error that writes
// get, the test for a read-only file system, and the [Witness] of a machine's Raft log. The rule that allows such reads
// is in docs/internals/reads.md, and package metaserver/replica applies it.
//
// A refused write is Unavailable, with a fixed beginning of its detail. It is no kind of its own, because older
// clients would take an unknown kind as proof that none of their attempts has taken effect.
package readonly

import (
	"errors"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// prefix is part of the wire format.
const prefix = "the store serves only reads, because "

// Next is what an operator can do.
const Next = "repair or mount the disk, and writes resume by themselves; `ashlar doctor` on that machine names it, and says what to do if it is lost"

// Refuse returns the error for a write. Anybody may see cause, so it must name no folder or address.
func Refuse(cause string) error { return protocol.Errorf(protocol.Unavailable, "%s", prefix+cause) }

// Is reports whether err comes from Refuse, in this process or another.
func Is(err error) bool {
	e, ok := errors.AsType[*protocol.Error](err)
	return ok && e.Kind == protocol.Unavailable && strings.HasPrefix(e.Detail, prefix)
}

// Explain returns a refusal as the SDK reports it. mayHaveRun means that an earlier attempt got no response: its entry
// may be in the log.
func Explain(refusal error, mayHaveRun bool) error {
	e := *protocol.AsError(refusal)
	e.Err = &protocol.Obstacle{Why: e.Detail, Next: Next, Lasting: true}
	if mayHaveRun {
		e.Kind, e.Detail = protocol.UnknownOutcome, "no response, and then "+e.Detail
	}
	return &e
}
