package findings

// judgeRoles finds roles, groups and keys that admit other people than were meant.
func (j *judge) judgeRoles() {
	if len(j.OpenRoles) > 0 {
		j.add(warning, "role-admits-strangers",
			"name your organization or repository in a condition on the claim sub, store that with `ashlar role set NAME --trust FILE`, and run `ashlar session revoke role/NAME`",
			"third parties with a token of the same provider, such as other repositories on GitHub, can assume these roles: %s",
			nameSome(j.OpenRoles, maxNamed))
	}
	if len(j.RolesWithoutProvider) > 0 {
		j.add(warning, "role-without-provider",
			"compare `ashlar role show NAME` with `ashlar provider list`; after a change of the issuer, replace it in Principal and in each condition, and run `ashlar role set NAME --trust FILE`",
			"these roles trust an issuer that no provider has, so its tokens are refused: %s", nameSome(j.RolesWithoutProvider, maxNamed))
	}
	if len(j.AdminGroupsWithoutPath) > 0 {
		j.add(warning, "mirror-without-path",
			"turn on \"Full group path\" in the client's mapper at Keycloak, and run `ashlar group set NAME --mirror PROVIDER:/PATH` for each mirrored group",
			"these groups mirror a Keycloak group without its path, so the members of any subgroup with that name can manage access: %s",
			nameSome(j.AdminGroupsWithoutPath, maxNamed))
	}
	if len(j.KeysOfFormerUsers) > 0 {
		j.add(warning, "keys-of-former-users",
			"`ashlar key revoke ID` ends a key, and `ashlar key rotate ID` gives one that is still needed a new secret",
			"a user who is now disabled or deleted has made these keys, and may know their secrets: %s", nameSome(j.KeysOfFormerUsers, maxNamed))
	}
}
