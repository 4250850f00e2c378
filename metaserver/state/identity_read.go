package state

import (
	"bytes"
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxIdentityPageSize is the size in bytes at which a page of an identity listing is cut short.
const maxIdentityPageSize = 2 << 20

// RequireIdentities returns Unsupported below the feature level that has identities.
func RequireIdentities(cluster *record.Cluster) error {
	if level := cluster.GetSettings().GetFeatureLevel(); level < 4 {
		return protocol.Errorf(protocol.Unsupported,
			"users, groups, roles and providers need feature level 4, and the cluster is at %d; upgrade all metaservers", level)
	}
	return nil
}

// IdentityByID returns NotFound if no identity has this id.
func IdentityByID(r Reader, id string) (Identity, error) {
	row := &record.Identity{}
	found, err := load(r, keyIdentityRow(id), row)
	if err == nil && !found {
		err = protocol.Errorf(protocol.NotFound, "there is no %s with the id %s", identities.KindName(identities.KindOfID(id)), protocol.Quote(id))
	}
	return Identity{row.Info, row.SealedSecret, row.DisabledByOwner, row.EndedSubjects}, err
}

// FindIdentity finds an identity by its name, ignoring case. It returns NotFound if there is none. An empty owner is
// the default one.
func FindIdentity(r Reader, kind pb.IdentityKind, owner, name string) (Identity, error) {
	if err := identities.CheckKind(kind); err != nil {
		return Identity{}, err
	}
	x, err := findIndexed(r, keyByName(kind, cmp.Or(owner, protocol.DefaultOwner), name))
	if err == nil && x.Identity == nil {
		err = protocol.Errorf(protocol.NotFound, "there is no %s %s%s", identities.KindName(kind), protocol.Quote(name), ofOwner(owner))
	}
	return x, err
}

// FindProvider finds a provider by its issuer, with or without the scheme. It returns NotFound if there is none.
func FindProvider(r Reader, owner, issuer string) (Identity, error) {
	x, err := findIndexed(r, keyByIssuer(cmp.Or(owner, protocol.DefaultOwner), issuer))
	if err == nil && x.Identity == nil {
		err = protocol.Errorf(protocol.NotFound, "there is no provider%s with the issuer %s", ofOwner(owner), protocol.Quote(issuer))
	}
	return x, err
}

func ofOwner(owner string) string {
	if owner == "" || owner == protocol.DefaultOwner {
		return ""
	}
	return " of the owner " + protocol.Quote(owner)
}

// findIndexed looks up key in the identity index, and returns the identity that it points to. The result's Identity is
// nil if there is none.
func findIndexed(r Reader, key []byte) (Identity, error) {
	id, found, err := r.Get(key)
	if err != nil || !found {
		return Identity{}, err
	}
	return IdentityByID(r, string(id))
}

// OwnerOfAccount returns the owner with this account number. It returns NotFound unless that owner has identities.
func OwnerOfAccount(r Reader, number string) (string, error) {
	row := &record.Owner{}
	found, err := load(r, keyInTable(tableOwners, []byte(number)), row)
	if err == nil && !found {
		err = protocol.Errorf(protocol.NotFound, "no owner with identities has the account number %s", protocol.Quote(number))
	}
	return row.Name, err
}

// GroupsOf returns the groups that give a user permissions. It omits disabled ones, so authorization needs AllGroupsOf.
func GroupsOf(r Reader, user Identity) ([]Identity, error) {
	groups, err := AllGroupsOf(r, user)
	return slices.DeleteFunc(groups, Identity.GetDisabled), err
}

// AllGroupsOf returns the groups that a user is a member of, directly or through groups at its identity provider.
// Disabled groups come last: they allow nothing, but their Deny statements still apply.
func AllGroupsOf(r Reader, user Identity) ([]Identity, error) {
	groups, err := mirroredGroupsOf(r, user.GetAccount())
	if err != nil {
		return nil, err
	}
	for _, id := range user.GetGroupIds() {
		group, err := IdentityByID(r, id)
		if err != nil {
			return nil, err
		}
		groups = append(groups, group)
	}
	slices.SortStableFunc(groups, func(x, y Identity) int { return cmp.Compare(numberOf(x.Disabled), numberOf(y.Disabled)) })
	return groups, nil
}

func mirroredGroupsOf(r Reader, account *pb.Account) (groups []Identity, err error) {
	for _, claimed := range account.GetClaimedGroups() {
		group, err := findIndexed(r, keyByMirror(account.ProviderId, claimed))
		if err != nil {
			return nil, err
		}
		if group.Identity != nil {
			groups = append(groups, group)
		}
	}
	return groups, nil
}

// CheckEnabled returns Unauthorized if x or its identity provider is disabled.
func CheckEnabled(r Reader, x Identity) error {
	if x.Disabled {
		return protocol.RefusedKey.Errorf("the %s is disabled", identities.Title(x.Identity))
	}
	if x.Account == nil {
		return nil
	}
	provider, err := IdentityByID(r, x.Account.ProviderId)
	if err == nil && provider.Disabled {
		err = protocol.RefusedKey.Errorf("the %s of the %s is disabled", identities.Title(provider.Identity), identities.Title(x.Identity))
	}
	return err
}

// DescribeIdentity returns a copy of x with the names of the groups, policies and provider that it references by id.
func DescribeIdentity(r Reader, x Identity) (*pb.Identity, error) {
	return (&describer{r: r}).describe(x)
}

// describer caches names, since the identities of a page refer to the same few groups and policies.
type describer struct {
	r     Reader
	names map[string]string
	err   error
}

func (d *describer) describe(x Identity) (*pb.Identity, error) {
	out := proto.CloneOf(x.Identity)
	for _, id := range out.AttachedIds {
		out.Attached = append(out.Attached, d.nameOf(id))
	}
	for _, id := range out.GroupIds {
		out.Groups = append(out.Groups, d.nameOf(id))
	}
	if out.Mirror != nil {
		out.Mirror.Provider = d.nameOf(out.Mirror.ProviderId)
	}
	if account := out.Account; account != nil {
		account.Provider = d.nameOf(account.ProviderId)
		for _, claimed := range account.ClaimedGroups {
			id, found, err := d.r.Get(keyByMirror(account.ProviderId, claimed))
			if d.err = cmp.Or(d.err, err); found {
				account.MirroredGroups = append(account.MirroredGroups, d.nameOf(string(id)))
			}
		}
	}
	return out, d.err
}

func (d *describer) nameOf(id string) string {
	if isBuiltinPolicy(id) {
		return id
	}
	if name, ok := d.names[id]; ok {
		return name
	}
	x, err := IdentityByID(d.r, id)
	if d.err = cmp.Or(d.err, err); d.names == nil {
		d.names = map[string]string{}
	}
	d.names[id] = x.GetName()
	return x.GetName()
}

// ListIdentities returns one page of identities, with referenced ids resolved to names. An empty q.Owner means the
// default owner. The filter q.Using must have its Id set; a built-in policy's name serves as its id.
func ListIdentities(r Reader, q *pb.IdentityListRequest) (*pb.IdentityListAnswer, error) {
	prefixes, err := listedPrefixes(r, q)
	if err != nil {
		return nil, err
	}
	ans, d, size := &pb.IdentityListAnswer{}, &describer{r: r}, 0
	limit := int(min(cmp.Or(q.Limit, protocol.MaxIdentityPage), protocol.MaxIdentityPage))
	var last []byte
	for _, prefix := range prefixes {
		lower := slices.MaxFunc([][]byte{prefix, slices.Concat([]byte{tableIdentityIndex}, q.After, []byte{0})}, bytes.Compare)
		if bytes.Compare(lower, prefixEnd(prefix)) >= 0 {
			continue
		}
		err = r.Scan(lower, prefixEnd(prefix), func(key, id []byte) bool {
			var x Identity
			if x, d.err = IdentityByID(r, string(id)); d.err != nil || !isListed(q, x.Identity) {
				return d.err == nil
			}
			if len(ans.Identities) == limit || size >= maxIdentityPageSize {
				ans.Next = last
				return false
			}
			described, _ := d.describe(x)
			ans.Identities, last, size = append(ans.Identities, described), bytes.Clone(key[1:]), size+described.SizeVT()
			return d.err == nil
		})
		if err = cmp.Or(err, d.err); err != nil || ans.Next != nil {
			break
		}
	}
	return ans, err
}

func isListed(q *pb.IdentityListRequest, x *pb.Identity) bool {
	return (q.Kind == 0 || q.Kind == x.Kind) && (!isBuiltinPolicy(q.Using.GetId()) || slices.Contains(x.AttachedIds, q.Using.Id))
}

// listedPrefixes returns the key prefixes in the identity index that a listing must scan, in ascending order.
func listedPrefixes(r Reader, q *pb.IdentityListRequest) (prefixes [][]byte, err error) {
	if q.Using != nil && !isBuiltinPolicy(q.Using.Id) {
		used, err := IdentityByID(r, q.Using.Id)
		if mirror := used.GetMirror(); mirror != nil {
			return [][]byte{keyOfClaim(mirror.ProviderId, mirror.Group, "")}, nil
		}
		return [][]byte{keyOfReferrer(q.Using.Id, "")}, err
	}
	for kind := identities.User; kind <= identities.Limit; kind++ {
		prefix := keyByName(kind, cmp.Or(q.Owner, protocol.DefaultOwner), "")
		if q.AllOwners {
			prefix = prefix[:3]
		}
		if q.Kind == kind || q.Kind == 0 && (kind != identities.Limit || q.AllOwners) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes, nil
}
