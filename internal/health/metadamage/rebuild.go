package metadamage

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A metaserver with damaged files is rebuilt from the others:
//
//  1. The metaserver is stopped, and the leader misses it. If it responds, this folder is a clone.
//  2. The cluster commits a write. So a quorum works without this member, and has every acknowledged write.
//  3. The files are moved aside.
//  4. A metaserver with a new id joins at the same ports, so the leader puts it in the old one's place. The old id
//     never votes again.

const (
	// NoteFile is a file in a metaserver's folder. It says that the server has met damage, which opening the table may
	// not show, so the next start reads all of it.
	NoteFile = "ashlar-damage.txt"
	// MaxRebuilds bounds the damaged folders that a disk may collect. Each rebuild copies all metadata.
	MaxRebuilds = 3
	// quorumTimeout bounds steps 1 and 2. Then the old files are tried again, because they may have been repaired.
	quorumTimeout = 20 * time.Second
	// askTimeout bounds one attempt at either step, and askPause is the pause after one that has failed.
	askTimeout, askPause = 5 * time.Second, 250 * time.Millisecond
)

// ErrRebuiltTooOften is wrapped in the error of a disk that has MaxRebuilds damaged folders.
var ErrRebuiltTooOften = errors.New("keeps damaging its metadata")

// Rebuild is the replacement of one stopped metaserver.
type Rebuild struct {
	// Member is the metaserver's id, and Damage the error that has stopped it.
	Member string
	Damage error
	// Name is the path that the damaged files get, before their suffix .damaged-N.
	Name string
	// ListMembers asks the leader. Commit returns nil if the cluster has committed a write during the call.
	ListMembers func(context.Context) (*pb.MemberListAnswer, error)
	Commit      func(context.Context) error
}

// AwaitQuorum does steps 1 and 2, and reports whether the group still lists the member. Only if it returns nil may the
// files be moved aside.
func (r Rebuild) AwaitQuorum(ctx context.Context) (isMember bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	err = retry(ctx, func(ctx context.Context) error {
		list, err := r.ListMembers(ctx)
		if err == nil {
			isMember, err = checkMissed(list, r.Member)
		}
		return err
	})
	if err != nil {
		return false, err
	}
	if err := r.checkRebuildsLeft(); err != nil {
		return false, err
	}
	return isMember, retry(ctx, r.Commit)
}

// retry calls try until it succeeds or ctx is done. It returns the last error that was not caused by the end of ctx.
func retry(ctx context.Context, try func(context.Context) error) (last error) {
	for {
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		err := try(asking)
		cancel()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !sleep.For(ctx, askPause) {
			return last
		}
	}
}

// checkMissed returns nil if list comes from a leader that does not reach the metaserver id.
func checkMissed(list *pb.MemberListAnswer, id string) (isMember bool, err error) {
	members := list.GetMembers()
	if !slices.ContainsFunc(members, func(x *pb.MetaMember) bool { return x.GetLeader() && x.GetId() == list.GetAnsweredBy() }) {
		return false, protocol.Errorf(protocol.Unavailable, "no leader has responded")
	}
	at := slices.IndexFunc(members, func(x *pb.MetaMember) bool { return x.GetId() == id })
	if at >= 0 && !members[at].GetSilent() {
		return false, protocol.Errorf(protocol.Unavailable, "metaserver %s responds at %s, so this folder may be a copy", id, members[at].GetClientAddress())
	}
	return at >= 0, nil
}

// checkRebuildsLeft returns a failure of the disk, which is no longer mere damage, so that a spare takes over.
func (r Rebuild) checkRebuildsLeft() error {
	old, err := ListAside(r.Name)
	if err != nil || len(old) < MaxRebuilds {
		return err
	}
	return protocol.Errorf(protocol.Disk, "the disk %w: after %d rebuilds, %s. If the cause is removed, delete %s, and it is rebuilt again",
		ErrRebuiltTooOften, len(old), Of(r.Damage).Error(), strings.Join(old, ", "))
}

// MoveAside does step 3 with the folder at path, and returns the repair for Record.
func (r Rebuild) MoveAside(path string) (Repair, error) {
	aside, err := moveAside(path, r.Name)
	return Repair{Time: time.Now(), Damage: Of(r.Damage).Error(), OldFiles: aside}, err
}
