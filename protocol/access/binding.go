package access

import (
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// Nobody stands for the owner of a bucket that does not exist. It is not a valid name of an owner.
const Nobody = "\x00"

// Bindings say whose bucket a key means by a name in its grants or its policy, so that its rights do not pass to another
// owner who takes that name later. A key always reaches the buckets of its own owner. With nil, a name means whoever has
// it: so it is for a key from below feature level 10, until the leader has bound it.
type Bindings struct {
	// Owners has the owner for each name that is not bound to the key's own.
	Owners map[string]string
}

// isBoundTo reports whether the rights of p that name a bucket hold while it belongs to this other owner.
func (p *Principal) isBoundTo(bucket, owner string) bool {
	if p.Bindings == nil || bucket == protocol.GatewayBucket || bucket == protocol.BackupBucket {
		return true
	}
	bound, isForeign := p.Bindings.Owners[bucket]
	// A shared bucket may be gone but for its trash, or be an implicit one that is empty for now.
	return isForeign && (bound == owner || owner == Nobody)
}

func (p *Principal) namesNamesake(bucket, owner string) bool {
	return !p.isBoundTo(bucket, owner) && slices.Contains(p.NamedBuckets(), bucket)
}

// NamedBuckets returns the buckets that p's grants and Allow statements name without a wildcard, sorted.
func (p *Principal) NamedBuckets() (names []string) {
	e := evaluation{p: p, q: Request{Action: HeadBucket}, b: &Bucket{}}
	for _, r := range append(p.keyRights(), p.rights()...) {
		for _, g := range r.Grants {
			names = append(names, g.Bucket)
		}
		for _, s := range r.statements(false) {
			for _, resource := range s.resources {
				if resolved, ok := e.resolve(resource); ok && !s.notResources && resolved.namesBucket() {
					names = append(names, resolved.bucketRange().Name)
				}
			}
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return protocol.CheckBucket(name) != nil })
}
