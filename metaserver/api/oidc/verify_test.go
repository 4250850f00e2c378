package oidc

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/google/go-cmp/cmp"

	"github.com/ashlar/ashlar/integration/oidctest"
	"github.com/ashlar/ashlar/protocol/pb"
)

const discoveryPath = "/.well-known/openid-configuration"

// bed has an issuer, its row, and a leader whose clock moves only when the test says so.
type bed struct {
	*Providers
	t      testing.TB
	issuer *oidctest.Issuer
	row    *pb.Provider
	unix   atomic.Int64
}

func newBed(t testing.TB) *bed {
	b := &bed{t: t, issuer: oidctest.Start(t)}
	b.unix.Store(time.Now().Unix())
	b.Providers = New(func() time.Time { return time.Unix(b.unix.Load(), 0) })
	b.row = &pb.Provider{Issuer: b.issuer.URL, Ca: b.issuer.CA, Audiences: []string{"first", "ashlar"}, ClientId: oidctest.ClientID}
	return b
}

func (b *bed) advance(d time.Duration) { b.unix.Add(int64(d.Seconds())) }

// token is valid, apart from what the pairs of names and values change.
func (b *bed) token(pairs ...any) string {
	claims := oidctest.Claims{"sub": "job", "aud": "ashlar", "iat": b.unix.Load(), "exp": b.unix.Load() + 3600}
	for i := 0; i < len(pairs); i += 2 {
		claims[pairs[i].(string)] = pairs[i+1]
	}
	return b.issuer.Token(claims)
}

// expect verifies a token. An empty refusal means that it is valid.
func (b *bed) expect(token, refusal string) {
	b.t.Helper()
	_, err := b.Verify(b.t.Context(), b.row, token)
	expectError(b.t, err, refusal)
}

func expectError(t testing.TB, err error, refusal string) {
	t.Helper()
	if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
		t.Errorf("the error is %v, and should have %q", err, refusal)
	}
}

func (b *bed) expectFetches(n int) {
	b.t.Helper()
	if got := b.issuer.Requests(oidctest.KeysPath); got != n {
		b.t.Errorf("the keys were fetched %d times, not %d", got, n)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func sign(algorithm jose.SignatureAlgorithm, key any, options *jose.SignerOptions, payload []byte) string {
	return must(must(must(jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, options)).Sign(payload)).CompactSerialize())
}

func payloadOf(token string) []byte {
	return must(jose.ParseSignedCompact(token, algorithms)).UnsafePayloadWithoutVerification()
}

func formatKeys(keys ...jose.JSONWebKey) []byte {
	return must(json.Marshal(jose.JSONWebKeySet{Keys: keys}))
}

func TestVerify(t *testing.T) {
	b, other := newBed(t), newBed(t)
	now, good, encode := b.unix.Load(), b.token(), base64.RawURLEncoding.EncodeToString
	parts := strings.Split(good, ".")
	_, own, _ := ed25519.GenerateKey(nil)
	for name, c := range map[string]struct{ token, refusal string }{
		"valid":                  {good, ""},
		"from a file":            {good + "\n", ""},
		"one of two audiences":   {b.token("aud", []string{"other", "ashlar"}), ""},
		"just expired":           {b.token("exp", now-59), ""},
		"almost valid":           {b.token("nbf", now+59, "iat", now+59), ""},
		"expired":                {b.token("exp", now-61), ErrExpired.Error()},
		"not valid yet":          {b.token("nbf", now+61), "not valid yet"},
		"from the future":        {b.token("iat", now+61), "not valid yet"},
		"without an end":         {b.token("exp", nil), "needs the claim exp"},
		"an end in capitals":     {b.token("exp", nil, "EXP", now+60), "needs the claim exp"},
		"an end as text":         {b.token("exp", "never"), "malformed"},
		"without a subject":      {b.token("sub", nil), "the claim sub"},
		"a long subject":         {b.token("sub", strings.Repeat("s", maxSubject+1)), "the claim sub"},
		"another audience":       {b.token("aud", "other"), `audience "other"`},
		"the console's audience": {b.token("aud", oidctest.ClientID), "audience"},
		"without an audience":    {b.token("aud", nil), "audience"},
		"another issuer":         {b.token("iss", other.row.Issuer), "is from the issuer"},
		"almost the issuer":      {b.token("iss", b.row.Issuer+"/"), "is from the issuer"},
		"another's key":          {other.token("iss", b.row.Issuer), "no key of the provider"},
		"changed":                {parts[0] + "." + encode(payloadOf(b.token("sub", "root"))) + "." + parts[2], "no key of the provider"},
		"without its signature":  {parts[0] + "." + parts[1] + ".", "no key of the provider"},
		"unsigned":               {encode([]byte(`{"alg":"none"}`)) + "." + parts[1] + ".", "not signed with"},
		"HMAC by the public key": {sign(jose.HS256, b.issuer.JWKS(), nil, payloadOf(good)), "not signed with"},
		"with a key of its own":  {sign(jose.EdDSA, own, &jose.SignerOptions{EmbedJWK: true}, payloadOf(good)), "no key of the provider"},
		"with an address":        {sign(jose.EdDSA, own, new(jose.SignerOptions).WithHeader("jku", other.row.Issuer+oidctest.KeysPath), payloadOf(good)), "no key of the provider"},
		"empty":                  {"", "not a signed JWT"},
		"too long":               {b.token("pad", strings.Repeat("x", MaxToken)), "the limit is 20000"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := b.Verify(t.Context(), b.row, c.token)
			if expectError(t, err, c.refusal); errors.Is(err, ErrExpired) != (name == "expired") || errors.Is(err, ErrUnreachable) {
				t.Errorf("the cause is wrong: %v", err)
			}
		})
	}
	other.expectFetches(0)
	b.row.Audiences = nil
	b.expect(good, "audience")
}

