package web

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The provider is asked about a person again before each request that may grant access, and before any request once
// its tokens have expired. The credentials of a sign-in never leave this process, so nothing bypasses that.

// FreshSignIn is how long a sign-in without a refresh token may grant access. UserInfo alone is not enough: some
// providers check only the token's signature there.
const FreshSignIn = 5 * time.Minute

var errSignInEnded = errors.New("the sign-in has ended")

// renewal is the state of a sign-in at a provider.
type renewal struct {
	owner, provider string
	hasRefreshToken bool
	due             atomic.Pointer[time.Time]
	// turn is held during a renewal, because a refresh token may work only once. It guards sealed.
	turn   chan struct{}
	sealed []byte
}

func newRenewal(a attempt, resp *pb.SignInFinishAnswer, now time.Time) *renewal {
	n := &renewal{owner: a.owner, provider: a.provider, hasRefreshToken: resp.GetHasRefreshToken(), turn: make(chan struct{}, 1)}
	n.keep(resp, now)
	return n
}

func (n *renewal) keep(resp *pb.SignInFinishAnswer, now time.Time) {
	n.sealed = resp.GetRenewal()
	n.due.Store(new(now.Add(time.Duration(resp.GetRenewAfterMs()) * time.Millisecond)))
}

func (n *renewal) isDue(now time.Time) bool { return !now.Before(*n.due.Load()) }

// askProvider fails unless the provider of a sign-in, if any, allows the request to go on. After errSignInEnded, it
// will allow no other.
func (s *Server) askProvider(r *Request, in *signIn, route Route) error {
	mayGrant := r.Method != http.MethodGet && r.Method != http.MethodHead && !route.GrantsNothing
	n, now := in.renewal, s.cfg.Now()
	switch {
	case n == nil, !mayGrant && !n.isDue(now):
		return nil
	case n.hasRefreshToken:
	case n.isDue(now):
		return errSignInEnded
	case now.Sub(in.began) >= FreshSignIn:
		return protocol.RefusedToken.Errorf("this change needs a sign-in of the last %.0f minutes, because there is no refresh token with which to ask the provider again. "+
			"Sign out, and sign in again. With most providers, an operator can avoid this by adding the scope `offline_access`", FreshSignIn.Minutes())
	}
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-r.Context().Done():
		return r.Context().Err()
	}
	if !mayGrant && !n.isDue(s.cfg.Now()) {
		return nil
	}
	return s.renew(in)
}

func (s *Server) renew(in *signIn) error {
	// A browser that leaves the page must not lose the next refresh token.
	ctx, cancel := context.WithTimeout(in.life, s.pageLimit())
	defer cancel()
	n := in.renewal
	resp, err := admin.New(s.cfg.Client).FinishSignIn(ctx, &pb.SignInFinishRequest{Owner: n.owner, Provider: n.provider, Renewal: n.sealed})
	switch {
	case in.life.Err() != nil:
		return errSignInEnded
	case err != nil:
		return protocol.Errorf(protocol.PreconditionFailed,
			"the provider must confirm your sign-in first, so nothing was done: %s. Try again, or sign in with a key or a link from `ashlar console link`",
			protocol.AsError(hideCluster(err)).Detail)
	case resp.GetEnded() != "":
		s.cfg.Logger.Info("a sign-in to the console has ended", "user", in.person.User, "owner", in.person.Owner, "reason", resp.GetEnded())
		return errSignInEnded
	case n.hasRefreshToken:
		n.keep(resp, s.cfg.Now())
	}
	return nil
}
