package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/api/identity"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/api/oidc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// This file signs people in to the console. The console talks to the browser, and the leader to the provider, so the
// client secret and the ID token never leave the leader. The console gets the refresh token only encrypted.

const (
	// signInSession is the STS session name used for console sign-ins.
	signInSession = "console"
	// maxSignInProviders bounds the providers on the sign-in page.
	maxSignInProviders = 100
	// maxClaimedName bounds a user name taken from an OIDC claim, leaving space for a suffix within IAM's 64
	// characters.
	maxClaimedName = 55
)

// signInList lists the OIDC providers for the console's sign-in page. Anyone can load that page, so it uses a cheap
// stale read.
func (a *API) signInList(ctx context.Context, _ *pb.SignInListRequest) (*pb.SignInListAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_STALE, nil, &pb.IdentityListRequest{Kind: identities.Provider, AllOwners: true}, listSignInProviders)
}

func listSignInProviders(r state.Reader, q *pb.IdentityListRequest) (*pb.SignInListAnswer, error) {
	ans := &pb.SignInListAnswer{}
	return ans, visitIdentities(r, q, func(row *pb.Identity) {
		if offersSignIn(row) && len(ans.Providers) < maxSignInProviders {
			ans.Providers = append(ans.Providers, &pb.SignInProvider{Owner: row.Owner, Name: row.Name, DisplayName: row.GetProvider().GetDisplayName()})
		}
	})
}

// visitIdentities calls visit for the identities on all pages of q.
func visitIdentities(r state.Reader, q *pb.IdentityListRequest, visit func(*pb.Identity)) error {
	for more := true; more; more = len(q.After) > 0 {
		page, err := state.ListIdentities(r, q)
		if err != nil {
			return err
		}
		for _, row := range page.GetIdentities() {
			visit(row)
		}
		q.After = page.GetNext()
	}
	return nil
}

func offersSignIn(provider *pb.Identity) bool {
	return !provider.GetDisabled() && provider.GetProvider().GetClientId() != ""
}

// findSignInProvider returns the provider, and the version of the state that it was read from.
func (a *API) findSignInProvider(ctx context.Context, owner, name string) (provider state.Identity, at *pb.Version, err error) {
	provider, err = read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, name, func(r state.Reader, name string) (state.Identity, error) {
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return state.Identity{}, err
		}
		at = state.VersionToPB(state.PresentVersion(cluster))
		return state.FindIdentity(r, identities.Provider, cmp.Or(owner, protocol.DefaultOwner), name)
	})
	if protocol.KindOf(err) == protocol.NotFound || err == nil && !offersSignIn(provider.Identity) {
		err = protocol.Errorf(protocol.NotFound, "there is no sign-in at a provider %s; choose one on the sign-in page", protocol.Quote(name))
	}
	return provider, at, err
}

func (a *API) signInBegin(ctx context.Context, q *pb.SignInBeginRequest) (*pb.SignInBeginAnswer, error) {
	provider, _, err := a.findSignInProvider(ctx, q.GetOwner(), q.GetProvider())
	if err != nil {
		return nil, err
	}
	url, err := a.oidc.Begin(ctx, provider.GetProvider(),
		oidc.Attempt{RedirectURL: q.GetRedirectUrl(), Nonce: q.GetNonce(), Verifier: q.GetVerifier()}, q.GetState())
	return &pb.SignInBeginAnswer{Url: url}, err
}

// signInFinish can be retried only after Busy, because an authorization code is single-use. After a lost response, the
// person signs in again.
func (a *API) signInFinish(ctx context.Context, q *pb.SignInFinishRequest) (*pb.SignInFinishAnswer, error) {
	if len(q.GetRenewal()) > 0 {
		return a.renewSignIn(ctx, q)
	}
	provider, at, err := a.findSignInProvider(ctx, q.GetOwner(), q.GetProvider())
	if err != nil {
		return nil, err
	}
	var who *oidc.Identity
	groupsClaim := oidc.GroupsClaim(provider.GetProvider())
	// Apply the rate limit before the authorization code is redeemed, so that a refused request can be retried.
	res, err := a.identities.PaceSignIn(provider.Owner, func() (_ *record.Result, err error) {
		if who, err = a.redeemCode(ctx, provider, q); err != nil {
			return nil, err
		}
		return a.proposeSignIn(ctx, provider, at, who)
	})
	switch {
	case err != nil:
		return nil, err
	case res.GetIdentity().GetId() == "":
		claims, err := json.Marshal(who.Claims)
		return &pb.SignInFinishAnswer{NoGroup: true, GroupsClaim: groupsClaim, Claims: string(claims)}, err
	}
	user, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, res.GetIdentity().GetId(), state.IdentityByID)
	if err != nil {
		return nil, err
	}
	key, ends, err := a.keys.Issue(ctx, keys.Session{
		Name: signInSession, Subject: who.Subject, Owner: user.Owner, User: user.Id, Provider: provider.Id,
		Claims: who.Pick(provider.GetProvider().GetClaims()), Console: true, Issued: state.VersionFromPB(res.GetVersion()),
	}, protocol.MaxSessionSeconds*time.Second)
	if err != nil {
		return nil, err
	}
	ans := &pb.SignInFinishAnswer{
		KeyId: key.ID, Secret: key.SecretText(), Token: string(key.Token), EndsUnixMs: ends.UnixMilli(), Owner: user.Owner, User: user.Name,
	}
	return ans, a.addRenewal(ans, provider, user.Id, who)
}

