package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Bucket policies and trust policies name users and roles, and binding them to ids would let a Deny lapse. So from
// feature level 10 on, a name that such a policy admits is reserved when its user or role is deleted or renamed. Another
// identity gets it only when no policy admits it any more. A name that nobody has had is free, so that a policy can be
// written before its user exists.
//
// Apply parses no policy. The proposer searches them (FindPolicyThatAdmits), and puts the result into the command.

const purposeReserved = 'f'

func keyOfReservedName(x *pb.Identity) []byte {
	return keyInIndex(purposeReserved, string([]byte{byte(x.Kind)}), x.Owner, "\x00", lowerASCII(x.Name))
}

// holderOfName returns for whom the name of x is reserved. A person gets a new user at the first sign-in after a deletion.
func holderOfName(x *pb.Identity) string {
	if x.Account != nil {
		return x.Account.ProviderId + x.Account.Subject
	}
	return x.Id
}

// WasNameUsed reports whether policies may mean somebody else by the name of x: a former user or role, or a revoked key.
func WasNameUsed(r Reader, x *pb.Identity) (bool, error) {
	holder, isReserved, err := r.Get(keyOfReservedName(x))
	if err != nil || isReserved || x.Kind != identities.User {
		return isReserved && string(holder) != holderOfName(x), err
	}
	return hasKeyLike(r, keyRevokedKey(""), x.Name, func([]byte) bool { return true })
}

// IsNameReserved reports whether the name of x is that of a former user or role, which a policy has admitted.
func IsNameReserved(r Reader, x *pb.Identity) (bool, error) {
	_, found, err := r.Get(keyOfReservedName(x))
	return found, err
}

