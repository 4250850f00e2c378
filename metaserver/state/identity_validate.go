package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The limits of the parts of an identity, in bytes or items.
const (
	maxIdentityPath  = 512
	maxDescription   = 1000
	maxSubject       = 255
	maxClaimedGroup  = 512
	maxProviderText  = 2048
	maxProviderItems = 100
	// maxSealedClientSecret bounds the encrypted client secret of a provider.
	maxSealedClientSecret = 4096
)

func invalidIdentity(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}

func validateIdentityID(id string) error {
	if identities.KindOfID(id) == 0 {
		return invalidIdentity("the id of an identity must be ASH, a letter for its kind, and 16 more letters and digits, not %.64q", id)
	}
	return nil
}

func validateIDOfKind(kind pb.IdentityKind, id string) error {
	if identities.KindOfID(id) != kind {
		return invalidIdentity("%s is not the id of a %s", protocol.Quote(cutText(id, 2*identities.IDLength)), identities.KindName(kind))
	}
	return nil
}

// validateText checks that text has no control characters, and that its length in bytes is in the range [least, most].
func validateText(what, text string, least, most int) error {
	if len(text) < least || len(text) > most {
		return invalidIdentity("%s must have %d to %d bytes, not %d", what, least, most, len(text))
	}
	return protocol.CheckPlainText(what, text)
}

func validateCount(x *pb.Identity, what string, count, limit int) error {
	if count > limit {
		return protocol.Errorf(protocol.LimitExceeded, "a %s must have at most %d %s, not %d", identities.KindName(x.Kind), limit, what, count)
	}
	return nil
}

func validatePutIdentity(q *record.PutIdentity) error {
	x := q.Identity
	if err := cmp.Or(identities.CheckKind(x.GetKind()), identities.CheckName(x.GetKind(), x.GetName()), validateIDOfKind(x.GetKind(), x.GetId())); err != nil {
		return err
	}
	if len(q.SealedSecret) > maxSealedClientSecret || len(q.SealedSecret) > 0 && x.Kind != identities.Provider {
		return invalidIdentity("only a provider may have a client secret, and it must have at most %d bytes when encrypted", maxSealedClientSecret)
	}
	for _, check := range []func(*pb.Identity) error{
		validateParts, validateLabels, validateRights, validateLinks, validateRole, validateVersions, validateProvider, validateLimit, validateSize,
	} {
		if err := check(x); err != nil {
			return err
		}
	}
	return nil
}

// validateParts refuses fields that this kind of identity does not have.
func validateParts(x *pb.Identity) error {
	hasRights := x.Kind == identities.User || x.Kind == identities.Group || x.Kind == identities.Role
	for _, part := range []struct {
		name         string
		has, mayHave bool
	}{
		{"grants or policies", len(x.Grants)+len(x.InlinePolicies)+len(x.Attached) > 0, hasRights},
		{"groups", len(x.Groups) > 0, x.Kind == identities.User},
		{"account at a provider", x.Account != nil, x.Kind == identities.User},
		{"mirror", x.Mirror != nil, x.Kind == identities.Group},
		{"trust policy or maximum session duration", x.TrustPolicy != "" || x.MaxSessionSeconds != 0, x.Kind == identities.Role},
		{"versions", len(x.PolicyVersions) > 0 || x.DefaultVersion != 0, x.Kind == identities.Policy},
		{"issuer", x.Provider != nil, x.Kind == identities.Provider},
		{"flag that disables it", x.Disabled, x.Kind != identities.Policy && x.Kind != identities.Limit},
	} {
		if part.has && !part.mayHave {
			return invalidIdentity("a %s must have no %s", identities.KindName(x.Kind), part.name)
		}
	}
	return nil
}

func validateLabels(x *pb.Identity) error {
	isOther := func(c rune) bool { return c <= ' ' || c > '~' }
	switch {
	case x.Owner == "":
		return invalidIdentity("an identity must have an owner")
	case len(x.Path) > maxIdentityPath || !strings.HasPrefix(x.Path, "/") || !strings.HasSuffix(x.Path, "/") || strings.ContainsFunc(x.Path, isOther):
		return invalidIdentity("a path must begin and end with a slash, and have at most %d printable ASCII characters without a space, not %.64q (%d bytes)",
			maxIdentityPath, x.Path, len(x.Path))
	}
	lines := strings.NewReplacer("\n", " ", "\r", " ", "\t", " ")
	return cmp.Or(
		protocol.CheckOwner(x.Owner), validateText("a description", lines.Replace(x.Description), 0, maxDescription),
		validateCount(x, "tags", len(x.Tags), protocol.MaxIdentityTags), protocol.CheckTags(x.Tags, protocol.MaxIdentityTags),
	)
}

func validateRights(x *pb.Identity) error {
	if err := cmp.Or(
		validateCount(x, "grants", len(x.Grants), protocol.MaxGrants),
		validateCount(x, "inline policies", len(x.InlinePolicies), protocol.MaxInlinePolicies),
		validateCount(x, "attached policies", len(x.Attached), protocol.MaxAttachedPolicies),
	); err != nil {
		return err
	}
	for _, g := range GrantsFromPB(x.Grants) {
		switch err := g.Check(); {
		case err != nil:
			return err
		case g.Verbs == access.Admin && x.Mirror == nil:
			return invalidIdentity("of all identities, only a group that mirrors one of a provider can have the grant admin")
		case g.Verbs&(access.OfCluster&^access.Admin) != 0:
			return invalidIdentity("only a key without a user can have the grant %s", g)
		}
	}
	var names []string
	for _, p := range x.InlinePolicies {
		if err := validateDocument("an inline policy", p.GetDocument()); err != nil {
			return err
		}
		names = append(names, p.GetName())
	}
	return cmp.Or(validateNames(identities.Policy, names), validateNames(identities.Policy, x.Attached))
}

