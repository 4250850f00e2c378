package web

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// openTimeout bounds the wait for the cluster at a sign-in.
const openTimeout = 10 * time.Second

type signInView struct {
	ChecksKeys, HasOwnKey, HasEnded bool
	// HasRestarted is set if the browser has signed in at another process.
	HasRestarted bool
	Next         string
	// Providers has a link for each OIDC provider. IsSilent is set if the cluster did not return the list.
	Providers []Link
	IsSilent  bool
}

func (s *Server) showSignIn(r *Request) error {
	v := signInView{
		ChecksKeys: s.cfg.OpenWithKey != nil, HasOwnKey: s.cfg.OwnKey.ID != "", HasEnded: r.FormValue("ended") != "", Next: localAddress(r.FormValue("next")),
	}
	v.HasRestarted = s.signIns.isForeign(readCookie(r.Request))
	v.Providers, v.IsSilent = s.listProviders(r.Context(), v.Next)
	return r.Render("signin.html", Page{Title: "Sign in", Data: v})
}

// askForSignIn redirects to the sign-in page, which afterwards returns to the requested page.
func (r *Request) askForSignIn(hasEnded bool) error {
	next, ended := "", ""
	if r.Method == http.MethodGet && r.RequestURI != "/" {
		next = r.URL.RequestURI()
	}
	if hasEnded {
		ended = "1"
	}
	if r.wantsPage() {
		http.Redirect(r.W, r.Request, URL("/signin", "ended", ended, "next", next), http.StatusSeeOther)
		return nil
	}
	return r.writeJSON(http.StatusUnauthorized, problem{Error: "Your sign-in has expired. Sign in again."})
}

// localAddress prevents open redirects: it returns address if that is a path on this site, and otherwise "/".
func localAddress(address string) string {
	if _, err := url.Parse(address); err != nil || !strings.HasPrefix(address, "/") || strings.HasPrefix(address, "//") || strings.Contains(address, `\`) {
		return "/"
	}
	return address
}

func (s *Server) signIn(r *Request) error {
	in, err := s.authenticate(r)
	if err != nil {
		return err
	}
	http.SetCookie(r.W, newCookie(r.Request, s.admit(r, in)))
	return r.Done(localAddress(r.FormValue("next")), "")
}

// admit registers a new browser session, ending the browser's previous one if any. It returns the value of the session
// cookie.
func (s *Server) admit(r *Request, in *signIn) string {
	if old := s.signIns.find(readCookie(r.Request), s.cfg.Now()); old != nil {
		s.signIns.end(old)
	}
	logger := s.cfg.Logger
	if in.person != (Person{}) {
		logger = logger.With("user", in.person.User, "owner", in.person.Owner)
	}
	logger.Info("somebody has signed in to the console", "from", s.clientAddress(r.Request), "key", in.key.ID, "operator", in.isOperator.Load())
	return s.signIns.add(in, s.cfg.Now())
}

func (s *Server) authenticate(r *Request) (in *signIn, err error) {
	ctx, link := r.Context(), r.PostFormValue("link")
	// A link cannot be guessed, so it is exempt from the rate limit. Others behind the same address then cannot lock
	// the operator out.
	if s.links.take(link, s.cfg.Now()) {
		return s.signInAsOwner(ctx), nil
	}
	from := s.clientAddress(r.Request)
	forgive, err := s.failures.count(from, s.cfg.Now())
	if err != nil {
		if !s.isLinkKey(ctx, link) {
			return nil, err
		}
		forgive = func() {}
	}
	// No secret begins or ends with a space, but a pasted one often does.
	id, secret := strings.TrimSpace(r.PostFormValue("id")), strings.TrimSpace(r.PostFormValue("secret"))
	switch own := s.cfg.OwnKey; {
	case link != "":
		in, err = s.redeemKey(ctx, link)
	case own.ID != "" && id == own.ID && digestOf(secret) == digestOf(own.Secret):
		in = s.signInAsOwner(ctx)
	default:
		in, err = s.openWithKey(ctx, id, secret)
	}
	if err == nil { // without a leader, a wrong key ends as Unavailable, and must count too
		forgive()
	}
	if protocol.KindOf(err) != protocol.Unauthorized {
		return in, err
	}
	s.cfg.Logger.Info("a sign-in to the console has failed", "from", from)
	if link != "" {
		return nil, refuseLink()
	}
	// Return a generic error, because the cluster's own would reveal which access key ids exist.
	return nil, protocol.RefusedKey.Errorf("the access key ID or the secret is wrong, or the key has expired or was revoked")
}

func (s *Server) signInAsOwner(ctx context.Context) *signIn {
	in := &signIn{client: s.cfg.Client, key: s.cfg.Key}
	in.isOperator.Store(in.key.ID == "")  // in case check gets no response
	_ = in.check(ctx, s.cfg.CheckTimeout) // every page checks again
	return in
}

func (s *Server) openWithKey(ctx context.Context, id, secret string) (*signIn, error) {
	key, err := access.NewKey(id, secret)
	if err != nil || key.ID == "" || s.cfg.OpenWithKey == nil {
		return nil, protocol.RefusedKey.Errorf("this is not a key of the cluster; sign in with one from `ashlar key create`")
	}
	return s.open(ctx, key)
}

func (s *Server) open(ctx context.Context, key access.Key) (*signIn, error) {
	opening, cancel := context.WithTimeout(ctx, s.stretch(openTimeout))
	defer cancel()
	c, err := s.cfg.OpenWithKey(opening, key)
	if err != nil {
		return nil, hideServers(err)
	}
	in := &signIn{client: c, key: key, ownsClient: true}
	if err := in.check(ctx, s.stretch(openTimeout)); err != nil {
		in.release()
		return nil, hideServers(err)
	}
	return in, nil
}

// ErrNotReady is what Config.OpenWithKey returns while the server must not serve anybody.
var ErrNotReady = protocol.Errorf(protocol.Unavailable, "the server is not ready, so nobody can sign in yet. Its log shows the progress")

// hideServers replaces all errors except Unauthorized and ErrNotReady with a generic one, so that unauthenticated users do not learn
// the cluster's addresses.
func hideServers(err error) error {
	if protocol.KindOf(err) == protocol.Unauthorized || err == ErrNotReady {
		return err
	}
	return protocol.Errorf(protocol.Unavailable, "the metaservers do not respond, so the key cannot be checked. `ashlar doctor` shows why")
}

func (s *Server) signOut(r *Request) error {
	in := s.signIns.find(readCookie(r.Request), s.cfg.Now())
	if in != nil {
		s.signIns.end(in)
	}
	if in == nil || in.renewal != nil { // One that has ended may have been at a provider.
		s.noteSignOut(r)
	}
	ended := newCookie(r.Request, "")
	ended.MaxAge = -1
	http.SetCookie(r.W, ended)
	return r.Done("/signin", "")
}

func (s *Server) clientAddress(r *http.Request) netip.Addr {
	if from, ok := s.cfg.TrustedProxies.ClientOf(r); ok {
		return from
	}
	from, _ := netip.ParseAddrPort(r.RemoteAddr)
	return from.Addr()
}
