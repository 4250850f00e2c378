package oidc

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// MaxToken bounds a token, in bytes, as AWS does.
	MaxToken = 20000
	// Leeway is how far the clocks of a provider and the leader may differ.
	Leeway = time.Minute
	// maxSubject is the limit of OpenID Connect, in bytes.
	maxSubject = 255
	// maxClaimName bounds the full dotted name of a nested JWT claim. Claims with longer names are dropped.
	maxClaimName = 256
	// partyPrefix marks an audience that names the client to which a token was issued: the claim azp. Keycloak's access
	// tokens have the same aud for all clients.
	partyPrefix = "azp:"
)

// The causes that callers tell apart. Busy asks for a retry, and any other error means that the token is not valid.
var (
	ErrExpired     = errors.New("the token has expired")
	ErrUnreachable = errors.New("the leader cannot use the provider")
)

// Identity holds the claims of a verified token.
type Identity struct {
	// Audience is the first of the accepted audiences that appears in the token.
	Subject, Audience string
	// Claims has every claim as text. A list gives several values, and the member b of an object a has the name a.b.
	// The values of an object are the names of the objects in it, which is how Zitadel lists roles.
	Claims map[string][]string
	// Tokens is set after a sign-in or a renewal.
	Tokens Tokens
}

// Date returns a claim such as iat as a time, and whether the token has it.
func (who *Identity) Date(claim string) (time.Time, bool) {
	seconds, err := strconv.ParseFloat(strings.Join(who.Claims[claim], ","), 64)
	return time.Unix(int64(seconds), 0), err == nil
}

// Pick returns the claims with these names.
func (who *Identity) Pick(names []string) map[string][]string {
	picked := maps.Clone(who.Claims)
	maps.DeleteFunc(picked, func(name string, _ []string) bool { return !slices.Contains(names, name) })
	return picked
}

func refuse(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}

// IssuerOf returns the issuer that a token names, without checking anything. It serves only to find the provider.
func IssuerOf(token string) (string, error) {
	signed, err := parseToken(token)
	if err != nil {
		return "", err
	}
	claims, err := parseClaims(signed.UnsafePayloadWithoutVerification())
	return claims.Issuer, err
}

func parseToken(token string) (*jose.JSONWebSignature, error) {
	if len(token) > MaxToken {
		return nil, refuse("the token has %d bytes, and the limit is %d; let the provider send fewer claims", len(token), MaxToken)
	}
	signed, err := jose.ParseSignedCompact(strings.TrimSpace(token), algorithms) // a file may end with a newline
	if _, isOther := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); isOther {
		return nil, refuse("the token is not signed with RSA, ECDSA or EdDSA; choose one of these at the provider")
	}
	if err != nil {
		return nil, refuse("the token is not a signed JWT; send the provider's ID token")
	}
	return signed, nil
}

// parseClaims uses the JSON of go-jose, which refuses repeated names and does not ignore their case.
func parseClaims(payload []byte) (claims jwt.Claims, err error) {
	if json.Unmarshal(payload, &claims) != nil || claims.Issuer == "" {
		return jwt.Claims{}, refuse("the token's claims are malformed, or name no issuer")
	}
	return claims, nil
}

// Verify checks a token for one of the provider's audiences.
func (ps *Providers) Verify(ctx context.Context, p *pb.Provider, token string) (*Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	who, err := ps.verify(ctx, p, token, p.GetAudiences())
	if err != nil {
		return nil, err
	}
	return who, who.checkMail(p.GetClaims())
}

