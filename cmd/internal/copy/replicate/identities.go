package replicate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Users, groups, roles, named policies, providers and limits are replicated with the access keys, and stored like them as
// inactive standby records. Two things are not replicated: the admin permission, which would give the source operator
// rights in the target cluster, and a provider's client secret.

// listIdentities returns the source's identities. Bucket replication waits for it, so it must terminate regardless of
// what the source sends.
func listIdentities(ctx context.Context, ask askKeys) ([]*pb.Identity, error) {
	return readIdentityPages(ctx, ask, &pb.KeyExportRequest{Identities: true})
}

// listReservedNames returns the names of former users and roles that a cluster's policies may still admit.
func listReservedNames(ctx context.Context, ask askKeys) ([]*pb.Identity, error) {
	return readIdentityPages(ctx, ask, &pb.KeyExportRequest{ReservedNames: true})
}

func readIdentityPages(ctx context.Context, ask askKeys, q *pb.KeyExportRequest) (all []*pb.Identity, err error) {
	for {
		resp, err := ask(ctx, q)
		if err != nil {
			return nil, err
		}
		if all = append(all, resp.GetIdentities()...); len(all) > protocol.MaxIdentities {
			return nil, protocol.Errorf(protocol.LimitExceeded, "the source lists more than %d identities", protocol.MaxIdentities)
		}
		if q.After = resp.GetNext(); q.After == "" || len(resp.GetIdentities()) == 0 {
			return all, nil
		}
	}
}

// copyReservedNames keeps a new user or role of the target from inheriting what the source's policies gave a former one. It
// gives nobody access, so it does not wait for a promotion.
func (k *keyCopy) copyReservedNames(ctx context.Context) error {
	theirs, err := listReservedNames(ctx, k.askSource)
	if err != nil || len(theirs) == 0 {
		return err
	}
	own, err := listReservedNames(ctx, admin.New(k.Target).ExportKeys)
	if err != nil {
		return err
	}
	here := newIdentitySet()
	for _, x := range own {
		here.add(x)
	}
	for _, x := range theirs {
		if here.byName[nameOf(x.GetKind(), x.GetOwner(), x.GetName())] != nil {
			continue
		}
		if err := admin.New(k.Target).SetStandbyKey(ctx, &pb.KeyStandbyRequest{Reserved: x}); err != nil {
			return err
		}
	}
	return nil
}

// copyIdentities replicates the given identities. It continues if one fails, and returns the first error.
func (k *keyCopy) copyIdentities(ctx context.Context, all []*pb.Identity) (failed error) {
	for _, x := range all {
		k.listed.add(x)
		if err := k.copyIdentity(ctx, x); err != nil {
			failed = cmp.Or(failed, fmt.Errorf("%s: %w", identities.Title(x), err))
		} else {
			k.waitingIdentities++
		}
		k.omitted.noteIdentity(x)
	}
	return failed
}

func (k *keyCopy) copyIdentity(ctx context.Context, x *pb.Identity) error {
	id := identities.StandbyID(x.GetId())
	stored := k.stored[id]
	delete(k.stored, id)
	isOurs := stored != nil && bytes.Equal(stored.GetSource(), k.source[:])
	switch {
	case stored != nil && !isOurs && !k.StartOver:
		return refuse("cluster %x has an identity with the same id; --start-over replaces it", stored.GetSource())
	case k.DryRun, isOurs && proto.Equal(stored.GetIdentity(), withoutAdmin(x)):
		k.copied[x.GetId()] = stored
		return nil
	}
	// Fetching the identity individually adds a row to the source's audit log. In a failback, those rows show which
	// changes were replicated.
	resp, err := k.askSource(ctx, &pb.KeyExportRequest{Identities: true, Id: x.GetId()})
	if err != nil {
		return err
	}
	if len(resp.GetIdentities()) != 1 || resp.GetIdentities()[0].GetId() != x.GetId() {
		return atSource(errors.New("the response is about another identity"))
	}
	next := &pb.StandbyKey{Key: &pb.KeyInfo{Id: id}, Identity: withoutAdmin(resp.GetIdentities()[0])}
	if isOurs {
		next.Key.Version, next.Key.Inactive = stored.GetKey().GetVersion(), stored.GetKey().GetInactive()
	}
	k.copied[x.GetId()] = next
	return k.store(ctx, next, "")
}

func isOfCluster(g *pb.Grant) bool { return access.Verbs(g.GetVerbs())&access.OfCluster != 0 }

func hasAdmin(x *pb.Identity) bool { return slices.ContainsFunc(x.GetGrants(), isOfCluster) }

func withoutAdmin(x *pb.Identity) *pb.Identity {
	x = proto.CloneOf(x)
	x.Grants = slices.DeleteFunc(x.Grants, isOfCluster)
	return x
}

func isPrincipal(x *pb.Identity) bool {
	return x.GetKind() == identities.User || x.GetKind() == identities.Role
}

func hasChangedSince(x *pb.Identity, v client.Version) bool {
	return v.Less(pbversion.From(x.GetVersion()))
}

func deleteIdentity(ctx context.Context, c *client.Client, x *pb.Identity) error {
	err := admin.New(c).DeleteIdentity(ctx, &pb.IdentityDeleteRequest{Identity: identities.Ref(x), IfVersion: x.GetVersion()})
	if x.GetKind() == identities.Limit && errors.Is(err, client.ErrNotFound) {
		return nil // It was deleted with its user.
	}
	return err
}

// identitySet finds identities by id, and by the name under which others refer to them.
type identitySet struct {
	all    []*pb.Identity
	byID   map[string]*pb.Identity
	byName map[identityName]*pb.Identity
}

type identityName struct {
	kind        pb.IdentityKind
	owner, name string
}

func nameOf(kind pb.IdentityKind, owner, name string) identityName {
	return identityName{kind, owner, strings.ToLower(name)}
}

func newIdentitySet() *identitySet {
	return &identitySet{byID: map[string]*pb.Identity{}, byName: map[identityName]*pb.Identity{}}
}

// add keeps the newer of two identities with the same name. An interrupted copy can contain both.
func (s *identitySet) add(x *pb.Identity) {
	s.all, s.byID[x.GetId()] = append(s.all, x), x
	name := nameOf(x.GetKind(), x.GetOwner(), x.GetName())
	if other := s.byName[name]; other == nil || hasChangedSince(x, pbversion.From(other.GetVersion())) {
		s.byName[name] = x
	}
}

func (s *identitySet) listStandbyIDs() (ids []string) {
	for _, x := range s.all {
		ids = append(ids, identities.StandbyID(x.GetId()))
	}
	return ids
}

// findOperators returns the ids of the groups with the grant admin, and of their providers.
func (s *identitySet) findOperators() map[string]bool {
	ids := map[string]bool{}
	for _, x := range s.all {
		if hasAdmin(x) {
			ids[x.GetId()], ids[x.GetMirror().GetProviderId()] = true, true
		}
	}
	return ids
}

func (s *identitySet) remove(x *pb.Identity) {
	delete(s.byID, x.GetId())
	delete(s.byName, nameOf(x.GetKind(), x.GetOwner(), x.GetName()))
}

func readIdentities(ctx context.Context, c *client.Client) (*identitySet, error) {
	set := newIdentitySet()
	for x, err := range admin.New(c).Identities(ctx, &pb.IdentityListRequest{AllOwners: true}) {
		if err != nil {
			return nil, err
		}
		set.add(x)
	}
	return set, nil
}
