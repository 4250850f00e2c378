package oidc

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/go-jose/go-jose/v4"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// completeClaims asks the UserInfo endpoint if the ID token lacks a claim that the sign-in reads. With the code flow, a
// provider need not put them anywhere else (OpenID Connect Core, 5.4).
func (r *remote) completeClaims(ctx context.Context, p *pb.Provider, who *Identity, address, accessToken string) error {
	groups := GroupsClaim(p)
	deciding := append([]string{groups}, p.GetClaims()...)
	needed := append(slices.Clone(deciding), cmp.Or(p.GetNameClaim(), userNameClaim))
	if slices.Contains(needed, mailClaim) && !who.hasVerifiedMail() {
		needed = append(needed, mailVerifiedClaim)
	}
	lacks := func(name string) bool { return who.Claims[name] == nil }
	var err error
	if address != "" && slices.ContainsFunc(needed, lacks) {
		err = r.addUserInfo(ctx, p, who, address, accessToken)
	}
	switch {
	case lacks(groups) && (!lacks("_claim_names."+groups) || groups == defaultGroupsClaim && !lacks("hasgroups")):
		return protocol.Errorf(protocol.PreconditionFailed, "the provider has left out the claim %s, as Entra ID does for a person with more than 200 groups; "+
			"its administrator must let it send only the groups that are assigned to the application, or use app roles with `--groups-claim roles`", protocol.Quote(groups))
	// A permanent UserInfo failure is tolerated, because some providers never serve it. But a temporary outage must not
	// change the user name that is chosen, and no failure may hide a group or claim that a Deny statement names.
	case err != nil && (slices.ContainsFunc(deciding, lacks) || !isPermanent(err)):
		return r.unreachable(fmt.Errorf("the ID token lacks the claim %s, and UserInfo fails: %w", needed[slices.IndexFunc(needed, lacks)], err))
	}
	return nil
}

// addUserInfo adds the claims that who lacks. It changes nothing if it fails.
func (r *remote) addUserInfo(ctx context.Context, p *pb.Provider, who *Identity, address, accessToken string) error {
	body, err := r.get(ctx, address, http.Header{"Authorization": {"Bearer " + accessToken}})
	if err != nil {
		return err
	}
	signed, _ := jose.ParseSignedCompact(string(bytes.TrimSpace(body)), algorithms)
	if signed != nil {
		if body, err = r.checkSignature(ctx, signed); err != nil {
			return err
		}
	}
	claims, err := flattenClaims(body)
	switch {
	case err != nil:
		return fmt.Errorf("the response of %s is neither JSON nor a signed JWT", address)
	case !slices.Equal(claims["sub"], []string{who.Subject}):
		return fmt.Errorf("the response of %s is about another subject", address)
	case signed != nil && claims["aud"] != nil && !slices.Contains(claims["aud"], p.GetClientId()):
		return fmt.Errorf("the response of %s is for another client", address)
	}
	// Accept an "email verified" claim only from a source (ID token or UserInfo) that reports the email address in use.
	for _, name := range verificationClaims {
		if who.Claims[mailClaim] == nil && claims[name] != nil {
			delete(who.Claims, name)
		} else if !slices.Equal(who.Claims[mailClaim], claims[mailClaim]) {
			delete(claims, name)
		}
	}
	maps.Copy(claims, who.Claims)
	who.Claims = claims
	return nil
}