func TestClaims(t *testing.T) {
	b := newBed(t)
	token := b.token("aud", []string{"other", "ashlar"}, "groups", []any{"a", 2, true, []string{"inner"}}, "big", uint64(1<<63+1), "a.b", "own", strings.Repeat("n", maxClaimName+1), "x",
		"a", map[string]any{"b": "member"}, "kubernetes.io", map[string]any{"pod": map[string]any{"name": "p"}})
	who := must(b.Verify(t.Context(), b.row, token))
	delete(who.Claims, "iat")
	delete(who.Claims, "exp")
	if diff := cmp.Diff(&Identity{Subject: "job", Audience: "ashlar", Claims: map[string][]string{
		"iss": {must(IssuerOf(token))}, "sub": {"job"}, "aud": {"other", "ashlar"},
		"groups": {"a", "2", "true"}, "big": {"9223372036854775809"}, "a.b": {"own"}, "kubernetes.io": {"pod"}, "kubernetes.io.pod.name": {"p"},
	}}, who); diff != "" {
		t.Error(diff)
	}
}

func TestKeyRotation(t *testing.T) {
	b := newBed(t)
	old := b.token()
	b.expect(old, "")
	b.expect(old, "")
	b.expectFetches(1)

	b.issuer.Rotate()
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() { b.expect(b.token(), "") })
	}
	all.Wait()
	b.expect(old, "")
	b.expectFetches(2)

	b.issuer.Rotate()
	b.advance(doubtEvery - time.Second)
	for range 20 {
		b.expect(b.token(), "within a minute")
	}
	b.expectFetches(2)
	b.advance(time.Second)
	b.expect(b.token(), "")
	b.expectFetches(3)

	b.issuer.Retire()
	b.advance(freshFor)
	b.expect(old, "no key of the provider")
	b.expect(b.token(), "")
	b.expectFetches(4)
}

func TestProviderIsDown(t *testing.T) {
	b := newBed(t)
	fail := func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "hidden", http.StatusBadGateway) }
	b.issuer.Replace(oidctest.KeysPath, fail)
	for range 20 {
		if _, err := b.Verify(t.Context(), b.row, b.token()); !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), "status 502") || strings.Contains(err.Error(), "hidden") {
			t.Fatal(err)
		}
	}
	b.expectFetches(1)
	b.issuer.Replace(oidctest.KeysPath, nil)
	b.advance(retryEvery)
	b.expect(b.token(), "")

	b.issuer.Replace(oidctest.KeysPath, fail)
	b.advance(usableFor - time.Second)
	b.expect(b.token(), "")
	b.advance(time.Second)
	b.expect(b.token(), ErrUnreachable.Error())
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }
}

