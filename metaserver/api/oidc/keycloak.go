package oidc

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/pb"
)

func isKeycloak(p *pb.Provider) bool { return strings.Contains(p.GetIssuer(), "/realms/") }

// LacksGroupPath reports whether group is the bare name of a Keycloak group, which a subgroup of any other group can have too.
func LacksGroupPath(p *pb.Provider, group string) bool {
	return isKeycloak(p) && GroupsClaim(p) == defaultGroupsClaim && !strings.HasPrefix(group, "/")
}

// AcceptsAllClients reports whether p lists the audience that Keycloak puts into the access tokens of every client.
func AcceptsAllClients(p *pb.Provider) bool {
	return isKeycloak(p) && slices.Contains(p.GetAudiences(), "account")
}
