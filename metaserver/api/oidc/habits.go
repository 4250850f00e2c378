package oidc

import (
	"slices"
	"strings"
	"time"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// This file has what single providers do in their own way.

const (
	googleSignIn = "https://accounts.google.com/"
	// entraBackdating is how far before the present Entra ID sets the claim iat.
	entraBackdating = 5 * time.Minute
)

var entraIssuers = []string{"https://login.microsoftonline.com/", "https://sts.windows.net/"}

// adaptToGoogle returns the parameters that Google needs at the beginning of a sign-in. It refuses the scope
// offline_access, and sends a refresh token only for access_type=offline, when the person has just consented. Of the
// prompts, it does not know login.
func adaptToGoogle(client *oauth2.Config) []oauth2.AuthCodeOption {
	if !strings.HasPrefix(client.Endpoint.AuthURL, googleSignIn) {
		return nil
	}
	at := slices.Index(client.Scopes, gooidc.ScopeOfflineAccess)
	if at < 0 {
		return []oauth2.AuthCodeOption{oauth2.SetAuthURLParam("prompt", "select_account")}
	}
	client.Scopes = slices.Delete(client.Scopes, at, at+1)
	return []oauth2.AuthCodeOption{oauth2.AccessTypeOffline, oauth2.SetAuthURLParam("prompt", "select_account consent")}
}

// Issued returns when the provider has issued the token.
func (who *Identity) Issued() time.Time {
	issued, _ := who.Date("iat")
	issuer := strings.Join(who.Claims["iss"], "")
	if slices.ContainsFunc(entraIssuers, func(prefix string) bool { return strings.HasPrefix(issuer, prefix) }) {
		return issued.Add(entraBackdating)
	}
	return issued
}