func TestWithdrawnKeyIsRefused(t *testing.T) {
	for name, prepare := range map[string]func(*bed){
		"no key is left":    func(b *bed) { b.issuer.Replace(oidctest.KeysPath, respond(http.StatusOK, `{"keys":[]}`)) },
		"no usable key":     func(b *bed) { b.issuer.Replace(oidctest.KeysPath, respond(http.StatusOK, `{"keys":[{"kty":"new"}]}`)) },
		"the realm is gone": func(b *bed) { b.issuer.Replace(oidctest.KeysPath, http.NotFound) },
		"discovery is down": func(b *bed) { b.issuer.Replace(discoveryPath, respond(http.StatusBadGateway, "")) },
		"after an outage": func(b *bed) {
			b.issuer.Replace(oidctest.KeysPath, respond(http.StatusBadGateway, ""))
			b.expect(b.token(), "")
			b.issuer.Replace(oidctest.KeysPath, nil)
			b.advance(downFor)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBed(t)
			old := b.token()
			b.expect(old, "")
			b.advance(freshFor)
			prepare(b)
			b.issuer.Rotate()
			b.issuer.Retire()
			b.expect(old, "the provider")
			b.issuer.Replace(oidctest.KeysPath, respond(http.StatusBadGateway, ""))
			b.advance(freshFor)
			b.expect(old, "the provider")
		})
	}
}

func TestKeysWithoutDiscovery(t *testing.T) {
	b := newBed(t)
	b.issuer.Replace(discoveryPath, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	b.expect(b.token(), "store its keys")
	b.row.JwksUrl = b.issuer.URL + oidctest.KeysPath
	b.expect(b.token(), "")

	b.row.JwksUrl, b.row.Jwks = "", b.issuer.JWKS()
	old := b.token()
	b.expect(old, "")
	b.issuer.Rotate()
	b.issuer.Retire()
	b.expect(b.token(), "if it has new keys, store them")
	b.row.Jwks = b.issuer.JWKS()
	b.expect(b.token(), "")
	b.expect(old, "none of the keys")
	b.expectFetches(1)
}

func TestKindsOfKeys(t *testing.T) {
	b := newBed(t)
	payload, key := payloadOf(b.token()), must(rsa.GenerateKey(rand.Reader, minRSABits))
	public, private, _ := ed25519.GenerateKey(nil)
	b.row.Jwks = formatKeys(jose.JSONWebKey{Key: &key.PublicKey, Algorithm: "RS256", KeyID: "1"}, jose.JSONWebKey{Key: public})
	b.expect(sign(jose.RS256, key, nil, payload), "")
	b.expect(sign(jose.PS256, key, nil, payload), "none of the keys")
	b.expect(sign(jose.EdDSA, private, nil, payload), "")
	b.expect(sign(jose.EdDSA, private, nil, append([]byte(`{"sub":"root",`), payload[1:]...)), "malformed")

	weak := must(rsa.GenerateKey(rand.Reader, 1024))
	for refusal, text := range map[string][]byte{
		"not a JWKS":            []byte("-----BEGIN PUBLIC KEY-----"),
		"no key for signatures": formatKeys(jose.JSONWebKey{Key: &weak.PublicKey}, jose.JSONWebKey{Key: &key.PublicKey, Use: "enc"}),
		"has a private":         formatKeys(jose.JSONWebKey{Key: public}, jose.JSONWebKey{Key: private}),
		"symmetric":             formatKeys(jose.JSONWebKey{Key: []byte("shared")}),
		"the limit is 100":      []byte(`{"keys":[` + strings.Repeat("{},", maxKeys) + `{}]}`),
		"":                      append([]byte(`{"keys":[{"kty":"new"},`), b.row.Jwks[len(`{"keys":[`):]...),
	} {
		expectError(t, Check(&pb.Provider{Issuer: b.row.Issuer, Jwks: text}), refusal)
	}
}

// FuzzVerify: no input panics, and only the issuer's own claims are accepted.
func FuzzVerify(f *testing.F) {
	b := newBed(f)
	b.row.Jwks = b.issuer.JWKS()
	b.issuer.Stop()
	f.Add(b.token(), b.row.Jwks)
	f.Add("e30.e30.", payloadOf(b.token("a", map[string]any{"b": []any{1, nil}})))
	f.Fuzz(func(t *testing.T, token string, document []byte) {
		_, _ = parseKeys(document)
		_, _ = flattenClaims(document)
		issuer, _ := IssuerOf(token)
		if who, err := b.Verify(t.Context(), b.row, token); err == nil && (who.Subject != "job" || issuer != b.row.Issuer) {
			t.Errorf("%q is accepted as %+v", token, who)
		}
	})
}
