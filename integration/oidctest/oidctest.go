// Package oidctest is an OpenID Connect provider in the process of a test. It serves discovery, its keys and the
// authorization code flow with PKCE and refresh tokens, over HTTPS on loopback.
// It asks nobody for a password: the test says who signs in.
package oidctest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/oauth2"
)

// The one client that may use the code flow.
const (
	ClientID     = "ashlar-console"
	ClientSecret = "the client's secret"
)

// Where the issuer serves its keys, and UserInfo.
const (
	KeysPath     = "/keys"
	UserInfoPath = "/userinfo"
)

// Claims are those of a token. A nil value removes a claim that the issuer would fill in.
type Claims = map[string]any

// Issuer is a running provider. It is safe for concurrent use.
type Issuer struct {
	// URL is the issuer, and CA its certificate authority in PEM.
	URL string
	CA  []byte

	t      testing.TB
	server *httptest.Server

	mu       sync.Mutex
	keys     []jose.JSONWebKey // the last one signs
	person   Claims
	userInfo Claims
	subjects map[string]any // by access token
	codes    map[string]grant
	replaced map[string]http.HandlerFunc
	requests map[string]int
	// people has the present claims of each subject that has signed in, and refreshes the subject of each unused refresh token.
	people    map[any]Claims
	refreshes map[string]any
	omitted   []string
}

// grant is the state behind an authorization code.
type grant struct {
	claims              Claims
	challenge, redirect string
}

// Start starts an issuer, which ends with the test.
func Start(t testing.TB) *Issuer { return StartAt(t, "127.0.0.1") }

// StartAt is Start at an IP address of a network that the test has made.
func StartAt(t testing.TB, ip string) *Issuer {
	i := &Issuer{t: t, subjects: map[string]any{}, codes: map[string]grant{}, replaced: map[string]http.HandlerFunc{}, requests: map[string]int{}}
	i.people, i.refreshes = map[any]Claims{}, map[string]any{}
	i.Rotate()
	listener, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	i.must(err)
	i.server = &httptest.Server{
		Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(i.serve), ErrorLog: log.New(io.Discard, "", 0)},
	}
	if address := net.ParseIP(ip); !address.IsLoopback() { // the certificate of httptest names only loopback
		i.server.TLS = &tls.Config{Certificates: []tls.Certificate{i.makeCertificate(address)}}
	}
	i.URL = "https://" + i.server.Listener.Addr().String()
	i.server.StartTLS()
	i.CA = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.server.Certificate().Raw})
	t.Cleanup(i.Stop)
	return i
}

func (i *Issuer) makeCertificate(address net.IP) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	i.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: address.String()}, IPAddresses: []net.IP{address}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	i.must(err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// Stop takes the issuer off the network. It can still make tokens.
func (i *Issuer) Stop() { i.server.Close() }

// Rotate signs with a new key from now on. The old ones stay published until Retire.
func (i *Issuer) Rotate() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	i.must(err)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = append(i.keys, jose.JSONWebKey{Key: key, KeyID: rand.Text(), Algorithm: string(jose.ES256), Use: "sig"})
}

// Retire stops publishing the keys that no longer sign.
func (i *Issuer) Retire() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = i.keys[len(i.keys)-1:]
}

// JWKS returns the published keys.
func (i *Issuer) JWKS() []byte {
	i.mu.Lock()
	defer i.mu.Unlock()
	var set jose.JSONWebKeySet
	for _, key := range i.keys {
		set.Keys = append(set.Keys, key.Public())
	}
	text, err := json.Marshal(set)
	i.must(err)
	return text
}

// Token signs a JWT. It fills in iss, iat, and an exp in an hour.
func (i *Issuer) Token(claims Claims) string {
	all := Claims{"iss": i.URL, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	i.mu.Lock()
	defer i.mu.Unlock()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: i.keys[len(i.keys)-1]}, nil)
	i.must(err)
	token, err := jwt.Signed(signer).Claims(all).Serialize()
	i.must(err)
	return token
}

// SignInAs sets the claims of the user who signs in from now on. The issuer fills in aud and nonce too. With nil, it
// responds with access_denied.
func (i *Issuer) SignInAs(claims Claims) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.person = claims
}

// Change replaces the claims that a subject gets for a refresh token. With nil, the subject is disabled.
func (i *Issuer) Change(subject string, claims Claims) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.people[subject] = claims
}

// Omit says which fields the token endpoint leaves out from now on, such as refresh_token.
func (i *Issuer) Omit(fields ...string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.omitted = fields
}

// SetUserInfo says which claims UserInfo has beside sub.
func (i *Issuer) SetUserInfo(claims Claims) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.userInfo = claims
}

