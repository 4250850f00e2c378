package oidc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/ashlar/ashlar/protocol"
)

// maxQuoted bounds the part of a response in an error, in bytes.
const maxQuoted = 400

// remote is one provider as the leader sees it.
type remote struct {
	source
	client      *http.Client
	keys        cached[[]jose.JSONWebKey]
	endpoints   cached[endpoints]
	redemptions redemptions
	// keysURL is the provider's last known JWKS URL. Only fetchKeys uses it.
	keysURL string
}

// endpoints is the part of a discovery document that is used.
type endpoints struct {
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	UserInfo      string   `json:"userinfo_endpoint"`
	Keys          string   `json:"jwks_uri"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`
}

// permanent is a failure that is no outage: the provider has responded, and a retry would get the same.
type permanent struct{ error }

func isPermanent(err error) bool { return errors.As(err, new(permanent)) }

func (ps *Providers) newRemote(from source) *remote {
	r := &remote{source: from, client: ps.newClient(from), keysURL: from.jwksURL}
	r.keys.now, r.keys.fetch = ps.now, r.fetchKeys
	r.endpoints.now, r.endpoints.fetch = ps.now, r.discover
	return r
}

func (r *remote) discover(ctx context.Context) (e endpoints, err error) {
	p, err := gooidc.NewProvider(gooidc.ClientContext(ctx, r.client), r.issuer)
	if err == nil {
		err = p.Claims(&e)
	}
	return e, err
}

func (r *remote) fetchKeys(ctx context.Context) ([]jose.JSONWebKey, error) {
	if r.jwks != "" {
		return parseKeys([]byte(r.jwks))
	}
	if r.jwksURL == "" {
		// If discovery fails, use the last known JWKS URL, so that a withdrawn signing key is still noticed.
		if e, err := r.discover(ctx); err == nil {
			r.keysURL = e.Keys
		} else if r.keysURL == "" {
			return nil, err
		}
	}
	text, err := r.get(ctx, r.keysURL, http.Header{})
	if err != nil {
		return nil, err
	}
	keys, err := parseKeys(text)
	if err != nil && !errors.Is(err, errNoJWKS) { // that may be a maintenance page
		err = permanent{err}
	}
	return keys, err
}

func (r *remote) get(ctx context.Context, address string, header http.Header) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, permanent{err}
	}
	request.Header = header
	response, err := r.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, fmt.Errorf("the contents of %s cannot be read, or have more than %d bytes: %w", address, maxBody, err)
	}
	return text, nil
}

// unreachable returns the error for an unreachable provider. It avoids Unavailable, for which clients would try the
// other metaservers until their deadline. While a request to the provider is in flight, the error is Busy, so that the
// client retries for the result.
func (r *remote) unreachable(cause error) error {
	if errors.Is(cause, errPending) {
		return protocol.Errorf(protocol.Busy, "the provider %s has not responded yet; send the request again", r.issuer)
	}
	return protocol.Errorf(protocol.PreconditionFailed, "%w %s: %s", ErrUnreachable, r.issuer, makeSafe(cause.Error()))
}

// makeSafe truncates untrusted text, and escapes terminal control characters.
func makeSafe(text string) string {
	quoted := fmt.Sprintf("%+.*q", maxQuoted, text)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}
