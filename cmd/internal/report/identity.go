package report

import (
	"maps"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Identity is what `ashlar user show -o json` prints, and the same command for groups, roles, policies and providers.
type Identity struct {
	Kind  string `json:"kind"`
	Owner string `json:"owner"`
	Name  string `json:"name"`
	ID    string `json:"id"`
	ARN   string `json:"arn"`
	// Version is the log version of the identity's last change.
	Version       string            `json:"version,omitempty"`
	CreatedUnixMs int64             `json:"created_unix_ms,omitempty"`
	Description   string            `json:"description,omitempty"`
	Tags          map[string]string `json:"tags,omitempty"`
	Disabled      bool              `json:"disabled"`
	// Allow lists the permissions in the syntax of --allow. InlinePolicies maps policy names to documents.
	Allow          []string          `json:"allow,omitempty"`
	Attached       []string          `json:"attached,omitempty"`
	InlinePolicies map[string]string `json:"inline_policies,omitempty"`
	Groups         []string          `json:"groups,omitempty"`
	Person         *Person           `json:"person,omitempty"`
	// Mirror is the OIDC group that this group mirrors, as PROVIDER:GROUP.
	Mirror            string `json:"mirror,omitempty"`
	Trust             string `json:"trust,omitempty"`
	MaxSessionSeconds uint32 `json:"max_session_seconds,omitempty"`
	// Document is the active version of the policy.
	Document string          `json:"document,omitempty"`
	Versions []PolicyVersion `json:"versions,omitempty"`
	BuiltIn  bool            `json:"built_in,omitempty"`
	Provider *Provider       `json:"provider,omitempty"`
}

// Person describes a user who signs in at a provider.
type Person struct {
	Provider string `json:"provider"`
	Subject  string `json:"subject"`
	// Groups are those that mirror the user's OIDC groups at the last sign-in.
	Groups         []string `json:"groups,omitempty"`
	SignedInUnixMs int64    `json:"signed_in_unix_ms"`
}

// PolicyVersion is a version of a named policy.
type PolicyVersion struct {
	Number        uint32 `json:"number"`
	InForce       bool   `json:"in_force"`
	CreatedUnixMs int64  `json:"created_unix_ms"`
	Document      string `json:"document"`
}

// Provider has the settings of an OIDC provider, without its secret.
type Provider struct {
	Issuer          string   `json:"issuer"`
	Audiences       []string `json:"audiences,omitempty"`
	CA              string   `json:"ca,omitempty"`
	JWKSURL         string   `json:"jwks_url,omitempty"`
	JWKS            string   `json:"jwks,omitempty"`
	Claims          []string `json:"claims,omitempty"`
	ClientID        string   `json:"client_id,omitempty"`
	HasClientSecret bool     `json:"has_client_secret"`
	Scopes          []string `json:"scopes,omitempty"`
	GroupsClaim     string   `json:"groups_claim,omitempty"`
	NameClaim       string   `json:"name_claim,omitempty"`
	DisplayName     string   `json:"display_name,omitempty"`
}

// IdentityOf converts the response of a metaserver.
func IdentityOf(x *pb.Identity) Identity {
	out := Identity{
		Kind: identities.KindName(x.GetKind()), Owner: x.GetOwner(), Name: x.GetName(), ID: x.GetId(), ARN: arnOf(x).String(),
		CreatedUnixMs: x.GetCreatedUnixMs(), Description: x.GetDescription(), Disabled: x.GetDisabled(), Tags: map[string]string{},
		Allow: DescribeGrants(x.GetGrants()), Attached: x.GetAttached(), InlinePolicies: map[string]string{}, Groups: x.GetGroups(),
		Mirror: DescribeMirror(x.GetMirror()), Trust: x.GetTrustPolicy(), MaxSessionSeconds: x.GetMaxSessionSeconds(),
		Document: identities.Document(x), BuiltIn: x.GetBuiltIn(),
	}
	if x.GetVersion() != nil {
		out.Version = versionText(x.GetVersion())
	}
	for _, tag := range x.GetTags() {
		out.Tags[tag.GetKey()] = tag.GetValue()
	}
	for _, p := range x.GetInlinePolicies() {
		out.InlinePolicies[p.GetName()] = p.GetDocument()
	}
	for _, v := range x.GetPolicyVersions() {
		out.Versions = append(out.Versions, PolicyVersion{
			v.GetNumber(), v.GetNumber() == x.GetDefaultVersion(), v.GetCreatedUnixMs(), v.GetDocument(),
		})
	}
	if a := x.GetAccount(); a != nil {
		out.Person = &Person{a.GetProvider(), a.GetSubject(), a.GetMirroredGroups(), a.GetSignedInUnixMs()}
	}
	if p := x.GetProvider(); p != nil {
		out.Provider = &Provider{
			Issuer: p.GetIssuer(), Audiences: p.GetAudiences(), CA: string(p.GetCa()), JWKSURL: p.GetJwksUrl(), JWKS: string(p.GetJwks()),
			Claims: p.GetClaims(), ClientID: p.GetClientId(), HasClientSecret: p.GetHasClientSecret(), Scopes: p.GetScopes(),
			GroupsClaim: p.GetGroupsClaim(), NameClaim: p.GetNameClaim(), DisplayName: p.GetDisplayName(),
		}
	}
	return out
}

func arnOf(x *pb.Identity) access.ARN {
	switch {
	case x.GetBuiltIn():
		return access.ARN{Account: access.BuiltinAccount, Kind: access.KindPolicy, Name: x.GetName()}
	case x.GetKind() == identities.Provider:
		return access.NewARN(x.GetOwner(), access.KindProvider, "", access.IssuerName(x.GetProvider().GetIssuer()))
	}
	return access.NewARN(x.GetOwner(), identities.KindName(x.GetKind()), x.GetPath(), x.GetName())
}

// Rights lists the identity's own grants and policies.
func (x Identity) Rights() []string {
	rights := slices.Concat(x.Allow, x.Attached)
	for _, name := range slices.Sorted(maps.Keys(x.InlinePolicies)) {
		rights = append(rights, "(policy "+name+")")
	}
	return rights
}

// DescribeGrants returns grants as --allow takes them.
func DescribeGrants(grants []*pb.Grant) []string {
	texts := []string{}
	for _, g := range grants {
		texts = append(texts, identities.GrantFromPB(g).String())
	}
	return texts
}

// DescribeMirror returns PROVIDER:GROUP, or "" for nil.
func DescribeMirror(m *pb.Mirror) string {
	if m == nil {
		return ""
	}
	return m.GetProvider() + ":" + m.GetGroup()
}
