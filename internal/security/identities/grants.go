package identities

import (
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// GrantFromPB converts a grant from a row or a message.
func GrantFromPB(g *pb.Grant) access.Grant {
	return access.Grant{
		Verbs: access.Verbs(g.GetVerbs()), Bucket: g.GetBucket(), Prefix: g.GetPrefix(), IsPlace: g.GetIsPlace(), IsStarred: g.GetIsStarred(),
	}
}

// GrantToPB is the reverse of GrantFromPB.
func GrantToPB(g access.Grant) *pb.Grant {
	return &pb.Grant{Verbs: uint32(g.Verbs), Bucket: g.Bucket, Prefix: g.Prefix, IsPlace: g.IsPlace, IsStarred: g.IsStarred}
}
