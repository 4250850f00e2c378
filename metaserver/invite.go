package metaserver

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// InvitationTime is how long the tokens of an Invitation are valid.
const InvitationTime = 24 * time.Hour

// invitedMetaservers and invitedGateways are how many servers can use the tokens of an Invitation. A spare use of the
// first would give the key of the CA.
const invitedMetaservers, invitedGateways = 2, 16

// Invitation has what the other servers and the operator of a new cluster need.
type Invitation struct {
	// Admin is the admin address of this server.
	Admin string
	// Meta, Block, Gateway and Operator are join tokens, each for one role.
	Meta, Block, Gateway, Operator string
	// RecoveryKey decrypts the secrets in the cluster's backups. It is empty if no new key was created.
	RecoveryKey string
	// LacksRecoveryKey is set if the cluster needs a new recovery key, and Config.NoRecoveryKey prevented it.
	LacksRecoveryKey bool
	// PutRecoveryKey then takes the public half of a key that the caller has found a safe place for.
	PutRecoveryKey func(ctx context.Context, public []byte) error `json:"-"`
}

// invite makes the tokens when the cluster is ready, and passes them to Config.Invite.
func (s *Server) invite(ctx context.Context) {
	select {
	case <-s.Ready():
	case <-ctx.Done():
		return
	}
	i := Invitation{Admin: s.AdminAddr()}
	var err error
	for _, one := range []struct {
		role string
		uses uint32
		into *string
	}{
		{trust.Meta.String(), invitedMetaservers, &i.Meta},
		{trust.Block.String(), protocol.MaxJoinTokenUses, &i.Block},
		{admin.GatewayRole, invitedGateways, &i.Gateway},
		{trust.Admin.String(), 1, &i.Operator},
	} {
		err = retryUntilDone(ctx, func() error {
			t, err := s.admin.CreateToken(ctx, i.Admin, admin.NewToken{Role: one.role, KeepMs: uint64(InvitationTime.Milliseconds()), Uses: one.uses})
			*one.into = t.Token
			if protocol.KindOf(err) == protocol.Unsupported {
				// An old backup was restored, and the leader has yet to migrate it.
				err = protocol.Errorf(protocol.Unavailable, "%w", err)
			}
			return err
		})
		if err != nil {
			s.cfg.Logger.Warn("no join tokens were made; `ashlar token create` makes them", "error", err)
			return
		}
	}
	if err = s.makeRecoveryKey(ctx, &i); err != nil {
		s.cfg.Logger.Warn("no recovery key was made, so backups have no secrets; `ashlar cluster recovery-key` makes one", "error", err)
	}
	s.cfg.Invite(i)
}

// makeRecoveryKey makes the recovery key of a new CA, and adds it to i. It does nothing if there is one for
// this CA.
func (s *Server) makeRecoveryKey(ctx context.Context, i *Invitation) error {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return err
	}
	present, err := state.RecoveryKey(v)
	if err = errors.Join(err, v.Close()); err != nil || len(present.GetPublicKey()) > 0 && !s.authority.IsNew() {
		return err
	}
	if s.cfg.NoRecoveryKey {
		i.LacksRecoveryKey, i.PutRecoveryKey = true, s.putRecoveryKey
		return nil
	}
	key, err := sealed.NewKey()
	if err != nil {
		return err
	}
	if err := s.putRecoveryKey(ctx, key.Public()); err != nil {
		return err
	}
	i.RecoveryKey = key.Text()
	return nil
}

func (s *Server) putRecoveryKey(ctx context.Context, public []byte) error {
	return retryUntilDone(ctx, func() error { return s.admin.PutRecoveryKey(ctx, s.AdminAddr(), public) })
}
