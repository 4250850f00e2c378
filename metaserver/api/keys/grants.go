package keys

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// placesLevel is the feature level from which all metaservers know the flags of a grant.
const placesLevel = 10

// FitGrants returns the grants that a key or an identity gets at the cluster's feature level. Below placesLevel, it refuses
// a grant for an object and its folder that is not in stored. It also drops the mark of a star, which changes no right,
// because release 0.9 could not read an export that has it.
func FitGrants(cluster *record.Cluster, wanted, stored []*pb.Grant) ([]*pb.Grant, error) {
	level := cluster.GetSettings().GetFeatureLevel()
	if level >= placesLevel {
		return wanted, nil
	}
	var fitted []*pb.Grant
	for _, one := range wanted {
		g := identities.GrantFromPB(one)
		isStored := slices.ContainsFunc(stored, func(s *pb.Grant) bool { return isSameGrant(s, one) })
		if g.IsPlace && !isStored {
			refusal := protocol.AsError(featurelevel.Check(fmt.Sprintf("the grant %s, for an object and its folder,", g), placesLevel, level))
			return nil, protocol.Errorf(refusal.Kind,
				"%s. Until then, write %s* for all names that begin so, or %[2]s/ for the folder", refusal.Detail, g)
		}
		g.IsStarred = false
		fitted = append(fitted, identities.GrantToPB(g))
	}
	return fitted, nil
}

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
