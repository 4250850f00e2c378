package api

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/metaserver/api/oidc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// identityFaults has the fields of findings.Facts about identities.
type identityFaults struct{ openRoles, rolesWithoutProvider, adminGroupsWithoutPath, keysOfFormerUsers []string }

func (f identityFaults) addTo(facts *findings.Facts) {
	facts.OpenRoles, facts.RolesWithoutProvider = slices.Clone(f.openRoles), slices.Clone(f.rolesWithoutProvider)
	facts.AdminGroupsWithoutPath, facts.KeysOfFormerUsers = slices.Clone(f.adminGroupsWithoutPath), slices.Clone(f.keysOfFormerUsers)
}

func (a *API) checkIdentities(r state.Reader, maxAge time.Duration) (identityFaults, error) {
	now := a.cfg.Now()
	return a.roles.find(now, maxAge, func() (identityFaults, error) { return findIdentityFaults(r, now) })
}

func findIdentityFaults(r state.Reader, now time.Time) (f identityFaults, err error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return f, err
	}
	times := state.KeyTimes{UnixMs: now.UnixMilli(), ElapsedMs: int64(cluster.GetElapsedMs())}
	if f.keysOfFormerUsers, err = state.ListKeysOfFormerUsers(r, protocol.MaxKeys, times); err != nil {
		return f, err
	}
	// Only the roles and groups of an owner with a provider can have a fault.
	var owners []string
	providers := map[string][]*pb.Identity{}
	err = visitIdentities(r, &pb.IdentityListRequest{Kind: identities.Provider, AllOwners: true}, func(provider *pb.Identity) {
		if providers[provider.Owner] == nil {
			owners = append(owners, provider.Owner)
		}
		providers[provider.Owner] = append(providers[provider.Owner], provider)
	})
	for _, owner := range owners {
		if err == nil {
			err = visitIdentities(r, &pb.IdentityListRequest{Kind: identities.Role, Owner: owner}, func(x *pb.Identity) { f.checkRole(x, providers[owner]) })
		}
		if err == nil {
			err = visitIdentities(r, &pb.IdentityListRequest{Kind: identities.Group, Owner: owner}, func(x *pb.Identity) { f.checkGroup(x, providers[owner]) })
		}
	}
	return f, err
}

func (f *identityFaults) checkRole(role *pb.Identity, providers []*pb.Identity) {
	trust, err := access.ParseTrustPolicy([]byte(role.TrustPolicy))
	if err != nil || role.Disabled {
		return
	}
	if trust.AdmitsStrangers() {
		f.openRoles = append(f.openRoles, nameWithOwner(role))
	}
	isUnknown := func(issuer string) bool {
		return !slices.ContainsFunc(providers, func(p *pb.Identity) bool { return access.IssuerName(p.Provider.GetIssuer()) == issuer })
	}
	if slices.ContainsFunc(trust.TrustedIssuers(), isUnknown) {
		f.rolesWithoutProvider = append(f.rolesWithoutProvider, nameWithOwner(role))
	}
}

func (f *identityFaults) checkGroup(group *pb.Identity, providers []*pb.Identity) {
	lacksPath := func(p *pb.Identity) bool {
		return p.Id == group.Mirror.GetProviderId() && oidc.LacksGroupPath(p.Provider, group.Mirror.Group)
	}
	if !group.Disabled && state.GrantsFromPB(group.Grants).AllowSomewhere(access.Admin|access.Identity) && slices.ContainsFunc(providers, lacksPath) {
		f.adminGroupsWithoutPath = append(f.adminGroupsWithoutPath, nameWithOwner(group))
	}
}

func nameWithOwner(x *pb.Identity) string {
	if x.Owner == protocol.DefaultOwner {
		return x.Name
	}
	return x.Name + " of the owner " + x.Owner
}