func validateNames(kind pb.IdentityKind, names []string) error {
	for i, name := range names {
		if err := identities.CheckName(kind, name); err != nil {
			return err
		}
		if slices.ContainsFunc(names[:i], func(other string) bool { return strings.EqualFold(name, other) }) {
			return invalidIdentity("the %s %s is named twice", identities.KindName(kind), protocol.Quote(name))
		}
	}
	return nil
}

func validateDocument(what, document string) error {
	switch {
	case document == "":
		return protocol.Errorf(protocol.MalformedPolicy, "%s needs a document", what)
	case len(document) > access.MaxPolicySize:
		return protocol.Errorf(protocol.TooLarge, "%s must have at most %d bytes, not %d", what, access.MaxPolicySize, len(document))
	case strings.ToValidUTF8(document, "") != document:
		return protocol.Errorf(protocol.MalformedPolicy, "%s must be valid UTF-8", what)
	}
	return nil
}

func validateLinks(x *pb.Identity) error {
	if err := validateCount(x, "groups", max(len(x.Groups), len(x.Account.GetClaimedGroups())), protocol.MaxGroupsOfUser); err != nil {
		return err
	}
	err := validateNames(identities.Group, x.Groups)
	if m := x.Mirror; m != nil {
		err = cmp.Or(err, identities.CheckName(identities.Provider, m.Provider), validateClaimedGroup(m.Group))
	}
	if account := x.Account; account != nil {
		err = cmp.Or(err, identities.CheckName(identities.Provider, account.Provider), validateSubject(account.Subject))
		for _, group := range account.ClaimedGroups {
			err = cmp.Or(err, validateClaimedGroup(group))
		}
	}
	return err
}

func validateSubject(subject string) error { return validateText("a subject", subject, 1, maxSubject) }

func validateClaimedGroup(group string) error {
	return validateText("the name of a provider's group", group, 1, maxClaimedGroup)
}

func validateRole(x *pb.Identity) error {
	switch {
	case x.Kind != identities.Role:
		return nil
	case x.MaxSessionSeconds < protocol.DefaultSessionSeconds || x.MaxSessionSeconds > protocol.MaxSessionSeconds:
		return invalidIdentity("the maximum session duration of a role must be %d to %d seconds, not %d",
			protocol.DefaultSessionSeconds, protocol.MaxSessionSeconds, x.MaxSessionSeconds)
	}
	return validateDocument("the trust policy of a role", x.TrustPolicy)
}

func validateVersions(x *pb.Identity) error {
	if x.Kind != identities.Policy {
		return nil
	}
	if err := validateCount(x, "versions", len(x.PolicyVersions), protocol.MaxPolicyVersions); err != nil {
		return err
	}
	last := uint32(0)
	for _, v := range x.PolicyVersions {
		if v.GetNumber() <= last {
			return invalidIdentity("the versions of a policy must have ascending numbers, from 1 on")
		}
		if err := validateDocument("a policy", v.Document); err != nil {
			return err
		}
		last = v.Number
	}
	if identities.Document(x) == "" {
		return invalidIdentity("the policy %s has no version %d, which is to be its default", protocol.Quote(x.Name), x.DefaultVersion)
	}
	return nil
}

// validateProvider limits the lengths of a provider's strings. The proposer has validated their content.
func validateProvider(x *pb.Identity) error {
	if x.Kind != identities.Provider {
		return nil
	}
	p := x.Provider
	err := validateText("the issuer of a provider", p.GetIssuer(), 1, maxProviderText)
	texts := []string{p.GetJwksUrl(), p.GetClientId(), p.GetGroupsClaim(), p.GetNameClaim(), p.GetDisplayName()}
	for _, list := range [][]string{p.GetAudiences(), p.GetClaims(), p.GetScopes(), p.GetThumbprints()} {
		err = cmp.Or(err, validateCount(x, "audiences, claims, scopes or thumbprints", len(list), maxProviderItems))
		texts = append(texts, list...)
	}
	for _, text := range texts {
		err = cmp.Or(err, validateText("a setting of a provider", text, 0, maxProviderText))
	}
	return err
}

// validateSize bounds the total size of the large fields, so that every identity fits into a log entry. It ignores
// fields that the cluster writes; otherwise an identity at the limit could not be disabled.
func validateSize(x *pb.Identity) error {
	size := (&pb.Identity{Tags: x.Tags, InlinePolicies: x.InlinePolicies, TrustPolicy: x.TrustPolicy}).SizeVT() +
		len(x.Provider.GetCa()) + len(x.Provider.GetJwks())
	for _, v := range x.PolicyVersions {
		size += len(v.Document)
	}
	for _, text := range slices.Concat(x.Provider.GetAudiences(), x.Provider.GetClaims(), x.Provider.GetScopes(), x.Provider.GetThumbprints()) {
		size += len(text)
	}
	if size > protocol.MaxIdentitySize {
		return protocol.Errorf(protocol.LimitExceeded,
			"the %s has %d bytes of documents and tags, and the limit is %d; shorten them, or move inline policies into named ones",
			identities.Title(x), size, protocol.MaxIdentitySize)
	}
	return nil
}
