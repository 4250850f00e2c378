package iam

import "maps"

// action describes one IAM API action in the actions table.
type action struct {
	// required and optional have the names of its parameters, separated by spaces.
	required, optional string
	// serve returns nil if the action has no result.
	serve func(*request) (object, error)
}

const paged = " Marker MaxItems"

// actions has every action by its name.
var actions = joinTables(
	map[string]action{
		"CreateUser": {"UserName", "Path Tags", user.create},
		"GetUser":    {"", "UserName", getUser},
		"ListUsers":  {"", "PathPrefix" + paged, user.list},
		"UpdateUser": {"UserName", "NewUserName NewPath", user.rename},
		"DeleteUser": {"UserName", "", user.delete},

		"CreateGroup":         {"GroupName", "Path", group.create},
		"GetGroup":            {"GroupName", paged, getGroup},
		"ListGroups":          {"", "PathPrefix" + paged, group.list},
		"UpdateGroup":         {"GroupName", "NewGroupName NewPath", group.rename},
		"DeleteGroup":         {"GroupName", "", group.delete},
		"AddUserToGroup":      {"GroupName UserName", "", addUserToGroup},
		"RemoveUserFromGroup": {"GroupName UserName", "", removeUserFromGroup},
		"ListGroupsForUser":   {"UserName", paged, listGroupsForUser},

		"CreateRole":             {"RoleName AssumeRolePolicyDocument", "Path Description MaxSessionDuration Tags", createRole},
		"GetRole":                {"RoleName", "", role.get},
		"ListRoles":              {"", "PathPrefix" + paged, role.list},
		"UpdateRole":             {"RoleName", "Description MaxSessionDuration", updateRole},
		"UpdateRoleDescription":  {"RoleName", "Description", updateRoleDescription},
		"UpdateAssumeRolePolicy": {"RoleName PolicyDocument", "", updateTrustPolicy},
		"DeleteRole":             {"RoleName", "", role.delete},

		"CreateAccessKey":      {"", "UserName", createKey},
		"ListAccessKeys":       {"", "UserName" + paged, listKeys},
		"UpdateAccessKey":      {"AccessKeyId Status", "UserName", updateKey},
		"DeleteAccessKey":      {"AccessKeyId", "UserName", deleteKey},
		"GetAccessKeyLastUsed": {"AccessKeyId", "", getLastUse},

		"CreatePolicy":            {"PolicyName PolicyDocument", "Path Description Tags", createPolicy},
		"GetPolicy":               {"PolicyArn", "", getPolicy},
		"ListPolicies":            {"", "Scope OnlyAttached PathPrefix PolicyUsageFilter" + paged, listPolicies},
		"DeletePolicy":            {"PolicyArn", "", policy.delete},
		"ListEntitiesForPolicy":   {"PolicyArn", "EntityFilter PathPrefix PolicyUsageFilter" + paged, listHoldersOfPolicy},
		"CreatePolicyVersion":     {"PolicyArn PolicyDocument", "SetAsDefault", createVersion},
		"GetPolicyVersion":        {"PolicyArn VersionId", "", getVersion},
		"ListPolicyVersions":      {"PolicyArn", paged, listVersions},
		"SetDefaultPolicyVersion": {"PolicyArn VersionId", "", setDefaultVersion},
		"DeletePolicyVersion":     {"PolicyArn VersionId", "", deleteVersion},

		"CreateOpenIDConnectProvider":             {"Url", "ClientIDList ThumbprintList Tags", createProvider},
		"GetOpenIDConnectProvider":                {provider.param, "", getProvider},
		"ListOpenIDConnectProviders":              {"", "", listProviders},
		"DeleteOpenIDConnectProvider":             {provider.param, "", provider.delete},
		"AddClientIDToOpenIDConnectProvider":      {provider.param + " ClientID", "", addAudience},
		"RemoveClientIDFromOpenIDConnectProvider": {provider.param + " ClientID", "", removeAudience},
		"UpdateOpenIDConnectProviderThumbprint":   {provider.param + " ThumbprintList", "", updateThumbprints},

		"GetAccountSummary": {"", "", getSummary},

		// Ashlar has none of the resources that the following actions manage. Terraform queries them before it deletes
		// a user or a role.
		"GetLoginProfile":                {"", "UserName", findNoPassword},
		"DeleteLoginProfile":             {"", "UserName", findNoPassword},
		"ListAccountAliases":             {"", paged, listNothing("AccountAliases")},
		"ListInstanceProfiles":           {"", "PathPrefix" + paged, listNothing("InstanceProfiles")},
		"ListInstanceProfilesForRole":    {"RoleName", paged, listNothing("InstanceProfiles")},
		"ListMFADevices":                 {"", "UserName" + paged, listNothing("MFADevices")},
		"ListVirtualMFADevices":          {"", "AssignmentStatus" + paged, listNothing("VirtualMFADevices")},
		"ListSSHPublicKeys":              {"", "UserName" + paged, listNothing("SSHPublicKeys")},
		"ListSigningCertificates":        {"", "UserName" + paged, listNothing("Certificates")},
		"ListServiceSpecificCredentials": {"", "UserName ServiceName AllUsers" + paged, listNothing("ServiceSpecificCredentials")},
	},
	user.actionsOnRights(), group.actionsOnRights(), role.actionsOnRights(),
	user.actionsOnTags(), role.actionsOnTags(), policy.actionsOnTags(), provider.actionsOnTags(),
)

func (k kind) actionsOnRights() map[string]action {
	return map[string]action{
		"Put" + k.noun + "Policy":            {k.param + " PolicyName PolicyDocument", "", k.putInline},
		"Get" + k.noun + "Policy":            {k.param + " PolicyName", "", k.getInline},
		"List" + k.noun + "Policies":         {k.param, paged, k.listInline},
		"Delete" + k.noun + "Policy":         {k.param + " PolicyName", "", k.deleteInline},
		"Attach" + k.noun + "Policy":         {k.param + " PolicyArn", "", k.attach},
		"Detach" + k.noun + "Policy":         {k.param + " PolicyArn", "", k.detach},
		"ListAttached" + k.noun + "Policies": {k.param, "PathPrefix" + paged, k.listAttached},
	}
}

func (k kind) actionsOnTags() map[string]action {
	return map[string]action{
		"Tag" + k.noun:           {k.param + " Tags", "", k.tag},
		"Untag" + k.noun:         {k.param + " TagKeys", "", k.untag},
		"List" + k.noun + "Tags": {k.param, paged, k.listTags},
	}
}

func joinTables(tables ...map[string]action) map[string]action {
	all := map[string]action{}
	for _, table := range tables {
		maps.Copy(all, table)
	}
	return all
}
