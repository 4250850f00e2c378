package findings

import "github.com/ashlar/ashlar/internal/health/advice"

// judgeRoles finds roles, groups and keys that admit other people than were meant.
func (j *judge) judgeRoles() {
	if len(j.OpenRoles) > 0 {
		next := steps{
			advice.Read("name your organization or repository in a condition on the claim sub, and store that with `ashlar role set --trust`"),
			advice.Read("then end the sessions that an earlier release has issued for each role with `ashlar session revoke`"),
		}
		j.add(advice.RoleAdmitsStrangers, "", next,
			"a statement that would admit third parties, such as other repositories on GitHub, has no effect in the trust policies of these roles: %s",
			nameSome(j.OpenRoles, maxNamed))
	}
	if len(j.RolesWithoutProvider) > 0 {
		next := steps{
			advice.Show("compare the trust policies with the issuers of the providers", "provider", "list"),
			advice.Read("after a change of the issuer, replace it in Principal and in each condition, and store that with `ashlar role set --trust`"),
		}
		j.add(advice.RoleWithoutProvider, "", next,
			"these roles trust an issuer that no provider has, so its tokens are refused: %s", nameSome(j.RolesWithoutProvider, maxNamed))
	}
	if len(j.AdminGroupsWithoutPath) > 0 {
		next := steps{
			advice.Read("turn on \"Full group path\" in the client's mapper at Keycloak"),
			advice.Read("then give each mirrored group its path with `ashlar group set --mirror`").See("docs/reference/oidc.md"),
		}
		j.add(advice.MirrorWithoutPath, "", next,
			"these groups mirror a Keycloak group without its path, so the members of any subgroup with that name can manage access: %s",
			nameSome(j.AdminGroupsWithoutPath, maxNamed))
	}
	if len(j.KeysOfFormerUsers) > 0 {
		next := steps{
			advice.Run("give each key that is still needed a new secret", advice.WithName(j.KeysOfFormerUsers[0], "key", "rotate")...),
			advice.Run("or revoke it", advice.WithName(j.KeysOfFormerUsers[0], "key", "revoke")...).Else(),
		}
		j.add(advice.KeysOfFormerUsers, "", next,
			"a user who is now disabled or deleted has made these keys, and may know their secrets: %s", nameSome(j.KeysOfFormerUsers, maxNamed))
	}
}
