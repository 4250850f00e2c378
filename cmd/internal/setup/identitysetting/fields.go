package identitysetting

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// DefaultInline is the default name of an inline policy.
const DefaultInline = "inline"

var (
	name = word(Field{
		Name: "name", Label: "name", Usage: "new `name`; policies that name the old one no longer match", IsLater: true,
		Hint: "Policies that name the old one no longer match.",
	}, func(x *pb.Identity) *string { return &x.Name })
	description = word(Field{Name: "description", Label: "description", Usage: "free-form `text` that describes it"},
		func(x *pb.Identity) *string { return &x.Description })
	groups = list(Field{
		Name: "groups", flag: "group", Undo: "leave", Label: "groups", Usage: "make it a member of this `group`", ignoresCase: true,
		Hint: "One name in each line.",
	}, func(x *pb.Identity) *[]string { return &x.Groups })
	attach = list(Field{
		Name: "attach", Undo: "detach", Label: "attached policies", Usage: "attach this named or built-in `policy`, such as readwrite", ignoresCase: true,
		Hint: "One name in each line, such as `AmazonS3ReadOnlyAccess` or `readwrite`.",
	}, func(x *pb.Identity) *[]string { return &x.Attached })
	trust = word(Field{
		Name: "trust", Label: "trust policy", Usage: "`file` with the policy that says who may assume the role",
		Shape: Document, IsNeeded: true, ParsePolicy: checked(access.ParseTrustPolicy),
		Hint: "Who may assume the role, in the JSON of IAM.",
	}, func(x *pb.Identity) *string { return &x.TrustPolicy })

	issuer = word(Field{
		Name: "issuer", Label: "issuer", Usage: "issuer `URL`, exactly as in the iss claim of the provider's tokens", IsNeeded: true,
		Hint: "The issuer URL, exactly as in the `iss` claim of the provider's tokens.",
	}, func(x *pb.Identity) *string { return &providerOf(x).Issuer })
	audiences = list(Field{
		Name: "audiences", flag: "audience", Label: "audiences", Usage: "accept tokens with this `value` of the claim aud; azp:CLIENT accepts those issued to that client",
		read: literal.ReadWord,
		Hint: "The accepted values of the claim `aud`, one in each line. `azp:CLIENT` accepts the tokens that were issued to that client.",
	}, func(x *pb.Identity) *[]string { return &providerOf(x).Audiences })
	ca = file(Field{
		Name: "ca", Label: "CA certificates", Usage: "`file` with the CA certificates for the provider's endpoints, in PEM (default: the system's)",
		Hint: "In PEM format. Leave empty to use the system's CAs.",
	}, func(x *pb.Identity) *[]byte { return &providerOf(x).Ca })
	jwksURL = word(Field{
		Name: "jwks-url", Label: "JWKS URL", Usage: "`URL` of the provider's public keys (default: found by discovery)",
		Hint: "The URL of the provider's public keys. Leave empty to use OIDC discovery.",
	}, func(x *pb.Identity) *string { return &providerOf(x).JwksUrl })
	jwks = file(Field{
		Name: "jwks", Label: "JWKS", Usage: "`file` with the provider's public keys, if the metaservers cannot fetch them",
		Hint: "The provider's public keys, if the metaservers cannot fetch them.",
	}, func(x *pb.Identity) *[]byte { return &providerOf(x).Jwks })
	claims = list(Field{
		Name: "claims", flag: "claim", Label: "claims for policies", Usage: "let policies use this `claim` as ${jwt:CLAIM}",
		read: literal.ReadWord,
		Hint: "One in each line. Policies can use them as `${jwt:CLAIM}`.",
	}, func(x *pb.Identity) *[]string { return &providerOf(x).Claims })
	clientID = word(Field{
		Name: "client-id", Label: "client id", Usage: "the console's OIDC client `id`; enables single sign-on to the console",
		Hint: "The console's OIDC client id. It enables single sign-on through this provider.",
	}, func(x *pb.Identity) *string { return &providerOf(x).ClientId })
	scopes = list(Field{
		Name: "scopes", flag: "scope", Label: "scopes", Usage: "request this OIDC `scope` at sign-in",
		read: literal.ReadWord,
		Hint: "The OIDC scopes to request at sign-in, one per line.",
	}, func(x *pb.Identity) *[]string { return &providerOf(x).Scopes })
	groupsClaim = word(Field{
		Name: "groups-claim", Label: "groups claim", Usage: "`claim` with a person's groups",
		Hint: "The claim with a person's groups.",
	}, func(x *pb.Identity) *string { return &providerOf(x).GroupsClaim })
	nameClaim = word(Field{
		Name: "name-claim", Label: "name claim", Usage: "`claim` that names a new user",
		Hint: "The claim that names a new user.",
	}, func(x *pb.Identity) *string { return &providerOf(x).NameClaim })
	displayName = word(Field{
		Name: "display-name", Label: "display name", Usage: "`text` for its link on the sign-in page",
		Hint: "The text of its link on the sign-in page.",
	}, func(x *pb.Identity) *string { return &providerOf(x).DisplayName })
)

