package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A key without a user can name another owner's bucket. From feature level 10 on, each name is bound to the owner that
// the bucket has when the key begins to name it, or else to the key's own (access.Bindings). Apply parses no policy, so
// the proposer finds the bindings.

// maxBindings is more than the grants and the policy of a key can name.
const maxBindings = protocol.MaxGrants + access.MaxPolicySize/len("arn:aws:s3:::abc")

func validateBindings(b *pb.Bindings) error {
	if len(b.GetBuckets()) > maxBindings {
		return protocol.Errorf(protocol.TooLarge, "a key must name at most %d buckets, not %d", maxBindings, len(b.Buckets))
	}
	for _, one := range b.GetBuckets() {
		if err := cmp.Or(protocol.CheckBucket(one.Bucket), protocol.CheckOwner(one.Owner)); err != nil {
			return err
		}
	}
	return nil
}

func validateBindKey(q *record.BindKey) error {
	return cmp.Or(validateKeyID(q.Id), validateBindings(q.Bindings))
}

// bindKey leaves the key's version alone, because the key loses no right that it has now.
func (a *applier) bindKey(q *record.BindKey) *record.Result {
	key, row := keyClientKey(q.Id), &record.Key{}
	if a.load(key, row) && row.Bindings == nil {
		row.Bindings = q.Bindings
		a.store(key, row)
	}
	return a.success()
}

// BindingsFromPB converts the bindings of a row.
func BindingsFromPB(b *pb.Bindings) *access.Bindings {
	if b == nil {
		return nil
	}
	out := &access.Bindings{}
	if len(b.Buckets) > 0 {
		out.Owners = make(map[string]string, len(b.Buckets))
	}
	for _, one := range b.Buckets {
		out.Owners[one.Bucket] = one.Owner
	}
	return out
}

// listNamedBuckets returns the names that need a binding. The key of a user has none: it only restricts its user.
func listNamedBuckets(id string, k keyRights) []string {
	if k.GetUserId() != "" {
		return nil
	}
	p := access.Principal{Key: id, Owner: cmp.Or(k.GetOwner(), protocol.DefaultOwner), Grants: GrantsFromPB(k.GetGrants())}
	if k.GetPolicy() != "" {
		p.Policy, _ = access.ParseKeyPolicy([]byte(k.GetPolicy())) // One that cannot be read allows nothing.
	}
	return p.NamedBuckets()
}

// NamedBuckets returns the buckets whose names need a binding.
func (k ClientKey) NamedBuckets() []string { return listNamedBuckets(k.ID, k.Key) }

// NeedsBindings reports whether the key is from below feature level 10, and not bound yet.
func (k ClientKey) NeedsBindings() bool {
	return k.Bindings == nil && len(k.NamedBuckets()) > 0
}

// FindBindings returns the bindings for the key with this id when it gets the rights next. A name that old has already
// keeps its owner unless it is in rebind, so that a change of something else opens no later bucket. old may be nil.
func FindBindings(r Reader, cluster *record.Cluster, id string, next keyRights, old *record.Key, rebind ...string) (*pb.Bindings, error) {
	names := listNamedBuckets(id, next)
	for _, name := range rebind {
		if !slices.Contains(names, name) {
			return nil, protocol.Errorf(protocol.InvalidArgument,
				"the key %s has a user, or its rights do not name the bucket %s, so there is nothing to rebind", id, protocol.Quote(name))
		}
	}
	if len(names) == 0 || cluster.GetSettings().GetFeatureLevel() < 10 {
		return nil, nil
	}
	kept := slices.DeleteFunc(listNamedBuckets(id, old), func(name string) bool { return slices.Contains(rebind, name) })
	had, bindings := BindingsFromPB(old.GetBindings()), &pb.Bindings{}
	for _, name := range names {
		owner, err := FindOwner(r, cluster, name)
		if err != nil {
			return nil, err
		}
		switch _, isKept := slices.BinarySearch(kept, name); {
		case isKept && had == nil: // The key may be using an implicit bucket that is empty for now.
			owner = cmp.Or(owner, protocol.DefaultOwner)
		case isKept:
			owner = cmp.Or(had.Owners[name], old.Owner, protocol.DefaultOwner)
		}
		if owner != "" && owner != cmp.Or(next.GetOwner(), protocol.DefaultOwner) {
			bindings.Buckets = append(bindings.Buckets, &pb.Binding{Bucket: name, Owner: owner})
		}
	}
	return bindings, nil
}
