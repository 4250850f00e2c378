package replicate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/copy/gains"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// findGains maps the id of each standby key or identity that would gain access to a bucket of the target, other than the
// source's buckets, to one such bucket.
func findGains(ctx context.Context, target *client.Client, standby []*pb.StandbyKey, buckets []string) (map[string]string, error) {
	here, err := readIdentities(ctx, target)
	if err != nil {
		return nil, err
	}
	keys := map[string]*pb.KeyInfo{}
	for key, err := range admin.New(target).Keys(ctx) {
		if err != nil {
			return nil, err
		}
		keys[key.GetId()] = key
	}
	e := &endedAccess{here: here, theirs: newIdentitySet(), policies: map[string]*access.Policy{}}
	var arrivals []gains.Arrival
	for _, s := range standby {
		switch key := s.GetKey(); {
		case s.GetIdentity() != nil:
			e.theirs.add(s.GetIdentity())
		case s.GetRevoked(), key.GetEnded(), key.GetUserId() != "": // The key of a user comes only with its user.
		default:
			arrivals = append(arrivals, e.compareKey(keys[key.GetId()], key)...)
		}
	}
	for _, x := range e.theirs.all {
		arrivals = append(arrivals, e.compareIdentity(x)...)
	}
	buckets = slices.Sorted(slices.Values(buckets))
	return gains.Find(ctx, target, arrivals, func(bucket string) (bool, error) {
		_, found := slices.BinarySearch(buckets, bucket)
		return found, nil
	})
}

// compareKey returns nothing if the source's key has no right that the target's lacks. own may be nil.
func (e *endedAccess) compareKey(own, theirs *pb.KeyInfo) []gains.Arrival {
	describe := func(key *pb.KeyInfo) (p *access.Principal, rights access.Rights) {
		for _, g := range key.GetGrants() {
			rights.Grants = append(rights.Grants, identities.GrantFromPB(g))
		}
		p = &access.Principal{Key: key.GetId(), Owner: cmp.Or(key.GetOwner(), protocol.DefaultOwner), Grants: rights.Grants}
		e.addPolicy(&rights, access.ParseKeyPolicy, key.GetPolicy())
		p.Policy = e.policies[key.GetPolicy()]
		if key.GetBindings() != nil {
			p.Bindings = &access.Bindings{Owners: map[string]string{}}
		}
		for _, one := range key.GetBindings().GetBuckets() {
			p.Bindings.Owners[one.GetBucket()] = one.GetOwner()
		}
		return p, rights
	}
	after, rightsAfter := describe(theirs)
	if own == nil || own.GetUserId() != "" {
		return []gains.Arrival{{ID: theirs.GetId(), After: after}}
	}
	before, rightsBefore := describe(own)
	if before.Owner == after.Owner && proto.Equal(own.GetBindings(), theirs.GetBindings()) && rightsBefore.Includes(rightsAfter) {
		return nil
	}
	return []gains.Arrival{{ID: theirs.GetId(), Before: before, After: after}}
}

// compareIdentity returns nothing if the source's identity brings no right. A user of the target with the same name is
// somebody else, whose rights the source's keys would get.
func (e *endedAccess) compareIdentity(x *pb.Identity) []gains.Arrival {
	own := e.here.byID[x.GetId()]
	if own == nil && x.GetKind() != identities.User {
		own = e.here.byName[nameOf(x.GetKind(), x.GetOwner(), x.GetName())]
	}
	describe := func(set *identitySet, x *pb.Identity) *access.Principal {
		actor := &access.Actor{Path: x.GetPath(), ID: x.GetId(), Rights: []access.Rights{e.sumRights(set, x, func(*pb.Identity) bool { return false })}}
		switch x.GetKind() {
		case identities.User:
			actor.User = x.GetName()
		case identities.Role:
			actor.Role = x.GetName()
		default:
			actor.User = "*" // Any holder of the group or the policy; no user has this name.
		}
		return &access.Principal{Owner: x.GetOwner(), Actor: actor}
	}
	one := gains.Arrival{ID: identities.StandbyID(x.GetId()), After: describe(e.theirs, x)}
	if own == nil && x.GetKind() == identities.Policy { // It counts through those who get it.
		return nil
	} else if own != nil {
		one.Before = describe(e.here, own)
		if own.GetName() == x.GetName() && one.Before.Actor.Rights[0].Includes(one.After.Actor.Rights[0]) {
			return nil
		}
	}
	return []gains.Arrival{one}
}

func describeGain(bucket string) string {
	return fmt.Sprintf("it is left out, because it would get access to this cluster's own bucket %s; "+
		"give that bucket another owner with `ashlar bucket set %[1]s --owner NAME`, or add --accept-wider-access", bucket)
}

// warningOfGains begins the result of describeGains.
const warningOfGains = "a promotion will leave out "

// dropWarningOfGains removes that result from a stored report. A promotion checks for itself, and its buckets lack nothing.
func dropWarningOfGains(lacks []string) (rest []string) {
	for _, lack := range lacks {
		if other, _, _ := strings.Cut(lack, warningOfGains); other != "" {
			rest = append(rest, strings.TrimSuffix(other, "; "))
		}
	}
	return rest
}

// describeGains says, long before a failover, what a promotion would leave out. It returns "" if there is nothing.
func (k *keyCopy) describeGains(ctx context.Context, buckets []string) string {
	if k.AcceptWiderAccess {
		return ""
	}
	var standby []*pb.StandbyKey
	titles := map[string]string{}
	for _, key := range k.current {
		standby, titles[key.GetId()] = append(standby, &pb.StandbyKey{Key: key}), "key "+protocol.Quote(cmp.Or(key.GetName(), key.GetId()))
	}
	for _, x := range k.listed.all {
		standby, titles[identities.StandbyID(x.GetId())] = append(standby, &pb.StandbyKey{Identity: x}), identities.Title(x)
	}
	gained, err := findGains(ctx, k.Target, standby, buckets)
	if err != nil {
		return warningOfGains + "keys that get access to this cluster's own buckets, and it is unknown which do: " + err.Error()
	}
	var names []string
	for id, bucket := range gained {
		names = append(names, titles[id]+" in "+bucket)
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return warningOfGains + "these, because they would get access to this cluster's own buckets: " + nameSome(names) +
		"; give those buckets another owner, or add --accept-wider-access here and to the promotion"
}
