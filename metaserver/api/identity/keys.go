package identity

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// CreateKey creates an access key. Only an operator can create one that belongs to no user.
func (v *Verbs) CreateKey(ctx context.Context, q *pb.KeyCreateRequest) (*pb.KeyCreateAnswer, error) {
	if err := v.cfg.Keys.RequireRecentSignIn(ctx); err != nil {
		return nil, err
	}
	m, err := v.findManager(ctx)
	switch q = proto.CloneOf(q); {
	case err != nil:
	case q.User == "":
		err = m.requireOperator("create a key without a user")
	default:
		if q.Owner, err = m.chooseOwner(q.Owner); err == nil && !m.isOperator {
			err = v.checkShareOfKeys(ctx, q.Owner)
		}
	}
	if err != nil {
		return nil, err
	}
	return v.cfg.Keys.Create(ctx, q)
}

func (v *Verbs) checkShareOfKeys(ctx context.Context, owner string) error {
	_, err := v.read(ctx, func(r state.Reader, cluster *record.Cluster) error { return state.CheckShareOfKeys(r, cluster, owner) })
	return err
}

// ListKeys returns one page of the access key listing. Only operators see keys that belong to no user.
func (v *Verbs) ListKeys(ctx context.Context, q *pb.KeyListRequest) (*pb.KeyListAnswer, error) {
	m, err := v.findManager(ctx)
	if q = proto.CloneOf(q); err == nil && (!m.isOperator || q.User != "") {
		q.Owner, err = m.chooseOwner(q.Owner)
	}
	if err != nil {
		return nil, err
	}
	return v.cfg.Keys.List(ctx, q)
}

// RotateKey gives a key a new secret.
func (v *Verbs) RotateKey(ctx context.Context, q *pb.KeyRotateRequest) (*pb.KeyRotateAnswer, error) {
	if err := v.cfg.Keys.RequireRecentSignIn(ctx); err != nil {
		return nil, err
	}
	return changeKey(ctx, v, q, v.cfg.Keys.Rotate)
}

// RevokeKey revokes a key.
func (v *Verbs) RevokeKey(ctx context.Context, q *pb.KeyRevokeRequest) (*pb.KeyRevokeAnswer, error) {
	return changeKey(ctx, v, q, v.cfg.Keys.Revoke)
}

// SetKey makes a key inactive, or active again.
func (v *Verbs) SetKey(ctx context.Context, q *pb.KeySetRequest) (*pb.KeySetAnswer, error) {
	if err := v.cfg.Keys.RequireRecentSignIn(ctx); err != nil {
		return nil, err
	}
	if sender := v.cfg.Sender(ctx); !sender.IsOperator() {
		return changeKey(ctx, v, q, v.cfg.Keys.SetAsOwner)
	}
	return changeKey(ctx, v, q, v.cfg.Keys.Set)
}

// changeKey calls change if the sender may manage the access key that q names. The key cannot be swapped for another
// with the same id between the check and the change, because revoking a key makes commands in flight fail.
func changeKey[Q interface{ GetId() string }, A any](ctx context.Context, v *Verbs, q Q, change func(context.Context, Q) (A, error)) (none A, err error) {
	m, err := v.findManager(ctx)
	if err == nil && !m.isOperator {
		_, err = v.findKey(ctx, q.GetId(), func(k state.ClientKey) bool { return k.UserId != "" && m.manages(k.Owner) })
	}
	if err != nil {
		return none, err
	}
	return paced(v, m, func() (A, error) { return change(ctx, q) })
}

// findKey returns a key that the sender may see. Any other key is reported as not found.
func (v *Verbs) findKey(ctx context.Context, id string, maySee func(state.ClientKey) bool) (k state.ClientKey, err error) {
	if err := access.CheckAnyID(id); err != nil {
		return k, err
	}
	_, err = v.read(ctx, func(r state.Reader, _ *record.Cluster) (err error) {
		k, err = state.FindKeyIf(r, id, maySee)
		return err
	})
	return k, err
}

// findPerson returns the user with this id, who has signed in.
func (v *Verbs) findPerson(ctx context.Context, userID string) (user state.Identity, err error) {
	_, err = v.read(ctx, func(r state.Reader, _ *record.Cluster) (err error) {
		if user, err = state.IdentityByID(r, userID); err == nil && user.Account == nil {
			err = protocol.RefusedGrant.Errorf("only people who sign in at a provider have keys of their own")
		}
		return err
	})
	return user, err
}

// CreateOwnKey adds a key for the signed-in user. The key is suspended if the user stops signing in. The caller has
// checked that the request is from that user, as for the two methods below.
func (v *Verbs) CreateOwnKey(ctx context.Context, userID string, q *pb.KeyCreateRequest) (*pb.KeyCreateAnswer, error) {
	user, err := v.findPerson(ctx, userID)
	if err == nil {
		err = v.checkShareOfKeys(ctx, user.Owner)
	}
	if err != nil {
		return nil, err
	}
	return v.cfg.Keys.CreateSelfMade(ctx, user, q)
}

// ListOwnKeys returns one page of all keys of the user who has signed in.
func (v *Verbs) ListOwnKeys(ctx context.Context, userID string, q *pb.KeyListRequest) (*pb.KeyListAnswer, error) {
	user, err := v.findPerson(ctx, userID)
	if err != nil {
		return nil, err
	}
	return v.cfg.Keys.ListOf(ctx, user, q)
}

// RevokeOwnKey revokes a key that the signed-in user has created.
func (v *Verbs) RevokeOwnKey(ctx context.Context, userID string, q *pb.KeyRevokeRequest) (*pb.KeyRevokeAnswer, error) {
	k, err := v.findKey(ctx, q.GetId(), func(k state.ClientKey) bool { return k.UserId != "" && k.UserId == userID })
	if err == nil && !k.SelfMade {
		err = protocol.RefusedGrant.Errorf("the key %s was made for you by somebody else; ask them to revoke it", k.ID)
	}
	if err != nil {
		return nil, err
	}
	return pacedBy(&v.paceOfPeople, v.cfg.Sender(ctx).Owner, func() (*pb.KeyRevokeAnswer, error) { return v.cfg.Keys.Revoke(ctx, q) })
}
