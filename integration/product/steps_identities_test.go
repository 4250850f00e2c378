//go:build scenarios

package product

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/oidctest"
)

var identitySteps = []step{
	{name: "create-user", weight: 2, most: 2, run: createUser},
	{name: "create-role", weight: 2, most: 2, run: createRole},
	{name: "change-rights", weight: 3, run: changingPrincipal(changeRights)},
	{name: "disable", weight: 2, run: changingPrincipal(disableOrEnable)},
	{name: "delete-principal", weight: 1, run: changingPrincipal(deletePrincipal)},
	{name: "begin-session", weight: 3, run: beginSession},
	{name: "revoke-sessions", weight: 1, run: changingPrincipal(revokeSessions)},
}

// principal is the model of a user with a key, or of a role for a provider's tokens. A user gets its rights from a group, and
// a role from a named policy. Key, group, policy and provider have the principal's name.
type principal struct {
	kind, name, owner                string
	hasRights, isDisabled, isDeleted bool
	// issuer is nil for a user.
	issuer   *oidctest.Issuer
	sessions []*session
}

// session is a set of temporary credentials.
type session struct {
	ID       string `xml:"AccessKeyId"`
	Secret   string `xml:"SecretAccessKey"`
	Token    string `xml:"SessionToken"`
	site     *site
	hasEnded bool
}

func (p *principal) isActive() bool { return !p.isDisabled && !p.isDeleted }

// endSessions ends those of one site. The other site has its own.
func (p *principal) endSessions(s *site) {
	for _, one := range p.sessions {
		one.hasEnded = one.hasEnded || one.site == s
	}
}

// forgetOtherSessions drops those of the standby. They end if a replication sees the restriction before it is lifted.
func (p *principal) forgetOtherSessions(s *site) {
	p.sessions = slices.DeleteFunc(slices.Clone(p.sessions), func(one *session) bool { return one.site != s })
}

// newPrincipal makes replication carry keys, so that the principal is at whichever site is active.
func (w *world) newPrincipal(kind string) *principal {
	if w.fullKey != replicatorKey {
		carryKeys(w)
	}
	p := &principal{kind: kind, name: fmt.Sprint(kind, w.next()), owner: pick(w, tenants...), hasRights: true}
	w.principals = append(w.principals, p)
	return p
}

// manage runs a command for the identity of this kind that has p's name.
func (s *site) manage(p *principal, kind, verb string, flags ...string) {
	s.run(append([]string{kind, verb, p.name, "--owner", p.owner}, flags...)...)
}

func createUser(w *world) bool {
	s, p := w.active, w.newPrincipal("user")
	s.manage(p, "group", "create", "--allow", "list:*")
	s.manage(p, "user", "create", "--group", p.name)
	s.run("key", "import", s.writeKey(p.name), "--owner", p.owner, "--user", p.name)
	s.checkPrincipal(p)
	return true
}

func createRole(w *world) bool {
	s, p := w.active, w.newPrincipal("role")
	p.issuer = oidctest.StartAt(w.t, w.ownAddress())
	s.manage(p, "provider", "create", "--issuer", p.issuer.URL, "--audience", "ashlar", "--ca", s.write("ca.pem", string(p.issuer.CA)))
	s.manage(p, "policy", "create", "--document", `{"Statement":[{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::*"}]}`)
	s.manage(p, "role", "create", "--attach", p.name, "--trust", fmt.Sprintf(
		`{"Statement":[{"Effect":"Allow","Action":"sts:AssumeRoleWithWebIdentity","Principal":{"Federated":%q},"Condition":{"StringEquals":{"%[1]s:sub":"job"}}}]}`,
		strings.TrimPrefix(p.issuer.URL, "https://")))
	p.sessions = append(p.sessions, s.assume(p))
	s.checkPrincipal(p)
	return true
}

// pickPrincipal returns one that exists and fits, or nil.
func (w *world) pickPrincipal(fits func(*principal) bool) *principal {
	found := slices.DeleteFunc(slices.Clone(w.principals), func(p *principal) bool { return p.isDeleted || !fits(p) })
	if len(found) == 0 {
		return nil
	}
	return pick(w, found...)
}

// changingPrincipal makes a step of a change that is possible for every principal.
func changingPrincipal(change func(*site, *principal)) func(*world) bool {
	return func(w *world) bool {
		p := w.pickPrincipal(func(*principal) bool { return true })
		if p != nil {
			change(w.active, p)
			w.active.checkPrincipal(p)
		}
		return p != nil
	}
}

