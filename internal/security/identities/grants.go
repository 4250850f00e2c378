package identities

import (
	"strings"

	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// GrantFromPB converts a grant from a row or a message. It drops a flag that does not fit the grant. Release 0.9 has logged
// and stored the flags unread, so they must never decide whether a grant is valid.
func GrantFromPB(g *pb.Grant) access.Grant {
	grant := access.Grant{Verbs: access.Verbs(g.GetVerbs()), Bucket: g.GetBucket(), Prefix: g.GetPrefix()}
	grant.IsStarred = g.GetIsStarred() && grant.Bucket != ""
	grant.IsPlace = g.GetIsPlace() && !grant.IsStarred && strings.HasSuffix(grant.Prefix, "/")
	return grant
}

// GrantToPB is the reverse of GrantFromPB.
func GrantToPB(g access.Grant) *pb.Grant {
	return &pb.Grant{Verbs: uint32(g.Verbs), Bucket: g.Bucket, Prefix: g.Prefix, IsPlace: g.IsPlace, IsStarred: g.IsStarred}
}
