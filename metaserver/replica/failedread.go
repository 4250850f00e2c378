package replica

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// votersWithSpare is the smallest group that has a quorum without one of its voters.
const votersWithSpare = 3

// watchedView passes the errors of its reads through onFailure.
type watchedView struct {
	state.View
	onFailure func(error) error
}

func (v watchedView) Get(key []byte) ([]byte, bool, error) {
	value, found, err := v.View.Get(key)
	if err != nil {
		err = v.onFailure(err)
	}
	return value, found, err
}

func (v watchedView) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	if err := v.View.Scan(lower, upper, fn); err != nil {
		return v.onFailure(err)
	}
	return nil
}

// giveWayAfterRead ends a member whose disk has failed a read, and has the client ask another. Otherwise a leader with a
// bad sector would go on leading, and fail those reads for good. A read-only member, or one of fewer than three voters,
// goes on serving what it can read. Voters that are down count too, so the group may lack a quorum until this member has
// restarted. The outcome is unknown, because some requests read after their change.
func (r *Replica) giveWayAfterRead(err error) error {
	if r.cfg.ReadOnly || len(votersOf(r.committed.newest().servers)) < votersWithSpare {
		return err
	}
	errno, isOfSystem := errors.AsType[syscall.Errno](err)
	if isOfSystem && errno != syscall.EMFILE && errno != syscall.ENFILE && errno != syscall.ENOMEM {
		r.fail(fmt.Errorf("metadata table: read: %w", err))
	}
	return protocol.Errorf(protocol.UnknownOutcome, "this metaserver cannot read its metadata: %w", err)
}