// Visit requests an authorization URL as a browser would, and returns the URL to which the issuer redirects.
func (i *Issuer) Visit(address string) *url.URL {
	i.t.Helper()
	if !strings.HasPrefix(address, i.URL+"/") {
		i.t.Fatalf("%q is not at the issuer", address)
	}
	browser := http.Client{Transport: i.server.Client().Transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := browser.Get(address)
	if err != nil {
		i.t.Fatal(err)
	}
	defer response.Body.Close()
	back, err := response.Location()
	if err != nil {
		i.t.Fatalf("the issuer has refused %s: %s", address, response.Status)
	}
	return back
}

// Replace overrides the handler for a path; nil restores the default.
func (i *Issuer) Replace(path string, handler http.HandlerFunc) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.replaced[path] = handler
}

// Requests counts the requests for a path.
func (i *Issuer) Requests(path string) int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.requests[path]
}

// must panics on an error instead of failing the test, because HTTP handlers call it too. No input can cause such an
// error.
func (*Issuer) must(err error) {
	if err != nil {
		panic(err)
	}
}

func (i *Issuer) serve(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	i.requests[r.URL.Path]++
	replaced := i.replaced[r.URL.Path]
	i.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	switch path := r.URL.Path; {
	case replaced != nil:
		replaced(w, r)
	case path == "/.well-known/openid-configuration":
		_ = json.NewEncoder(w).Encode(Claims{
			"issuer": i.URL, "jwks_uri": i.URL + KeysPath, "authorization_endpoint": i.URL + "/authorize",
			"token_endpoint": i.URL + "/token", "userinfo_endpoint": i.URL + UserInfoPath,
		})
	case path == KeysPath:
		_, _ = w.Write(i.JWKS())
	case path == UserInfoPath:
		i.describe(w, r)
	case path == "/authorize":
		i.authorize(w, r)
	case path == "/token":
		i.redeem(w, r)
	default:
		http.NotFound(w, r)
	}
}

func (i *Issuer) authorize(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if q.Get("client_id") != ClientID || q.Get("response_type") != "code" ||
		q.Get("code_challenge_method") != "S256" || !slices.Contains(strings.Fields(q.Get("scope")), "openid") {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	back := url.Values{"state": {q.Get("state")}}
	if i.person == nil {
		back.Set("error", "access_denied")
	} else {
		claims := Claims{"aud": ClientID, "nonce": q.Get("nonce")}
		maps.Copy(claims, i.person)
		i.people[claims["sub"]] = i.person
		back.Set("code", rand.Text())
		i.codes[back.Get("code")] = grant{claims, q.Get("code_challenge"), q.Get("redirect_uri")}
	}
	http.Redirect(w, r, q.Get("redirect_uri")+"?"+back.Encode(), http.StatusFound)
}

func (i *Issuer) redeem(w http.ResponseWriter, r *http.Request) {
	refuse := func(status int, code string) {
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(Claims{"error": code})
	}
	if id, secret, _ := r.BasicAuth(); id != ClientID || secret != url.QueryEscape(ClientSecret) {
		refuse(http.StatusUnauthorized, "invalid_client")
		return
	}
	claims := i.takeGrant(r)
	if claims == nil {
		refuse(http.StatusBadRequest, "invalid_grant")
		return
	}
	accessToken, refreshToken := rand.Text(), rand.Text()
	response := Claims{"access_token": accessToken, "refresh_token": refreshToken, "token_type": "Bearer", "id_token": i.Token(claims)}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.subjects[accessToken], i.refreshes[refreshToken] = claims["sub"], claims["sub"]
	for _, field := range i.omitted {
		delete(response, field)
	}
	_ = json.NewEncoder(w).Encode(response)
}

// takeGrant uses up a code or a refresh token, and returns its claims, or nil.
func (i *Issuer) takeGrant(r *http.Request) Claims {
	code, refreshToken := r.PostFormValue("code"), r.PostFormValue("refresh_token")
	i.mu.Lock()
	defer i.mu.Unlock()
	if subject, found := i.refreshes[refreshToken]; found && i.people[subject] != nil {
		delete(i.refreshes, refreshToken)
		claims := Claims{"aud": ClientID, "sub": subject}
		maps.Copy(claims, i.people[subject])
		return claims
	}
	g, found := i.codes[code]
	delete(i.codes, code)
	if !found || g.redirect != r.PostFormValue("redirect_uri") || g.challenge != oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier")) {
		return nil
	}
	return g.claims
}

func (i *Issuer) describe(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	defer i.mu.Unlock()
	accessToken, isBearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !isBearer || i.people[i.subjects[accessToken]] == nil {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	claims := Claims{"sub": i.subjects[accessToken]}
	maps.Copy(claims, i.userInfo)
	_ = json.NewEncoder(w).Encode(claims)
}
