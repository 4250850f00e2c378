package keys

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// findUser returns the user of this name, or no user for an empty name.
func (v *Verbs) findUser(ctx context.Context, owner, name string) (user state.Identity, err error) {
	if name == "" {
		return user, nil
	}
	err = v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, cluster *record.Cluster, _ state.KeyTimes) (err error) {
		if err = state.RequireIdentities(cluster); err == nil {
			user, err = state.FindIdentity(r, identities.User, owner, name)
		}
		return err
	})
	return user, err
}

// checkKeyPolicy validates the policy of a new key. The policy of a user's key only restricts the user's permissions,
// and is parsed like a user policy.
func checkKeyPolicy(text, userID string) error {
	if text == "" || userID == "" {
		return checkPolicy(text)
	}
	policy, err := access.ParseIdentityPolicy([]byte(text))
	if err != nil {
		return err
	}
	return policy.Check()
}

// CreateSelfMade creates a self-service access key for a signed-in user. It ignores the owner and user in q.
func (v *Verbs) CreateSelfMade(ctx context.Context, user state.Identity, q *pb.KeyCreateRequest) (*pb.KeyCreateAnswer, error) {
	return v.create(ctx, q, &record.PutKey{Owner: storedOwner(user.Owner), UserId: user.Id, SelfMade: true})
}

// ListOf is List for the keys of a user. It ignores the owner and the user that q names.
func (v *Verbs) ListOf(ctx context.Context, user state.Identity, q *pb.KeyListRequest) (*pb.KeyListAnswer, error) {
	return v.list(ctx, q, keyFilter{userID: user.Id})
}

// keyFilter chooses the keys of one user, or else those of all users of one owner. The zero keyFilter chooses all keys.
type keyFilter struct{ userID, owner string }

func (f keyFilter) matches(k state.ClientKey) bool {
	if f.userID != "" {
		return k.UserId == f.userID
	}
	return f.owner == "" || k.UserId != "" && k.Owner == storedOwner(f.owner)
}

// page returns up to limit keys whose ids are above after, and whether there are more.
func (f keyFilter) page(r state.Reader, after string, limit int) ([]state.ClientKey, bool, error) {
	if f.userID != "" {
		return state.KeysOfUser(r, f.userID, after, limit)
	}
	return state.ListKeysIf(r, after, limit, f.matches)
}

// Set makes a key inactive, or active again.
func (v *Verbs) Set(ctx context.Context, q *pb.KeySetRequest) (*pb.KeySetAnswer, error) {
	return v.set(ctx, &record.SetKey{Id: q.GetId(), Inactive: q.GetInactive()})
}

// SetAsOwner is Set for a caller with the grant "identity", who cannot undo an operator's Set.
func (v *Verbs) SetAsOwner(ctx context.Context, q *pb.KeySetRequest) (*pb.KeySetAnswer, error) {
	return v.set(ctx, &record.SetKey{Id: q.GetId(), Inactive: q.GetInactive(), ByOwner: true})
}

func (v *Verbs) set(ctx context.Context, q *record.SetKey) (*pb.KeySetAnswer, error) {
	_, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_SetKey{SetKey: q}})
	if err != nil {
		return nil, err
	}
	info, at, err := v.describeApplied(ctx, q.GetId(), nil)
	return &pb.KeySetAnswer{Key: info, Version: at}, err
}

// describeWithUser is describeKey with the name of the key's user, and whether the key is refused because of that user.
func describeWithUser(r state.Reader, cluster *record.Cluster, k state.ClientKey, now state.KeyTimes) (*pb.KeyInfo, error) {
	info := describeKey(k, now)
	if k.UserId == "" {
		return info, nil
	}
	user, err := state.IdentityByID(r, k.UserId)
	info.User, info.Paused = user.GetName(), state.IsKeyPaused(cluster, k, user, now)
	info.UserDisabled = user.GetDisabled()
	return info, err
}

// keepUser preserves the user of an existing access key that is imported again. It rejects an import that names a
// different user or owner.
func keepUser(q *pb.KeyImportRequest, k state.ClientKey, cmd *record.ImportKey) error {
	cmd.UserId, cmd.SelfMade = cmp.Or(cmd.UserId, k.UserId), k.SelfMade
	if q.Inactive == nil {
		cmd.Inactive = k.Inactive
	}
	if cmd.UserId != k.UserId || k.UserId != "" && cmd.Owner != k.Owner {
		return protocol.Errorf(protocol.PreconditionFailed,
			"the key %s exists, and does not belong to this user and owner; revoke it before you import it again", k.ID)
	}
	return nil
}
