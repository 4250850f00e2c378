package identity

import (
	"strings"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// checkNamesakes refuses a put that would pass rights on to a namesake, and tells apply what the policies say about the
// names (state/identity_names.go). old is nil for a new identity.
func (m manager) checkNamesakes(r state.Reader, q *pb.IdentityPutRequest, put *record.PutIdentity, old *pb.Identity) (err error) {
	x := put.Identity
	source, err := m.findAtSource(r, x.Id)
	if err != nil {
		return err
	}
	put.KeepsUsers = q.KeepUsers || source.GetProvider().GetIssuer() == x.Provider.GetIssuer()
	if !put.KeepsUsers {
		if err := state.CheckIssuerKept(r, old, x); err != nil {
			return err
		}
	}
	if strings.EqualFold(old.GetName(), x.Name) {
		return nil
	}
	if old != nil {
		if put.ReservesOldName, err = isAdmittedByName(r, old); err != nil {
			return err
		}
	}
	if put.MayReuseName, err = state.WasNameUsed(r, x); err != nil || !put.MayReuseName || source.GetName() == x.Name {
		return err
	}
	place, err := state.FindPolicyThatAdmits(r, x)
	if place == nil || err != nil {
		return err
	}
	if !m.isOperator && place.Owner != m.owner {
		place.Title = "a policy of another owner"
	}
	return protocol.Errorf(protocol.Conflict,
		"%s still admits a former %s, and a new one would inherit that; choose another name, or first remove the name from that policy",
		place.Title, identities.Title(x))
}

// findAtSource returns the identity with this id as replication has brought it from another site, or nil. That site has
// checked its name and its issuer.
func (m manager) findAtSource(r state.Reader, id string) (*pb.Identity, error) {
	row, err := state.FindStandbyKey(r, identities.StandbyID(id))
	if !m.isOperator || protocol.KindOf(err) == protocol.NotFound {
		return nil, nil
	}
	return row.GetStandby().GetIdentity(), err
}

func isAdmittedByName(r state.Reader, x *pb.Identity) (bool, error) {
	place, err := state.FindPolicyThatAdmits(r, x)
	return place != nil, err
}
