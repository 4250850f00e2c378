package identity

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxUpdateTries bounds how many times Update retries after a concurrent change to the same identity.
	maxUpdateTries = 100
	// maxClientSecret bounds the client secret of a provider, in bytes.
	maxClientSecret = 2048
)

// Put creates an identity, or replaces all of it. After a dry run, the response has the identity as it is, if it exists,
// and Changed says whether it is new or would get another client secret.
func (v *Verbs) Put(ctx context.Context, q *pb.IdentityPutRequest) (*pb.IdentityPutAnswer, error) {
	if err := v.cfg.Keys.RequireRecentSignIn(ctx); err != nil {
		return nil, err
	}
	var put *record.PutIdentity
	var old state.Identity
	ans := &pb.IdentityPutAnswer{}
	m, at, err := v.readAs(ctx, func(m manager, r state.Reader) (err error) {
		if put, old, err = m.draftPut(r, q); err != nil {
			return err
		}
		if old.Identity != nil {
			if ans.Identity, err = state.DescribeIdentity(r, old); err != nil {
				return err
			}
		}
		err = v.checkPut(m, r, q, put, state.Identity{Identity: ans.Identity, SealedSecret: old.SealedSecret, DisabledByOwner: old.DisabledByOwner})
		if err == nil {
			ans.Warnings, err = warnOfChange(r, old.Identity, put.Identity)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if q.DryRun {
		ans.Changed, ans.Version = old.Identity == nil || put.SealedSecret != nil, at
		return ans, nil
	}
	if identities.HasQuota(put.Identity.Limit) {
		if err := v.countOwners(ctx); err != nil {
			return nil, err
		}
	}
	result, err := v.proposePut(ctx, m, put)
	if err != nil {
		return nil, err
	}
	// Read the result without authorizing again: the sender may just have revoked its own permissions, and still needs
	// the response.
	view, err := v.cfg.Applied(ctx)
	if err != nil {
		return nil, protocol.Errorf(protocol.UnknownOutcome, "the change was made, but its result cannot be read: %w", err)
	}
	ans.Changed = result.GetChanged()
	ans.Version, err = readView(view, func(r state.Reader, _ *record.Cluster) error {
		x, err := state.IdentityByID(r, put.Identity.Id)
		if err == nil {
			ans.Identity, err = state.DescribeIdentity(r, x)
		}
		return err
	})
	return ans, err
}

// proposePut proposes the change. It counts against the owner's rate limit only if it has invalidated requests in
// flight.
func (v *Verbs) proposePut(ctx context.Context, m manager, put *record.PutIdentity) (*record.IdentityResult, error) {
	propose := func() (*record.IdentityResult, error) {
		res, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_PutIdentity{PutIdentity: put}})
		return res.GetIdentity(), err
	}
	if put.IfVersion == nil {
		return propose()
	}
	result, err := paced(v, m, propose)
	if err == nil && !result.GetEnded() && !m.isOperator {
		v.pace.giveBack(m.owner)
	}
	return result, err
}

// draftPut builds the command that stores an identity, filling in the fields that q omits. old is the existing row with
// the same id; its Identity is nil if there is none.
func (m manager) draftPut(r state.Reader, q *pb.IdentityPutRequest) (put *record.PutIdentity, old state.Identity, err error) {
	if err := identities.CheckKind(q.GetIdentity().GetKind()); err != nil {
		return nil, old, err
	}
	x := proto.CloneOf(q.Identity)
	x.Path = cmp.Or(x.Path, "/")
	if x.Kind == identities.Role {
		x.MaxSessionSeconds = cmp.Or(x.MaxSessionSeconds, protocol.DefaultSessionSeconds)
	}
	if q.IfVersion != nil {
		old, err = m.findChangeable(r, identities.Ref(x))
		x.Id, x.Owner = old.GetId(), old.GetOwner()
	} else if x.Owner, err = m.chooseOwner(x.Owner); err == nil {
		x.Id = m.chooseID(x)
		if old, err = state.IdentityByID(r, x.Id); protocol.KindOf(err) == protocol.NotFound {
			err = nil
		}
	}
	return &record.PutIdentity{Identity: x, IfVersion: q.IfVersion, ByOwner: !m.isOperator}, old, err
}

// chooseID returns the id of a new identity. An id requested by a tenant is used only as input to a hash. Otherwise a
// tenant could reuse the id of another tenant's deleted user, which policies may still reference.
func (m manager) chooseID(x *pb.Identity) string {
	switch {
	case x.Id == "":
		return identities.MakeID(x.Kind, [identities.RandomSize]byte(securerandom.Bytes(identities.RandomSize)))
	case m.isOperator:
		return x.Id
	}
	sum := sha256.Sum256([]byte(x.Owner + "\x00" + x.Id))
	return identities.MakeID(x.Kind, [identities.RandomSize]byte(sum[:]))
}

// checkPut validates what the state machine cannot: the caller's permission, the policy documents and the OIDC client
// secret, which it encrypts into put. The references in old are resolved to names.
func (v *Verbs) checkPut(m manager, r state.Reader, q *pb.IdentityPutRequest, put *record.PutIdentity, old state.Identity) (err error) {
	x := put.Identity
	if err := cmp.Or(m.mayChange(x), m.mayUndo(old, x)); err != nil {
		return err
	}
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return err
	}
	if old.Identity == nil && !m.isOperator {
		if err := state.CheckShareOfIdentities(r, cluster, x.Owner); err != nil {
			return err
		}
	}
	if x.Kind == identities.Role && strings.EqualFold(x.Name, access.SelfRole) {
		return protocol.Errorf(protocol.InvalidArgument, "role/%s stands for the caller's own rights in STS; choose another name", access.SelfRole)
	}
	if x.Limit != nil && x.Kind != identities.Limit {
		return protocol.Errorf(protocol.InvalidArgument, "a %s must not have the field limit; a limit is an identity of its own",
			identities.KindName(x.Kind))
	}
	if had := old.GetAccount(); !m.isOperator {
		if (x.Account == nil) != (had == nil) || x.Account.GetProvider() != had.GetProvider() || x.Account.GetSubject() != had.GetSubject() {
			return m.requireOperator("change the provider account with which a user signs in")
		}
		x.Account = had
	}
	if err := state.Validate(&record.Command{Body: &record.Command_PutIdentity{PutIdentity: put}}); err != nil {
		return err
	}
	if err := cmp.Or(m.checkDocuments(r, old.Identity, x), m.checkMarkKept(r, old.Identity, x)); err != nil {
		return err
	}
	if put.SealedSecret, err = v.sealClientSecret(q.ClientSecret, old, x.Provider); err != nil {
		return err
	}
	if err := checkTotals(r, old.Identity, x); err != nil {
		return err
	}
	return m.checkNamesakes(r, q, put, old.Identity)
}

