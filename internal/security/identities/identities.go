// Package identities has what clients and metaservers both know about users, groups, roles, named policies and
// providers: their names and ids, and the versions of a policy. All five are a pb.Identity, and so are the limits of
// owners, users and keys.
package identities

import (
	"cmp"
	"encoding/base32"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The kinds of IAM identity.
const (
	User     = pb.IdentityKind_IDENTITY_KIND_USER
	Group    = pb.IdentityKind_IDENTITY_KIND_GROUP
	Role     = pb.IdentityKind_IDENTITY_KIND_ROLE
	Policy   = pb.IdentityKind_IDENTITY_KIND_POLICY
	Provider = pb.IdentityKind_IDENTITY_KIND_PROVIDER
	Limit    = pb.IdentityKind_IDENTITY_KIND_LIMIT
)

const (
	// MaxName bounds a name, and MaxProviderName that of a provider, in bytes.
	MaxName         = 128
	MaxProviderName = 255
	// IDLength is the length of an id, and RandomSize the number of random bytes in it.
	IDLength   = 20
	RandomSize = 10
)

var kinds = [...]struct{ name, idPrefix string }{
	{"identity", ""},
	User: {"user", "ASHU"}, Group: {"group", "ASHG"}, Role: {"role", "ASHR"}, Policy: {"policy", "ASHP"}, Provider: {"provider", "ASHO"},
	Limit: {"limit", "ASHL"},
}

// CheckKind returns InvalidArgument unless kind is a user, group, role, policy, provider or limit.
func CheckKind(kind pb.IdentityKind) error {
	if kind < User || kind > Limit {
		return protocol.Errorf(protocol.InvalidArgument, "an identity must be a user, group, role, policy, provider or limit, not of kind %d", kind)
	}
	return nil
}

func known(kind pb.IdentityKind) pb.IdentityKind {
	if kind < User || kind > Limit {
		return 0
	}
	return kind
}

// KindName returns the word for a kind, such as "user".
func KindName(kind pb.IdentityKind) string { return kinds[known(kind)].name }

// CheckName returns InvalidArgument unless an identity of this kind can have the name. These are the names of AWS's IAM.
// A provider may also be named like its address.
func CheckName(kind pb.IdentityKind, name string) error {
	if kind == Limit {
		return checkLimitName(name)
	}
	limit, marks := MaxName, "_+=,.@-"
	if kind == Provider {
		limit, marks = MaxProviderName, marks+"/:~%[]"
	}
	isOther := func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune(marks, c)
	}
	if name == "" || len(name) > limit {
		return protocol.Errorf(protocol.InvalidArgument, "the name of a %s must be 1 to %d characters long, not %d", KindName(kind), limit, len(name))
	}
	if strings.ContainsFunc(name, isOther) {
		return protocol.Errorf(protocol.InvalidArgument, "%s name %s must contain only ASCII letters, digits and the characters %s",
			KindName(kind), protocol.Quote(name), marks)
	}
	return CheckKind(kind)
}

// MakeID returns the id that is made of these random bytes: four letters for the kind, and 16 letters and digits.
func MakeID(kind pb.IdentityKind, random [RandomSize]byte) string {
	return kinds[known(kind)].idPrefix + base32.StdEncoding.EncodeToString(random[:])
}

// KindOfID returns the kind of the identities that have such ids, or 0 if id is not that of an identity.
func KindOfID(id string) pb.IdentityKind {
	for kind := User; kind <= Limit && len(id) == IDLength; kind++ {
		if digits, ok := strings.CutPrefix(id, kinds[kind].idPrefix); ok {
			if random, err := base32.StdEncoding.DecodeString(digits); err == nil && len(random) == RandomSize {
				return kind
			}
		}
	}
	return 0
}

// Ref returns a reference to x.
func Ref(x *pb.Identity) *pb.IdentityRef {
	return &pb.IdentityRef{Kind: x.GetKind(), Owner: x.GetOwner(), Name: x.GetName(), Id: x.GetId()}
}

// Title names x in a message, for example: user "ann".
func Title(x *pb.Identity) string {
	if x.GetKind() == Limit {
		scope, subject := SplitLimit(x.GetName())
		return "limit of the " + scope + " " + protocol.Quote(cmp.Or(subject, x.GetOwner()))
	}
	return KindName(x.GetKind()) + " " + protocol.Quote(x.GetName())
}

// Document returns the default version of a named policy.
func Document(policy *pb.Identity) string {
	for _, v := range policy.GetPolicyVersions() {
		if v.GetNumber() == policy.GetDefaultVersion() {
			return v.GetDocument()
		}
	}
	return ""
}

// AddVersion adds a version to a named policy, and returns its number. Only the first one becomes the default.
func AddVersion(policy *pb.Identity, document string) uint32 {
	for _, v := range policy.PolicyVersions {
		policy.LastVersion = max(policy.LastVersion, v.Number)
	}
	policy.LastVersion++
	policy.PolicyVersions = append(policy.PolicyVersions, &pb.PolicyVersion{Number: policy.LastVersion, Document: document})
	if len(policy.PolicyVersions) == 1 {
		policy.DefaultVersion = policy.LastVersion
	}
	return policy.LastVersion
}

// SetDocument makes document the default version of a named policy, unless it is that already. If there are too many
// versions then, the oldest one goes.
func SetDocument(policy *pb.Identity, document string) {
	if len(policy.PolicyVersions) > 0 && Document(policy) == document {
		return
	}
	policy.DefaultVersion = AddVersion(policy, document)
	if extra := len(policy.PolicyVersions) - protocol.MaxPolicyVersions; extra > 0 {
		policy.PolicyVersions = slices.Delete(policy.PolicyVersions, 0, extra)
	}
}
