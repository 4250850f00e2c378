package keys

import (
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

// isSameGrant ignores whether a prefix was written with a star.
func isSameGrant(a, b *pb.Grant) bool {
	first, second := identities.GrantFromPB(a), identities.GrantFromPB(b)
	first.IsStarred = second.IsStarred
	return first == second
}

func areSameGrants(a, b []*pb.Grant) bool { return slices.EqualFunc(a, b, isSameGrant) }

// describeGrants returns stored grants as they are enforced. A leader of release 0.9 has stored any bytes that a client
// sent in later fields, and one such grant would make a whole response undecodable.
func describeGrants(stored []*pb.Grant) (grants []*pb.Grant) {
	for _, g := range stored {
		grants = append(grants, identities.GrantToPB(identities.GrantFromPB(g)))
	}
	return grants
}
