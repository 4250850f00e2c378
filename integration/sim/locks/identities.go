package locks

import (
	"fmt"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// admitPerson signs a new user in at a new OIDC provider and creates an access key. It returns a command that revokes
// access.
func (w *world) admitPerson() any {
	name := fmt.Sprint("n", w.rng.Uint32())
	idOf := func(kind pb.IdentityKind) string {
		return identities.MakeID(kind, [identities.RandomSize]byte(seeded.IDOf(name)))
	}
	put := func(x *pb.Identity) *record.Result {
		x.Id, x.Owner, x.Name, x.Path = idOf(x.Kind), protocol.DefaultOwner, name, "/"
		return w.apply(&record.PutIdentity{Identity: x})
	}
	put(&pb.Identity{Kind: identities.Provider, Provider: &pb.Provider{Issuer: "https://" + name + ".example"}})
	mirrored := put(&pb.Identity{Kind: identities.Group, Mirror: &pb.Mirror{Provider: name, Group: "staff"}})
	user := idOf(identities.User)
	key := keyID[:4] + user[4:]
	w.apply(&record.SignIn{
		ProviderId: idOf(identities.Provider), Subject: name, ClaimedGroups: []string{"staff"}, NewUserId: user, Verified: mirrored.GetVersion(),
	})
	w.apply(&record.PutKey{Id: key, UserId: user, Sealed: []byte("sealed")})
	return seeded.Pick[any](w.rng, &record.SetKey{Id: key, Inactive: true}, &record.EndSessions{Id: user}, &record.RemoveIdentity{Id: user})
}