// ClientSecret is the only write-only field.
var ClientSecret = &Field{
	Name: "client-secret", flag: "client-secret-file", Label: "client secret", Usage: "`file` with the console's OIDC client secret", Shape: Secret,
	Hint: "The secret is not shown again.",
	get:  func(x *pb.Identity) []string { return onlyIf(x.GetProvider().GetHasClientSecret(), "(secret)") },
	set: func(q *pb.IdentityPutRequest, texts []string) error {
		q.ClientSecret, providerOf(q.Identity).HasClientSecret = new(cmp.Or(texts...)), len(texts) > 0
		return nil
	},
}

// Allow is the field for grants.
var Allow = &Field{
	Name: "allow", Label: "permissions", Usage: "permissions to grant, as `VERBS:PLACE`", Shape: List,
	Hint: "One in each line, such as `read,list:docs/2026/` or `all:*`.",
	read: literal.ReadGrant,
	get:  func(x *pb.Identity) []string { return report.DescribeGrants(x.GetGrants()) },
	set: func(q *pb.IdentityPutRequest, texts []string) error {
		q.Identity.Grants = nil
		for _, text := range texts {
			g, err := access.ParseGrant(text)
			if err != nil {
				return err
			}
			q.Identity.Grants = append(q.Identity.Grants, identities.GrantToPB(g))
		}
		return nil
	},
}

var disabled = &Field{
	Name: "disabled", Label: "disabled", Usage: "suspend its access without deleting it; --disabled=false enables it again", Shape: Switch,
	Hint: "Suspends access without deleting anything.",
	get:  func(x *pb.Identity) []string { return onlyIf(x.GetDisabled(), "true") },
	set: func(q *pb.IdentityPutRequest, texts []string) (err error) {
		if q.Identity.Disabled, err = strconv.ParseBool(cmp.Or(cmp.Or(texts...), "false")); err != nil {
			return fmt.Errorf("expected true or false, not %s", protocol.Quote(texts[0]))
		}
		return nil
	},
}

var mirror = &Field{
	Name: "mirror", Label: "mirror", Usage: "take the members from this group of an OIDC provider, as `PROVIDER:GROUP`", Shape: Word,
	Hint: "`PROVIDER:GROUP`: users who sign in with that OIDC group become members.",
	read: literal.ReadMirror,
	get: func(x *pb.Identity) []string {
		return onlyIf(x.GetMirror() != nil, report.DescribeMirror(x.GetMirror()))
	},
	set: func(q *pb.IdentityPutRequest, texts []string) error {
		// The value is PROVIDER:GROUP, but a provider created through the IAM API is named after its URL, which may
		// contain a colon too. The current provider's name resolves that ambiguity.
		known := q.Identity.GetMirror().GetProvider()
		if q.Identity.Mirror = nil; len(texts) == 0 {
			return nil
		}
		provider, group := splitMirror(texts[0], known)
		if provider == "" || group == "" {
			return fmt.Errorf("expected PROVIDER:GROUP, as in company:admins, not %s", protocol.Quote(texts[0]))
		}
		q.Identity.Mirror = &pb.Mirror{Provider: provider, Group: group}
		return nil
	},
}

func splitMirror(text, known string) (provider, group string) {
	if group, found := strings.CutPrefix(text, known+":"); found && known != "" {
		return known, group
	}
	provider, group, _ = strings.Cut(text, ":")
	return provider, group
}

var maxSession = &Field{
	Name: "max-session", Label: "longest session", Usage: "maximum `time` that an STS session of the role lasts, from 1h to 12h (default: 1h)", Shape: Word,
	Hint: "From `1h` to `12h`.",
	get: func(x *pb.Identity) []string {
		return []string{text.Duration(time.Duration(cmp.Or(x.GetMaxSessionSeconds(), protocol.DefaultSessionSeconds)) * time.Second)}
	},
	set: func(q *pb.IdentityPutRequest, texts []string) error {
		if q.Identity.MaxSessionSeconds = protocol.DefaultSessionSeconds; len(texts) == 0 {
			return nil
		}
		d, err := text.ParseDuration(texts[0])
		if err != nil || d < protocol.DefaultSessionSeconds*time.Second || d > protocol.MaxSessionSeconds*time.Second {
			return fmt.Errorf("expected a time from 1h to 12h, not %s", protocol.Quote(texts[0]))
		}
		q.Identity.MaxSessionSeconds = uint32(d / time.Second)
		return nil
	},
}

