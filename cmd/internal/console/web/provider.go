package web

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Users sign in at an OIDC provider with the authorization code flow. The flow starts from a link, because the Content
// Security Policy (pagePolicy) forbids redirecting a form to another site. Each provider has its own redirect URL, so
// that no provider can obtain another's authorization codes.

const (
	// AttemptLifetime is how long a user has to complete the sign-in at the OIDC provider.
	AttemptLifetime = 15 * time.Minute
	// maxNext limits the length of the URL to return to after an OIDC sign-in, because it is stored in a cookie.
	maxNext = 1024
	// signedOutLifetime is the longest that browsers keep a cookie.
	signedOutLifetime = 400 * 24 * time.Hour
)

// attempt is an OIDC sign-in in progress. It is stored only in the browser's cookie, so unauthenticated clients use no
// server memory. Its state, nonce and verifier derive from the cookie and a secret of this process.
type attempt struct {
	server                  *Server
	owner, provider, cookie string
}

func (a attempt) derive(purpose string) string {
	mac := hmac.New(sha256.New, []byte(a.server.attemptSecret))
	mac.Write([]byte(url.Values{"": {purpose, a.owner, a.provider, a.cookie}}.Encode()))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// providerURL returns the console's sign-in URL for an OIDC provider. It uses the configured host name, because the
// provider redirects back to that host, and the browser must then send the cookie that was set at the start.
func (s *Server) providerURL(owner, provider string) string {
	return s.url.String() + "/signin/oidc/" + url.PathEscape(owner) + "/" + url.PathEscape(provider)
}

func (a attempt) redirectURL() string { return a.server.providerURL(a.owner, a.provider) + "/callback" }

// newProviderCookie is newCookie for a browser that follows a link, and so sends no Origin.
func (s *Server) newProviderCookie(r *http.Request, suffix, value string) *http.Cookie {
	c := newCookie(r, value)
	c.Name, c.Secure = c.Name+suffix, c.Secure || s.url.Scheme == "https"
	return c
}

const attemptSuffix, signedOutSuffix = "-attempt", "-signed-out"

// noteSignOut makes the browser's next sign-in at a provider ask who is there. The provider's own session outlasts
// ours, and would let the next person at this browser in with one click.
func (s *Server) noteSignOut(r *Request) {
	c := s.newProviderCookie(r.Request, signedOutSuffix, strconv.FormatInt(s.cfg.Now().Unix(), 10))
	c.MaxAge = int(signedOutLifetime.Seconds())
	http.SetCookie(r.W, c)
}

// sinceSignOut returns how long ago the browser has signed out, or 0 if it has not.
func (s *Server) sinceSignOut(r *Request) time.Duration {
	c, err := r.Cookie(s.newProviderCookie(r.Request, signedOutSuffix, "").Name)
	if err != nil {
		return 0
	}
	at, _ := strconv.ParseInt(c.Value, 10, 64)
	return max(s.cfg.Now().Sub(time.Unix(at, 0)), time.Second)
}

// listProviders returns a sign-in link for each OIDC provider. isSilent means that the cluster did not respond. The
// list is simply empty if the console lacks operator rights or the cluster has no providers.
func (s *Server) listProviders(ctx context.Context, next string) (links []Link, isSilent bool) {
	if s.cfg.OpenWithKey == nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.CheckTimeout)
	defer cancel()
	providers, err := admin.New(s.cfg.Client).SignInProviders(ctx)
	for _, p := range providers {
		links = append(links, Link{Text: cmp.Or(p.GetDisplayName(), p.GetName()), URL: URL(s.providerURL(p.GetOwner(), p.GetName()), "next", next)})
	}
	return links, err != nil && isUnanswered(err)
}

func isUnanswered(err error) bool {
	status, _, _ := explainError(err)
	return status == http.StatusServiceUnavailable
}

// hideCluster replaces connection errors with a generic one, so that unauthenticated users do not learn the cluster's
// addresses.
func hideCluster(err error) error {
	if isUnanswered(err) || protocol.KindOf(err) == protocol.UnknownOutcome {
		return protocol.Errorf(protocol.Unavailable, "the metaservers do not respond, so nobody can sign in through an OIDC provider")
	}
	return err
}