// person compares a verified token with the user of its subject.
type person struct {
	// user has no Identity before the first sign-in.
	user state.Identity
	// groups are the token's groups that have a mirror. UserInfo may list thousands of others.
	groups []string
	// isAdmitted is set if one of the user's mirrored groups is enabled.
	isAdmitted bool
}

func (p person) hasOtherGroups() bool {
	return !slices.Equal(p.groups, p.user.GetAccount().GetClaimedGroups())
}

func findPerson(r state.Reader, provider state.Identity, who *oidc.Identity) (p person, err error) {
	if p.user, _, err = state.FindPerson(r, provider, who.Subject); err != nil {
		return p, err
	}
	if p.groups, err = state.KeepMirrored(r, provider.Id, who.Claims[oidc.GroupsClaim(provider.GetProvider())]); err != nil {
		return p, err
	}
	enabled, err := state.GroupsOf(r, p.user)
	p.isAdmitted = slices.ContainsFunc(enabled, func(g state.Identity) bool { return g.Mirror != nil })
	return p, err
}

func (a *API) readPerson(ctx context.Context, provider state.Identity, who *oidc.Identity) (person, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, who, func(r state.Reader, who *oidc.Identity) (person, error) {
		return findPerson(r, provider, who)
	})
}

// proposeSignIn gives the user of a verified token its groups, and creates it if needed. The provider was read at the
// version verified.
func (a *API) proposeSignIn(ctx context.Context, provider state.Identity, verified *pb.Version, who *oidc.Identity) (*record.Result, error) {
	p, err := a.readPerson(ctx, provider, who)
	if err != nil {
		return nil, err
	}
	return a.propose(ctx, &record.Command{Body: &record.Command_SignIn{SignIn: &record.SignIn{
		ProviderId: provider.Id, Subject: who.Subject, ClaimedGroups: p.groups,
		NewUserId: identities.MakeID(identities.User, [identities.RandomSize]byte(securerandom.Bytes(identities.RandomSize))),
		Names:     chooseUserNames(provider.Identity, who), Verified: verified,
	}}})
}

// openClientSecret returns "" for a public client.
func (a *API) openClientSecret(provider state.Identity) (string, error) {
	if len(provider.SealedSecret) == 0 {
		return "", nil
	}
	sealer, err := a.cfg.Sealer()
	if err != nil {
		return "", err
	}
	return sealer.OpenClientSecret(provider.Provider.GetIssuer(), provider.Provider.GetClientId(), provider.SealedSecret)
}

func (a *API) redeemCode(ctx context.Context, provider state.Identity, q *pb.SignInFinishRequest) (*oidc.Identity, error) {
	secret, err := a.openClientSecret(provider)
	if err != nil {
		return nil, err
	}
	attempt := oidc.Attempt{RedirectURL: q.GetRedirectUrl(), Nonce: q.GetNonce(), Verifier: q.GetVerifier()}
	who, err := a.oidc.Redeem(ctx, provider.GetProvider(), attempt, secret, q.GetCode())
	if err == nil && q.GetMaxAgeMs() > 0 {
		err = a.oidc.CheckAuthentication(who, time.Duration(min(q.MaxAgeMs, protocol.MaxKeyKeepMs))*time.Millisecond)
	}
	return who, err
}

// chooseUserNames returns candidate names for a new user, who gets the first free one. A name never links a sign-in to
// an existing user.
func chooseUserNames(provider *pb.Identity, who *oidc.Identity) []string {
	sum := sha256.Sum256([]byte(provider.GetId() + "\x00" + who.Subject))
	suffix := "-" + hex.EncodeToString(sum[:4])
	for _, claimed := range who.Names(provider.GetProvider()) {
		name := strings.Map(func(r rune) rune {
			if identities.CheckName(identities.User, "a"+string(r)) != nil {
				return '_'
			}
			return r
		}, claimed)
		switch name = name[:min(len(name), maxClaimedName)]; {
		case strings.Trim(name, "_.") == "" || identities.CheckName(identities.User, name) != nil:
		case name == claimed:
			return []string{name, name + suffix}
		default: // what was left of it may be the name of somebody who has not signed in yet
			return []string{name + suffix}
		}
	}
	return []string{"user" + suffix}
}

// asSignedIn wraps a handler with which users manage their own access keys, and accepts only console sign-in sessions.
// Otherwise a stolen access key or STS session could create a new key that survives its revocation.
func asSignedIn[Q, A any](handler func(*identity.Verbs, context.Context, string, Q) (A, error)) func(*API, context.Context, Q) (A, error) {
	return func(a *API, ctx context.Context, q Q) (none A, err error) {
		holder, ok := rpc.KeyOf(ctx).(*keys.Holder)
		if !ok || holder.Session == nil || !holder.Session.Console || rpc.DelegationOf(ctx) != "" {
			return none, protocol.RefusedGrant.Errorf("only people who have signed in to the console at a provider have keys of their own; use `ashlar key`")
		}
		return handler(a.identities, ctx, holder.Session.User, q)
	}
}