var document = &Field{
	Name: "document", Label: "document", Usage: "`file` with the policy in S3's JSON; a change makes a new version, and five are kept",
	Hint:  "In S3's JSON. A change makes a new version, and five are kept.",
	Shape: Document, IsNeeded: true, ParsePolicy: checked(access.ParseIdentityPolicy),
	get: func(x *pb.Identity) []string { return nonEmpty(identities.Document(x)) },
	set: func(q *pb.IdentityPutRequest, texts []string) error {
		identities.SetDocument(q.Identity, texts[0])
		return nil
	},
}

var defaultVersion = &Field{
	Name: "default-version", Label: "version in force", Usage: "make the version with this `number` the active one", Shape: Word, IsLater: true,
	Hint: "Enter the number of an earlier version to roll back to it.",
	get: func(x *pb.Identity) []string {
		return onlyIf(x.GetDefaultVersion() > 0, fmt.Sprint(x.GetDefaultVersion()))
	},
	set: func(q *pb.IdentityPutRequest, texts []string) error {
		n, err := strconv.ParseUint(strings.TrimPrefix(cmp.Or(texts...), "v"), 10, 32)
		if q.Identity.DefaultVersion = uint32(n); err != nil || n == 0 {
			return errors.New("expected the number of a version; `ashlar policy show` lists them")
		}
		return nil
	},
}

// Inline returns the field for the inline policy with this name.
func Inline(name string) *Field {
	f := &Field{
		Name: "policy", flag: "policy", Label: "inline policy", Usage: "`file` with an inline policy, in S3's JSON",
		Hint:  "Optional, in S3's JSON. It can allow more, deny, and set conditions.",
		Shape: Document, ParsePolicy: checked(access.ParseIdentityPolicy),
	}
	if !strings.EqualFold(name, DefaultInline) {
		f.Name, f.Label = f.Name+" "+name, f.Label+" "+name
	}
	f.get = func(x *pb.Identity) []string {
		if at := slices.IndexFunc(x.GetInlinePolicies(), isInline(name)); at >= 0 {
			return []string{x.GetInlinePolicies()[at].GetDocument()}
		}
		return nil
	}
	f.set = func(q *pb.IdentityPutRequest, texts []string) error {
		all := &q.Identity.InlinePolicies
		switch at := slices.IndexFunc(*all, isInline(name)); {
		case len(texts) == 0:
			*all = slices.DeleteFunc(*all, isInline(name))
		case at >= 0:
			(*all)[at].Document = texts[0]
		default:
			*all = append(*all, &pb.InlinePolicy{Name: name, Document: texts[0]})
		}
		return nil
	}
	return f
}

func isInline(name string) func(*pb.InlinePolicy) bool {
	return func(p *pb.InlinePolicy) bool { return strings.EqualFold(p.GetName(), name) }
}

// checked wraps parse with the validation for new policies. It lets through a trust policy that accepts anybody's
// token, and leaves the refusal to the cluster: only the cluster knows whether that policy is already stored, and an
// unchanged setup file must not prevent startup.
func checked(parse func([]byte) (*access.Policy, error)) func([]byte) (*access.Policy, error) {
	return func(text []byte) (*access.Policy, error) {
		policy, err := parse(text)
		if err == nil && !policy.AdmitsStrangers() {
			err = policy.Check()
		}
		return policy, err
	}
}

func word(f Field, at func(*pb.Identity) *string) *Field {
	f.Shape = cmp.Or(f.Shape, Word)
	f.get = func(x *pb.Identity) []string { return nonEmpty(*at(x)) }
	f.set = func(q *pb.IdentityPutRequest, texts []string) error { *at(q.Identity) = cmp.Or(texts...); return nil }
	return &f
}

func list(f Field, at func(*pb.Identity) *[]string) *Field {
	f.Shape = List
	f.get = func(x *pb.Identity) []string { return *at(x) }
	f.set = func(q *pb.IdentityPutRequest, texts []string) error {
		var items []string
		for _, item := range texts {
			if !slices.Contains(items, item) && (!f.ignoresCase || !hasName(items, item)) {
				items = append(items, item)
			}
		}
		*at(q.Identity) = items
		return nil
	}
	return &f
}

func file(f Field, at func(*pb.Identity) *[]byte) *Field {
	f.Shape = File
	f.get = func(x *pb.Identity) []string { return nonEmpty(string(*at(x))) }
	f.set = func(q *pb.IdentityPutRequest, texts []string) error {
		if *at(q.Identity) = []byte(cmp.Or(texts...)); strings.Contains(cmp.Or(texts...), "PRIVATE KEY") {
			return errors.New("the value must not contain a private key; give only the public part")
		}
		return nil
	}
	return &f
}

func providerOf(x *pb.Identity) *pb.Provider {
	if x.Provider == nil {
		x.Provider = &pb.Provider{}
	}
	return x.Provider
}

func nonEmpty(text string) []string { return onlyIf(text != "", text) }

func onlyIf(is bool, text string) []string {
	if !is {
		return nil
	}
	return []string{text}
}