func changeRights(s *site, p *principal) {
	give, take := "--group", "--leave"
	if p.issuer != nil {
		give, take = "--attach", "--detach"
	}
	if p.hasRights = !p.hasRights; p.hasRights {
		s.manage(p, p.kind, "set", give, p.name)
	} else {
		s.manage(p, p.kind, "set", take, p.name)
		p.forgetOtherSessions(s)
	}
}

func disableOrEnable(s *site, p *principal) {
	p.isDisabled = !p.isDisabled
	s.manage(p, p.kind, "set", fmt.Sprint("--disabled=", p.isDisabled))
	p.endSessions(s)
	p.forgetOtherSessions(s)
}

func deletePrincipal(s *site, p *principal) {
	p.isDeleted = true
	s.manage(p, p.kind, "delete")
}

func revokeSessions(s *site, p *principal) {
	s.run("session", "revoke", p.kind+"/"+p.name, "--owner", p.owner)
	p.endSessions(s)
}

func beginSession(w *world) bool {
	p := w.pickPrincipal(func(p *principal) bool { return p.issuer != nil && p.isActive() })
	if p != nil {
		p.sessions = append(p.sessions, w.active.assume(p))
		w.active.checkPrincipal(p)
	}
	return p != nil
}

// assume asks for a session of a role. It returns nil if the model says that this must be refused.
func (s *site) assume(p *principal) *session {
	form := url.Values{
		"Action": {"AssumeRoleWithWebIdentity"}, "RoleArn": {"arn:aws:iam::" + p.owner + ":role/" + p.name},
		"WebIdentityToken": {p.issuer.Token(oidctest.Claims{"sub": "job", "aud": "ashlar"})},
	}
	var said struct {
		Session *session `xml:"AssumeRoleWithWebIdentityResult>Credentials"`
		Error   struct{ Code, Message string }
	}
	s.w.await(func() string {
		response, err := s.gateway.HTTP.PostForm(s.gateway.Endpoint, form)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		if response.StatusCode == http.StatusServiceUnavailable {
			return s.name + ": STS is unavailable"
		}
		s.w.must(xml.NewDecoder(response.Body).Decode(&said))
		return ""
	})
	switch {
	case p.isActive() && said.Session != nil:
		said.Session.site = s
	case p.isActive() || said.Error.Code != "AccessDenied":
		s.w.fail("%s: assuming the role %+v has given %+v", s.name, *p, said)
	}
	return said.Session
}

// checkPrincipal lists each bucket with all credentials that a principal has ever had.
func (s *site) checkPrincipal(p *principal) {
	if p.issuer != nil {
		s.assume(p)
	} else if p.isActive() {
		s.w.await(func() string { // a gateway remembers for some seconds that a key was not valid
			if a := s.read(request{key: p.name, method: "GET"}); a.Code() == "InvalidAccessKeyId" {
				return fmt.Sprintf("%s: the key %s is refused: %s", s.name, p.name, a.Body)
			}
			return ""
		})
	}
	for _, name := range bucketNames {
		b := s.buckets[name]
		if b == nil {
			continue
		}
		expect := func(q request, isValid bool) {
			q.method, q.path = "GET", name
			isAllowed, a := isValid && p.isActive() && p.hasRights && p.owner == b.owner, s.read(q)
			isRefused := a.Status == http.StatusForbidden || a.Code() == "ExpiredToken" || a.Code() == "InvalidToken"
			if isAllowed && a.Status != http.StatusOK || !isAllowed && !isRefused {
				s.w.fail("%s: %v has got %d, and the model has %+v, with valid credentials: %v: %.300s", s.name, q, a.Status, *p, isValid, a.Body)
			}
		}
		if p.issuer == nil {
			expect(request{key: p.name}, true)
		}
		for _, one := range p.sessions {
			expect(request{key: one.ID, session: one}, one.site == s && !one.hasEnded)
		}
	}
}

// credentials returns the key and the session token of a request.
func (q request) credentials() (key s3.OneKey, token string) {
	if q.session != nil {
		return s3.OneKey{ID: q.session.ID, Secret: q.session.Secret}, q.session.Token
	}
	return s3.OneKey{ID: q.key, Secret: secretOf(q.key)}, ""
}