func (ps *Providers) verify(ctx context.Context, p *pb.Provider, token string, audiences []string) (*Identity, error) {
	signed, err := parseToken(token)
	if err != nil {
		return nil, err
	}
	payload, err := ps.find(p).checkSignature(ctx, signed)
	if err != nil {
		return nil, err
	}
	claims, err := parseClaims(payload)
	if err != nil {
		return nil, err
	}
	all, err := flattenClaims(payload)
	if err != nil {
		return nil, err
	}
	now := ps.now()
	listed := slices.IndexFunc(audiences, func(audience string) bool {
		return claims.Audience.Contains(audience) || len(all["azp"]) == 1 && audience == partyPrefix+all["azp"][0]
	})
	switch dates := claims.ValidateWithLeeway(jwt.Expected{Time: now}, Leeway); {
	case claims.Issuer != p.GetIssuer():
		return nil, refuse("the token is from the issuer %s, not from %s", protocol.Quote(claims.Issuer), protocol.Quote(p.GetIssuer()))
	case listed < 0 && len(all["azp"]) == 1 && !claims.Audience.Contains(all["azp"][0]):
		return nil, refuse("the token is for the audience %s, which the provider does not list; send an ID token, or add the audience %s to accept all tokens of this client",
			protocol.Quote(strings.Join(claims.Audience, ", ")), protocol.Quote(partyPrefix+all["azp"][0]))
	case listed < 0:
		return nil, refuse("the token is for the audience %s, which the provider does not list; ask for a token with another audience, or add this one",
			protocol.Quote(strings.Join(claims.Audience, ", ")))
	case claims.Subject == "" || len(claims.Subject) > maxSubject || claims.Expiry == nil:
		return nil, refuse("a token needs the claim exp, and the claim sub with at most %d bytes", maxSubject)
	case errors.Is(dates, jwt.ErrExpired):
		return nil, refuse("%w: it was valid until %s, and the leader's clock says %s; get a new one", ErrExpired, stamp(claims.Expiry.Time()), stamp(now))
	case dates != nil:
		return nil, refuse("the token is not valid yet; the leader's clock says %s, so compare it with the provider's", stamp(now))
	}
	return &Identity{Subject: claims.Subject, Audience: audiences[listed], Claims: all}, nil
}

func stamp(t time.Time) string { return text.Time(t.UTC()) }

// checkSignature returns the payload. A signature that no known key has made may mean that the provider has a new one.
func (r *remote) checkSignature(ctx context.Context, signed *jose.JSONWebSignature) ([]byte, error) {
	keys, isNew, err := r.keys.get(ctx)
	payload, ok := verifyWithAny(signed, keys)
	if err == nil && !ok && !isNew {
		keys, err = r.keys.doubt(ctx)
		payload, ok = verifyWithAny(signed, keys)
	}
	switch {
	case ok:
		return payload, nil
	case err != nil:
		return nil, r.unreachable(err)
	case r.jwks != "":
		return nil, refuse("none of the keys that are stored with the provider %s has signed the token; if it has new keys, store them", r.issuer)
	}
	return nil, refuse("no key of the provider %s has signed the token; a new key is accepted within a minute", r.issuer)
}

func flattenClaims(payload []byte) (map[string][]string, error) {
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.SetNumberType(json.UnmarshalJSONNumber)
	var top map[string]any
	if decoder.Decode(&top) != nil {
		return nil, refuse("the token's claims are malformed")
	}
	claims := map[string][]string{}
	addClaims(claims, "", collectMembers([]any{top}))
	return claims, nil
}

// addClaims flattens JSON members into claims with dotted names. It adds nested objects last, so that member b of
// object a never shadows a claim literally named "a.b".
func addClaims(claims map[string][]string, prefix string, members map[string][]any) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(members)), func(name string) bool { return len(prefix)+len(name) > maxClaimName })
	for _, name := range names {
		if values := formatValues(members[name]); len(values) > 0 && claims[prefix+name] == nil {
			claims[prefix+name] = values
		}
	}
	for _, name := range names {
		addClaims(claims, prefix+name+".", collectMembers(members[name]))
	}
}

// collectMembers returns the values of the members of all objects among values, by name.
func collectMembers(values []any) map[string][]any {
	members := map[string][]any{}
	for _, value := range values {
		object, _ := value.(map[string]any)
		for name, member := range object {
			list, isList := member.([]any)
			if !isList {
				list = []any{member}
			}
			members[name] = append(members[name], list...)
		}
	}
	return members
}

func formatValues(values []any) (texts []string) {
	for _, value := range values {
		switch value := value.(type) {
		case string:
			texts = append(texts, value)
		case json.Number:
			texts = append(texts, value.String())
		case map[string]any:
			for _, name := range slices.Sorted(maps.Keys(value)) {
				if inner, _ := value[name].(map[string]any); len(inner) > 0 {
					texts = append(texts, name)
				}
			}
		case bool:
			texts = append(texts, strconv.FormatBool(value))
		}
	}
	return texts
}
