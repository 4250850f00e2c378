package identity

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/api/oidc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxNamedRoles bounds the roles that a warning names.
const maxNamedRoles = 20

// warnOfChange names the likely mistakes in replacing old with x. old is nil for a new identity.
func warnOfChange(r state.Reader, old, x *pb.Identity) (warnings []string, err error) {
	if x.Mirror != nil {
		return warnOfMirror(r, x)
	}
	if oidc.AcceptsAllClients(x.Provider) {
		warnings = append(warnings, "the audience account accepts the access tokens of every client of the realm; name one client with the audience azp:CLIENT instead")
	}
	from, to := access.IssuerName(old.GetProvider().GetIssuer()), access.IssuerName(x.GetProvider().GetIssuer())
	if from == "" || from == to {
		return warnings, nil
	}
	roles, err := findRolesLeftBehind(r, x.Owner, from, to)
	if len(roles) > maxNamedRoles {
		roles = append(roles[:maxNamedRoles], fmt.Sprintf("and %d more", len(roles)-maxNamedRoles))
	}
	if len(roles) > 0 {
		warnings = append(warnings, fmt.Sprintf(
			"the trust policies of these roles name the old issuer, and accept no token of the new one: %s. Replace %s with %s in Principal and in each condition, and run `ashlar role set NAME --trust FILE`",
			strings.Join(roles, ", "), from, to))
	}
	return warnings, err
}

func warnOfMirror(r state.Reader, group *pb.Identity) (warnings []string, err error) {
	provider, err := state.FindIdentity(r, identities.Provider, group.Owner, group.Mirror.Provider)
	if err != nil && protocol.KindOf(err) != protocol.NotFound { // A dry run may come before the provider.
		return nil, err
	}
	if name := group.Mirror.Group; oidc.LacksGroupPath(provider.GetProvider(), name) {
		warnings = append(warnings, fmt.Sprintf(
			"%s has no path, so at Keycloak it also matches a subgroup such as %s; turn on \"Full group path\" in the client's mapper, and mirror %s",
			protocol.Quote(name), protocol.Quote("/sales/"+name), protocol.Quote("/"+name)))
	}
	if slices.Equal(group.Attached, []string{"readonly"}) && len(group.Grants)+len(group.InlinePolicies) == 0 {
		warnings = append(warnings, "the policy readonly allows no listing, so the members see no object in the console; attach AmazonS3ReadOnlyAccess, or allow read,list:BUCKET")
	}
	return warnings, nil
}

// findRolesLeftBehind names an owner's roles that trust the issuer from, and not the issuer to.
func findRolesLeftBehind(r state.Reader, owner, from, to string) (names []string, err error) {
	for q := (&pb.IdentityListRequest{Kind: identities.Role, Owner: owner}); ; {
		page, err := state.ListIdentities(r, q)
		if err != nil {
			return nil, err
		}
		for _, role := range page.Identities {
			trust, err := access.ParseTrustPolicy([]byte(role.TrustPolicy))
			if err == nil && slices.Contains(trust.TrustedIssuers(), from) && !slices.Contains(trust.TrustedIssuers(), to) {
				names = append(names, role.Name)
			}
		}
		if len(page.Next) == 0 {
			return names, nil
		}
		q.After = page.Next
	}
}
