package replicate

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// omissions names the keys, permissions and secrets that never leave their cluster.
type omissions struct{ operatorKeys, adminGroups, clientSecrets []string }

// noteKey reports whether a key is valid only in its own cluster.
func (o *omissions) noteKey(key *pb.KeyInfo) bool {
	i := slices.IndexFunc(key.GetGrants(), isOfCluster)
	if i >= 0 && access.Verbs(key.GetGrants()[i].GetVerbs())&access.OfSite == 0 {
		o.operatorKeys = append(o.operatorKeys, protocol.Quote(cmp.Or(key.GetName(), key.GetId())))
	}
	return i >= 0
}

func (o *omissions) noteIdentity(x *pb.Identity) {
	if hasAdmin(x) {
		o.adminGroups = append(o.adminGroups, protocol.Quote(x.GetName()))
	}
	if x.GetProvider().GetHasClientSecret() {
		o.clientSecrets = append(o.clientSecrets, protocol.Quote(x.GetName()))
	}
}

func (o *omissions) describe() (notes []string) {
	if len(o.operatorKeys) > 0 {
		notes = append(notes, "keys with the grant admin or gateway are not copied: "+nameSome(o.operatorKeys))
	}
	if len(o.adminGroups) > 0 {
		notes = append(notes, "groups are copied without the grant admin: "+nameSome(o.adminGroups))
	}
	if len(o.clientSecrets) > 0 {
		notes = append(notes, "providers are copied without their client secret: "+nameSome(o.clientSecrets))
	}
	return notes
}