// sealClientSecret encrypts an OIDC provider's new client secret, or returns nil if the secret is unchanged. The secret
// is bound to the issuer and client id, so that changing the issuer cannot leak it to another server.
func (v *Verbs) sealClientSecret(secret *string, old state.Identity, p *pb.Provider) ([]byte, error) {
	hadOne := len(old.SealedSecret) > 0
	switch {
	case secret == nil && (!hadOne || p.GetIssuer() == old.Provider.GetIssuer() && p.GetClientId() == old.Provider.GetClientId()):
		return nil, nil
	case secret == nil && p.GetClientId() != "":
		return nil, protocol.Errorf(protocol.InvalidArgument, "the client secret belongs to the former issuer and client ID; give it again")
	case (secret == nil || *secret == "") && hadOne:
		return []byte{}, nil
	case *secret == "":
		return nil, nil
	case p.GetClientId() == "" || len(*secret) > maxClientSecret:
		return nil, protocol.Errorf(protocol.InvalidArgument, "a client secret requires a provider with a client ID, and must have at most %d bytes",
			maxClientSecret)
	}
	sealer, err := v.cfg.Sealer()
	if err != nil {
		return nil, err
	}
	if had, err := sealer.OpenClientSecret(p.Issuer, p.ClientId, old.SealedSecret); err == nil &&
		subtle.ConstantTimeCompare([]byte(had), []byte(*secret)) == 1 {
		return nil, nil
	}
	return sealer.SealClientSecret(p.Issuer, p.ClientId, *secret), nil
}

// Update reads an identity, lets edit change it, and puts it. If another request has changed it in between, Update
// begins again, so edit may run more than once.
func (v *Verbs) Update(ctx context.Context, ref *pb.IdentityRef, edit func(*pb.Identity) error) (*pb.Identity, error) {
	for try := 1; ; try++ {
		found, err := v.Get(ctx, &pb.IdentityGetRequest{Identity: ref})
		if err != nil {
			return nil, err
		}
		q := &pb.IdentityPutRequest{Identity: found.Identity, IfVersion: cmp.Or(found.Identity.Version, &pb.Version{})}
		if err := edit(q.Identity); err != nil {
			return nil, err
		}
		ans, err := v.Put(ctx, q)
		if protocol.KindOf(err) != protocol.Changed || try == maxUpdateTries {
			return ans.GetIdentity(), err
		}
	}
}