func (s *Server) beginAtProvider(r *Request) error {
	if s.cfg.OpenWithKey == nil {
		return protocol.Errorf(protocol.NotFound, "a sign-in through an OIDC provider needs a cluster with TLS")
	}
	next := localAddress(r.FormValue("next"))
	if len(url.QueryEscape(next)) > maxNext {
		next = "/"
	}
	// Prevent login CSRF: a provider may not prompt the user, so another site could silently sign the browser in to an
	// account of its choice.
	if site := r.Header.Get("Sec-Fetch-Site"); site == "cross-site" || site == "same-site" {
		http.Redirect(r.W, r.Request, URL("/signin", "next", next), http.StatusSeeOther)
		return nil
	}
	kept := url.Values{"random": {rand.Text()}, "began": {strconv.FormatInt(s.cfg.Now().Unix(), 10)}, "next": {next}}
	a := attempt{s, r.PathValue("owner"), r.PathValue("provider"), kept.Encode()}
	address, err := admin.New(s.cfg.Client).BeginSignIn(r.Context(), &pb.SignInBeginRequest{
		Owner: a.owner, Provider: a.provider, RedirectUrl: a.redirectURL(), State: a.derive("state"), Nonce: a.derive("nonce"), Verifier: a.derive("verifier"),
	})
	if err != nil {
		return hideCluster(err)
	}
	if s.sinceSignOut(r) > 0 {
		if !strings.Contains(address, "&prompt=") { // A provider that does not know this prompt has got another.
			address += "&prompt=login"
		}
		address += "&max_age=0"
	}
	cookie := s.newProviderCookie(r.Request, attemptSuffix, a.cookie)
	cookie.MaxAge = int(AttemptLifetime.Seconds())
	http.SetCookie(r.W, cookie)
	http.Redirect(r.W, r.Request, address, http.StatusSeeOther)
	return nil
}

// takeAttempt returns the OIDC sign-in that this browser has started, if the provider's callback matches it.
func (s *Server) takeAttempt(r *Request) (a attempt, next string, err error) {
	a = attempt{server: s, owner: r.PathValue("owner"), provider: r.PathValue("provider")}
	used := s.newProviderCookie(r.Request, attemptSuffix, "")
	if found := r.CookiesNamed(used.Name); len(found) == 1 {
		a.cookie = found[0].Value
	}
	kept, _ := url.ParseQuery(a.cookie) // the state proves that this process has written it
	began, _ := strconv.ParseInt(kept.Get("began"), 10, 64)
	if !hmac.Equal([]byte(r.FormValue("state")), []byte(a.derive("state"))) || s.cfg.Now().Sub(time.Unix(began, 0)) >= AttemptLifetime {
		return a, "", protocol.RefusedToken.Errorf("this sign-in is older than %.0f minutes, or has begun in another browser or at another console; sign in again",
			AttemptLifetime.Minutes())
	}
	used.MaxAge = -1
	http.SetCookie(r.W, used)
	return a, kept.Get("next"), nil
}

func (s *Server) finishAtProvider(r *Request) error {
	a, next, err := s.takeAttempt(r)
	if err != nil {
		return err
	}
	if refusal := r.FormValue("error"); refusal != "" {
		return protocol.RefusedToken.Errorf("the provider has refused the sign-in with %s; ask its administrator for access to Ashlar",
			protocol.Quote(cmp.Or(r.FormValue("error_description"), refusal)))
	}
	from := s.clientAddress(r.Request)
	forgive, err := s.failures.count(from, s.cfg.Now())
	if err != nil {
		return err
	}
	resp, err := admin.New(s.cfg.Client).FinishSignIn(r.Context(), &pb.SignInFinishRequest{
		Owner: a.owner, Provider: a.provider, RedirectUrl: a.redirectURL(), Code: r.FormValue("code"), Nonce: a.derive("nonce"), Verifier: a.derive("verifier"),
		MaxAgeMs: uint64(s.sinceSignOut(r).Milliseconds()),
	})
	if err != nil {
		s.cfg.Logger.Info("a sign-in to the console has failed", "from", from, "provider", a.provider, "err", err)
		return hideCluster(err)
	}
	forgive()
	if resp.GetNoGroup() {
		s.cfg.Logger.Info("somebody without a mirrored group has tried to sign in to the console", "from", from, "provider", a.provider)
		return r.explainNoGroup(a, resp)
	}
	key, err := access.NewTemporaryKey(resp.GetKeyId(), resp.GetSecret(), resp.GetToken())
	if err != nil {
		return err
	}
	in, err := s.open(r.Context(), key)
	if err != nil {
		return err
	}
	in.person = Person{User: resp.GetUser(), Owner: resp.GetOwner()}
	in.renewal = newRenewal(a, resp, s.cfg.Now())
	if s.sinceSignOut(r) > 0 {
		used := s.newProviderCookie(r.Request, signedOutSuffix, "")
		used.MaxAge = -1
		http.SetCookie(r.W, used)
	}
	http.SetCookie(r.W, s.newProviderCookie(r.Request, "", s.admit(r, in)))
	http.Redirect(r.W, r.Request, next, http.StatusSeeOther)
	return nil
}

type noGroupView struct {
	// Owner is the tenant. It is empty for the default tenant.
	Owner, Provider, GroupsClaim string
	Groups                       []string
	Claims                       map[string][]string
}

func (r *Request) explainNoGroup(a attempt, resp *pb.SignInFinishAnswer) error {
	v := noGroupView{Provider: a.provider, GroupsClaim: resp.GetGroupsClaim()}
	if a.owner != protocol.DefaultOwner {
		v.Owner = a.owner
	}
	if err := json.Unmarshal([]byte(resp.GetClaims()), &v.Claims); err != nil {
		return err
	}
	v.Groups = v.Claims[v.GroupsClaim]
	return r.render(http.StatusForbidden, r.pages["nogroup.html"], Page{Title: "You have no access yet", Data: v})
}
