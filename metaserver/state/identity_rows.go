package state

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Users, groups, roles, named policies and identity providers are rows of one table, keyed by random ids. They refer to
// each other by id, and a referenced row cannot be deleted. So a reused name inherits no permissions. The state machine
// stores policy documents as text, and never parses them.
//
// All lookups other than by id use an index derived from the identity rows. Its values are ids, and the second byte of
// a key selects the kind of lookup:
//
//	'n' kind owner 0x00 name         the identity; the name is in lower case
//	'r' id, id of a referrer         the referrer: a member, what a policy is attached to, a user or mirror of a provider
//	'u' name 0x00 id                 a user of any owner, in lower case: no key without a user may be named like one
//	's' provider's id, subject       the user of a person
//	'c' provider's id, group 0x00 id a user whose provider has claimed this group
//	'm' provider's id, group         the group that mirrors it
//	'i' owner 0x00 issuer            the provider; the issuer has no scheme
//	'k' user's id, key's id          the key
//
// One kind of row is not derived, and outlives its identity (identity_names.go):
//
//	'f' kind owner 0x00 name         for whom a former name is reserved: an id, or a provider's id and a subject

func keyIdentityRow(id string) []byte { return keyInTable(tableIdentityRows, []byte(id)) }

func keyOwner(owner string) []byte { return keyInTable(tableOwners, []byte(access.AccountOf(owner))) }

func keyInIndex(purpose byte, parts ...string) []byte {
	return append([]byte{tableIdentityIndex, purpose}, strings.Join(parts, "")...)
}

func keyByName(kind pb.IdentityKind, owner, name string) []byte {
	if kind != identities.Limit || !strings.HasPrefix(name, identities.ScopeKey) { // The ids of keys are case-sensitive.
		name = lowerASCII(name)
	}
	return keyInIndex('n', string([]byte{byte(kind)}), owner, "\x00", name)
}

func keyOfReferrer(id, referrer string) []byte  { return keyInIndex('r', id, referrer) }
func keyByUserName(name, id string) []byte      { return keyInIndex('u', lowerASCII(name), "\x00", id) }
func keyBySubject(provider, sub string) []byte  { return keyInIndex('s', provider, sub) }
func keyByMirror(provider, group string) []byte { return keyInIndex('m', provider, group) }
func keyOfUserKey(user, key string) []byte      { return keyInIndex('k', user, key) }

func keyOfClaim(provider, group, user string) []byte {
	return keyInIndex('c', provider, group, "\x00", user)
}

func keyByIssuer(owner, issuer string) []byte {
	return keyInIndex('i', owner, "\x00", access.IssuerName(issuer))
}

// lowerASCII folds only ASCII letters, so no other letter can match a name, and table keys do not depend on the Unicode
// version.
func lowerASCII(s string) string {
	b := []byte(s)
	for i, c := range b {
		if c >= 'A' && c <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}
	return string(b)
}

// Identity is the row of a user, group, role, named policy or provider. It refers to others only by id (see
// [DescribeIdentity]).
type Identity struct {
	*pb.Identity
	// SealedSecret is the encrypted OIDC client secret of an identity provider.
	SealedSecret []byte
	// DisabledByOwner is set if a holder of the grant "identity" has disabled this identity, and no operator has
	// confirmed that.
	DisabledByOwner bool
	// endedSubjects lists the people of a provider who have lost their user (identity_person.go).
	endedSubjects []byte
}

// references returns the ids of the rows that x refers to.
func references(x *pb.Identity) []string {
	ids := slices.Concat(x.GetAttachedIds(), x.GetGroupIds(), []string{x.GetAccount().GetProviderId(), x.GetMirror().GetProviderId()})
	return slices.DeleteFunc(ids, func(id string) bool { return id == "" || isBuiltinPolicy(id) })
}

// isBuiltinPolicy reports whether name is a built-in policy, which every tenant has. Adding a built-in policy requires
// a new feature level.
func isBuiltinPolicy(name string) bool {
	_, ok := access.BuiltinPolicy(name)
	return ok
}

// indexKeys returns the keys of the index that lead to x, or none for nil.
func indexKeys(x *pb.Identity) (keys [][]byte) {
	if x == nil {
		return nil
	}
	keys = append(keys, keyByName(x.Kind, x.Owner, x.Name))
	for _, id := range references(x) {
		keys = append(keys, keyOfReferrer(id, x.Id))
	}
	if x.Kind == identities.User {
		keys = append(keys, keyByUserName(x.Name, x.Id))
	}
	if account := x.Account; account != nil {
		keys = append(keys, keyBySubject(account.ProviderId, account.Subject))
		for _, group := range account.ClaimedGroups {
			keys = append(keys, keyOfClaim(account.ProviderId, group, x.Id))
		}
	}
	if x.Mirror != nil {
		keys = append(keys, keyByMirror(x.Mirror.ProviderId, x.Mirror.Group))
	}
	if x.Provider != nil {
		keys = append(keys, keyByIssuer(x.Owner, x.Provider.Issuer))
	}
	return keys
}

// loadIdentity returns the row with this id. Its Identity is nil if there is none.
func (a *applier) loadIdentity(id string) Identity {
	row := &record.Identity{}
	a.load(keyIdentityRow(id), row)
	return Identity{row.Info, row.SealedSecret, row.DisabledByOwner, row.EndedSubjects}
}

// indexedID returns the id at a key of the index, or "".
func (a *applier) indexedID(key []byte) string {
	id, _, _ := a.Get(key) // a.err records any error
	return string(id)
}

// replaceIdentity stores next in place of old, and updates the index and the counts. old is nil for a creation, and
// next.Identity for a deletion.
func (a *applier) replaceIdentity(old *pb.Identity, next Identity) {
	a.countLimit(old, next.Identity)
	had, has := indexKeys(old), indexKeys(next.Identity)
	lacks := func(keys [][]byte, key []byte) bool {
		return !slices.ContainsFunc(keys, func(other []byte) bool { return slices.Equal(key, other) })
	}
	for _, key := range had {
		if lacks(has, key) {
			a.delete(key)
		}
	}
	for _, key := range has {
		if lacks(had, key) {
			a.put(key, []byte(next.Id))
		}
	}
	if next.Identity == nil {
		a.delete(keyIdentityRow(old.Id))
		a.countForOwner(old.Owner, -1, 0)
		return
	}
	a.store(keyIdentityRow(next.Id), &record.Identity{
		Info: next.Identity, SealedSecret: next.SealedSecret, DisabledByOwner: next.DisabledByOwner, EndedSubjects: next.endedSubjects,
	})
	if old == nil {
		a.countForOwner(next.Owner, 1, 0)
	}
}

func (a *applier) loadOwner(owner string) *record.Owner {
	row := &record.Owner{}
	if !a.load(keyOwner(owner), row) {
		row.Name = owner
	}
	return row
}

// countForOwner adds to the numbers of identities and of users' keys. An owner without identities has no row.
func (a *applier) countForOwner(owner string, rows, keys int) {
	row := a.loadOwner(owner)
	row.Identities += uint32(rows)
	row.Keys += uint32(keys)
	a.cluster.Identities += uint32(rows)
	a.cluster.UserKeys += uint32(keys)
	if row.Identities == 0 {
		a.delete(keyOwner(owner))
	} else {
		a.store(keyOwner(owner), row)
	}
}
