package replicate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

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
func listIdentities(ctx context.Context, ask askKeys) (all []*pb.Identity, err error) {
	for q := (&pb.KeyExportRequest{Identities: true}); ; {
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

// copyIdentities replicates the given identities. It continues if one fails, and returns the first error.
func (k *keyCopy) copyIdentities(ctx context.Context, all []*pb.Identity) (failed error) {
	for _, x := range all {
		k.listed[x.GetId()] = x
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
		next.Key.Version = stored.GetKey().GetVersion()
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

// followEnds handles identities that have been active at the target since an earlier failover, and that the source has
// deleted or disabled. Users and roles are updated immediately, because that grants no access. Groups, policies and
// providers wait for the next promotion: removing a group or a policy could remove a Deny, and operators may need the
// provider to sign in. Limits wait too, because they protect the target from its source.
func (k *keyCopy) followEnds(ctx context.Context, rejoined client.Version) error {
	here, err := readIdentities(ctx, k.Target)
	if err != nil {
		return err
	}
	deleted, err := findRevoked(ctx, k.askSource, here.listStandbyIDs())
	if err != nil {
		return err
	}
	findUnsent := sync.OnceValues(func() (map[string]bool, error) { return findUnsentKeys(ctx, k.Target) })
	for _, own := range here.all {
		switch theirs := k.listed[own.GetId()]; {
		case theirs == nil && deleted[identities.StandbyID(own.GetId())]:
			err = k.followDeletion(ctx, own, rejoined)
		case !theirs.GetDisabled() || own.GetDisabled():
		case !isPrincipal(own) || hasChangedSince(own, rejoined):
			k.stillInForce = append(k.stillInForce, identities.Title(own))
		default:
			var unsent map[string]bool
			if unsent, err = findUnsent(); err == nil {
				err = k.followDisabling(ctx, own, unsent[identities.StandbyID(own.GetId())])
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// followDisabling disables the target's identity own, and records that in its standby copy, unless own has other
// changes that the source lacks. Without that record, a promotion would mistake the disabling for an operator's change,
// and keep it even if the source has enabled the identity again.
func (k *keyCopy) followDisabling(ctx context.Context, own *pb.Identity, hasOwnChanges bool) error {
	own.Disabled = true
	resp, err := admin.New(k.Target).PutIdentity(ctx, &pb.IdentityPutRequest{Identity: own, IfVersion: own.GetVersion()})
	standby := k.copied[own.GetId()]
	if err != nil || hasOwnChanges || standby == nil {
		return err
	}
	standby.Key.Version = resp.GetIdentity().GetVersion()
	return k.store(ctx, standby, "")
}

func (k *keyCopy) followDeletion(ctx context.Context, own *pb.Identity, rejoined client.Version) error {
	id := identities.StandbyID(own.GetId())
	stored := k.stored[id]
	if stored != nil && !bytes.Equal(stored.GetSource(), k.source[:]) {
		return nil
	}
	switch {
	case !isPrincipal(own):
	case hasChangedSince(own, rejoined) && !isDisabledBySource(own, stored):
		k.stillInForce = append(k.stillInForce, identities.Title(own))
	default:
		return deleteIdentity(ctx, k.Target, own) // Its copy stays in k.stored, and so is forgotten.
	}
	if delete(k.stored, id); stored.GetRevoked() {
		return nil
	}
	return k.store(ctx, &pb.StandbyKey{Key: &pb.KeyInfo{Id: id}, Revoked: true}, "")
}

// isDisabledBySource reports whether the source may override a user or role that is disabled here. It may if
// followDisabling made the last change, or if the identity is disabled at both sites, so that the source's version
// grants no access.
func isDisabledBySource(own *pb.Identity, standby *pb.StandbyKey) bool {
	theirs := standby.GetIdentity()
	return isPrincipal(own) && own.GetId() == theirs.GetId() && own.GetDisabled() &&
		(theirs.GetDisabled() || pbversion.From(standby.GetKey().GetVersion()) == pbversion.From(own.GetVersion()))
}

func isPrincipal(x *pb.Identity) bool {
	return x.GetKind() == identities.User || x.GetKind() == identities.Role
}

func hasChangedSince(x *pb.Identity, v client.Version) bool {
	return v.Less(pbversion.From(x.GetVersion()))
}

func deleteIdentity(ctx context.Context, c *client.Client, x *pb.Identity) error {
	return admin.New(c).DeleteIdentity(ctx, &pb.IdentityDeleteRequest{Identity: identities.Ref(x), IfVersion: x.GetVersion()})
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