// hasKeyLike reports whether a row that satisfies is has the key begun+rest, ignoring case in rest. It recurses one
// letter at a time, and follows only the case variants that are a prefix of an existing key.
func hasKeyLike(r Reader, begun []byte, rest string, is func(value []byte) bool) (bool, error) {
	if rest == "" {
		value, found, err := r.Get(begun)
		return found && is(value), err
	}
	for _, letter := range slices.Compact([]string{strings.ToUpper(rest[:1]), strings.ToLower(rest[:1])}) {
		longer := slices.Concat(begun, []byte(letter))
		found, err := hasRows(r, longer)
		if found {
			found, err = hasKeyLike(r, longer, rest[1:], is)
		}
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// guardUsedName refuses a name that policies may still have for somebody else.
func (a *applier) guardUsedName(x *pb.Identity) error {
	if a.level() < 10 {
		return nil
	}
	wasUsed, err := WasNameUsed(a, x)
	a.noteError(err)
	if wasUsed {
		return protocol.Errorf(protocol.Changed, "the name of the %s was given up in the meantime; try again", identities.Title(x))
	}
	return nil
}

// guardNamesakes refuses a put that would pass rights on to a namesake. old is nil for a new identity.
func (a *applier) guardNamesakes(q *record.PutIdentity, old, next *pb.Identity) error {
	if a.level() >= 10 && !q.KeepsUsers {
		if err := CheckIssuerKept(a, old, next); err != nil {
			return err
		}
	}
	if q.MayReuseName || lowerASCII(old.GetName()) == lowerASCII(next.Name) {
		return nil
	}
	return a.guardUsedName(next)
}

func (a *applier) reserveName(x *pb.Identity) {
	a.put(keyOfReservedName(x), []byte(holderOfName(x)))
}

// endReservation removes the reservation of the name that x takes, if there is one.
func (a *applier) endReservation(x *pb.Identity) {
	if key := keyOfReservedName(x); a.level() >= 10 && a.indexedID(key) != "" {
		a.delete(key)
	}
}

// maxHolderOfName is more than the id of a provider and a subject have, in bytes.
const maxHolderOfName = 4 << 10

// ListReservedNames returns one page of the reserved names, for a second site or an export. The id of each is its holder.
// next is nil on the last page.
func ListReservedNames(r Reader, after []byte) (names []*pb.Identity, next []byte, err error) {
	prefix := keyInIndex(purposeReserved)
	err = r.Scan(slices.Concat(prefix, after, []byte{0}), prefixEnd(prefix), func(key, holder []byte) bool {
		rest := key[len(prefix):]
		owner, name, _ := strings.Cut(string(rest[1:]), "\x00")
		names = append(names, &pb.Identity{Kind: pb.IdentityKind(rest[0]), Owner: owner, Name: name, Id: string(holder)})
		if len(names) == protocol.MaxKeyPage {
			next = bytes.Clone(rest)
		}
		return next == nil
	})
	return names, next, err
}

func validateReservedName(x *pb.Identity) error {
	isPrincipal := x.Kind == identities.User || x.Kind == identities.Role
	if !isPrincipal || x.Owner == "" || x.Id == "" || len(x.Id) > maxHolderOfName || x.Account != nil {
		return invalidIdentity("a reserved name must be that of a user or a role, with an owner and a holder of at most %d bytes", maxHolderOfName)
	}
	return cmp.Or(protocol.CheckOwner(x.Owner), identities.CheckName(x.Kind, x.Name))
}

// copyReservation reserves a name as another cluster has, whose policies come here. An identity of this cluster keeps its name.
func (a *applier) copyReservation(x *pb.Identity) *record.Result {
	if a.indexedID(keyByName(x.Kind, x.Owner, x.Name)) == "" && a.indexedID(keyOfReservedName(x)) == "" {
		a.takeVersion()
		a.reserveName(x)
	}
	return a.success()
}

// PolicyPlace says which bucket or role has a policy.
type PolicyPlace struct {
	// Title is such as "the policy of bucket docs".
	Title, Owner string
}

// FindPolicyThatAdmits returns a bucket policy or a trust policy that admits x by its name, or nil. It reads all buckets
// and roles. The policy of a deleted bucket counts too, because it guards the trash and returns with the bucket.
func FindPolicyThatAdmits(r Reader, x *pb.Identity) (found *PolicyPlace, err error) {
	if x.Kind != identities.User && x.Kind != identities.Role {
		return nil, nil
	}
	who, name := access.ARN{Account: x.Owner, Kind: identities.KindName(x.Kind), Path: x.Path, Name: x.Name}, []byte(lowerASCII(x.Name))
	examine := func(place PolicyPlace, text []byte, parse func([]byte) (*access.Policy, error)) {
		mayHaveName := bytes.Contains(bytes.ToLower(text), name) || bytes.Contains(text, []byte(`\u`))
		if found != nil || !mayHaveName {
			return
		}
		if policy, err := parse(text); err == nil && policy.AdmitsByName(place.Owner, who) {
			found = &place
		}
	}
	examineBucket := func(title, bucket string, row *record.Bucket, text []byte) {
		examine(PolicyPlace{title + bucket, BucketOwner(row)}, text, func(text []byte) (*access.Policy, error) { return access.ParseBucketPolicy(text, bucket) })
	}
	var failed error
	err = scanRows(r, []byte{tableBuckets}, func(key []byte, row *record.Bucket) bool {
		if bucket := string(key[1:]); HasSetting(row, pb.SettingKind_SETTING_KIND_POLICY) {
			var setting *record.Setting
			setting, failed = BucketSetting(r, bucket, pb.SettingKind_SETTING_KIND_POLICY)
			examineBucket("the policy of bucket ", bucket, row, setting.GetValue())
		}
		return found == nil && failed == nil
	})
	if err != nil || failed != nil {
		return nil, cmp.Or(err, failed)
	}
	err = scanRows(r, []byte{tableDeletedBuckets}, func(key []byte, deleted *record.DeletedBucket) bool {
		bucket, _, _ := bytes.Cut(key[1:], []byte{0})
		for _, s := range deleted.Settings {
			if s.Kind == pb.SettingKind_SETTING_KIND_POLICY {
				examineBucket("the policy for the trash of the deleted bucket ", string(bucket), deleted.Row, s.Value)
			}
		}
		return found == nil
	})
	if err != nil {
		return nil, err
	}
	roles := keyInIndex('n', string([]byte{byte(identities.Role)}))
	err = r.Scan(roles, prefixEnd(roles), func(_, id []byte) bool {
		var role Identity
		if role, failed = IdentityByID(r, string(id)); failed == nil {
			examine(PolicyPlace{"the trust policy of the " + identities.Title(role.Identity), role.Owner}, []byte(role.TrustPolicy), access.ParseTrustPolicy)
		}
		return found == nil && failed == nil
	})
	return found, cmp.Or(err, failed)
}

// CheckIssuerKept returns Conflict if next gives a provider that has users another issuer. A subject is
// unique only at its issuer (OpenID Connect Core, 5.7), so at the new one it may be another person.
func CheckIssuerKept(r Reader, old, next *pb.Identity) error {
	if old.GetProvider() == nil || access.IssuerName(old.Provider.Issuer) == access.IssuerName(next.Provider.GetIssuer()) {
		return nil
	}
	hasUsers, err := hasRows(r, keyBySubject(old.Id, ""))
	if err != nil || !hasUsers {
		return err
	}
	owner := ""
	if old.Owner != protocol.DefaultOwner {
		owner = " --owner " + old.Owner
	}
	return protocol.Errorf(protocol.Conflict,
		"the %s has users, and whoever has the same subject at the new issuer would become one of them; create another provider, or, if only the URL has changed, add --keep-users to `ashlar provider set %s%s --issuer URL`",
		identities.Title(old), old.Name, owner)
}
