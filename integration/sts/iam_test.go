//go:build scenarios

package sts

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const builtIn = "arn:aws:iam::aws:policy/"

// oddDocument has what URL-encoding or XML could change.
const oddDocument = "{\n\t\"Statement\": [ {\"Effect\": \"Allow\", \"Action\": \"s3:GetObject\", \"Resource\": \"arn:aws:s3:::docs/a+b %20&<ü>/*\"} ]\r\n}\n"

func readIAMReference(t testing.TB, section string) string {
	return strings.TrimPrefix(manual.Section(t, manual.Read(t, "../../docs/reference/iam.md"), section), "\n")
}

// TestIAM runs its parts against one cluster, each as an owner of its own. Together they call every action.
func TestIAM(t *testing.T) {
	w, served := newWorld(t, 1), &sync.Map{}
	parts := []struct {
		owner, grant string
		run          func(*account)
	}{
		{"users", "identity", testIAMUsers},
		{"listings", "identity", testIAMListings},
		{"keys", "identity", testIAMKeys},
		{"groups", "identity", testIAMGroups},
		{"roles", "identity", testIAMRoles},
		{"inline", "identity", testIAMInlinePolicies},
		{"attached", "identity", testIAMAttachedPolicies},
		{"policies", "identity", testIAMPolicies},
		{"versions", "identity", testIAMVersions},
		{"providers", "admin", testIAMProviders},
		{"tags", "admin", testIAMTags},
		{"absent", "identity", testIAMAbsentThings},
		{"parameters", "identity", testIAMParameters},
		{"callers", "identity", testIAMCallers},
		{"neighbors", "identity", testIAMNeighbors},
		{"rest", "identity", testIAMKeepsTheRest},
		{"crowd", "identity", testIAMCrowd},
		{protocol.DefaultOwner, "identity", testIAMChangesHoldAtOnce},
	}
	passed := 0
	for _, part := range parts {
		t.Run(part.owner, func(t *testing.T) {
			a := w.in(t).newAccount(part.owner, part.grant)
			a.served = served
			part.run(a)
			passed++
		})
	}
	table, _, _ := strings.Cut(readIAMReference(t, "Actions"), "| never found")
	for _, match := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(table, -1) {
		if _, ok := served.Load(match[1]); !ok && passed == len(parts) {
			t.Errorf("no test has called %s", match[1])
		}
	}
}

func testIAMUsers(a *account) {
	created := a.create("User", "Ann", "Path", "/staff/")
	a.has(created, "CreateUserResponse/CreateUserResult/User/Arn", a.arn("user/staff/Ann"))
	if _, err := time.Parse(time.RFC3339, created.element("CreateDate")); err != nil {
		a.Error(err)
	}
	a.refuses("EntityAlreadyExists", "CreateUser", "UserName", "Ann", "Path", "/staff/")
	a.refuses("EntityAlreadyExists", "CreateUser", "UserName", "ann")
	a.has(a.must("GetUser", "UserName", "ANN"), "User/UserName", "Ann")
	a.has(a.must("GetUser"), "User/Arn", a.arn("root"))

	key := a.createKey("Ann")
	a.create("User", "bob")
	a.refuses("EntityAlreadyExists", "UpdateUser", "UserName", "Ann", "NewUserName", "Bob")
	a.must("UpdateUser", "UserName", "Ann", "NewUserName", "Anna")
	a.has(a.must("GetUser", "UserName", "Anna"), "User/Path", "/staff/")
	a.must("UpdateUser", "UserName", "Anna", "NewPath", "/")
	renamed := a.must("GetUser", "UserName", "Anna")
	a.has(renamed, "User/Arn", a.arn("user/Anna"))
	a.has(renamed, "User/UserId", created.element("UserId"))
	a.has(a.sts(key, "GetCallerIdentity"), "Arn", a.arn("user/Anna"))
	for _, action := range []string{"GetUser", "UpdateUser", "DeleteUser"} {
		a.refuses("NoSuchEntity", action, "UserName", "Ann")
	}

	a.refuses("DeleteConflict", "DeleteUser", "UserName", "Anna")
	a.must("DeleteAccessKey", "UserName", "Anna", "AccessKeyId", key.ID)
	a.must("DeleteUser", "UserName", "Anna")
	if again := a.create("User", "Anna"); again.element("UserId") == created.element("UserId") {
		a.Error("a new user has the id of a deleted one")
	}
}

func testIAMListings(a *account) {
	for _, noun := range []string{"User", "Group", "Role"} {
		action, path := "List"+noun+"s", noun+"s/member/"+noun+"Name"
		a.lists(path, nil, action)
		for _, one := range [][2]string{{"Ad", "/x/"}, {"ac", "/y/"}, {"Ab", "/x/y/"}, {"aa", "/"}, {"ae", "/y/"}} {
			a.create(noun, one[0], "Path", one[1])
		}
		a.lists(path, []string{"aa", "Ab", "ac", "Ad", "ae"}, action)
		a.lists(path, []string{"Ab", "Ad"}, action, "PathPrefix", "/x")
		a.lists(path, nil, action, "PathPrefix", "/z/")

		marker := a.must(action, "MaxItems", "2").element("Marker")
		a.must("Delete"+noun, noun+"Name", "Ab")
		a.has(a.must(action, "Marker", marker), path, "ac", "Ad", "ae")
	}
	// More users than one response looks at come before this one.
	for i := range 25 {
		a.create("User", fmt.Sprint("many", i))
	}
	a.create("User", "z", "Path", "/z/")
	a.lists("UserName", []string{"z"}, "ListUsers", "PathPrefix", "/z/")

	summary := a.must("GetAccountSummary")
	for key, want := range map[string]string{"Users": "30", "Groups": "4", "Roles": "4", "Policies": "0", "VersionsPerPolicyQuota": "5"} {
		if at := slices.Index(summary.texts("entry/key"), key); at < 0 || summary.texts("entry/value")[at] != want {
			a.Errorf("%s is not %s in %s", key, want, summary.body)
		}
	}
}

func testIAMKeys(a *account) {
	a.refuses("NoSuchEntity", "CreateAccessKey", "UserName", "ann")
	a.refuses("ValidationError", "CreateAccessKey")
	a.create("User", "ann")
	a.create("User", "bob")
	key := a.createKey("ann")
	ids := []string{key.ID, a.createKey("ann").ID, a.createKey("ann").ID}
	slices.Sort(ids)
	a.lists("AccessKeyMetadata/member/AccessKeyId", ids, "ListAccessKeys", "UserName", "ann")
	a.has(a.must("GetAccessKeyLastUsed", "AccessKeyId", key.ID), "UserName", "ann")

	for _, step := range [][2]string{{"Inactive", "InvalidClientTokenId"}, {"Active", "ok"}} {
		a.must("UpdateAccessKey", "UserName", "ann", "AccessKeyId", key.ID, "Status", step[0])
		a.expect(step[0], a.sts(key, "GetCallerIdentity"), step[1])
		listed := a.must("ListAccessKeys", "UserName", "ann")
		if listed.texts("Status")[slices.Index(ids, key.ID)] != step[0] || strings.Contains(listed.body, key.Secret) {
			a.Errorf("after %s: %s", step[0], listed.body)
		}
	}
	a.refuses("ValidationError", "UpdateAccessKey", "UserName", "ann", "AccessKeyId", key.ID, "Status", "off")
	for _, other := range [][2]string{{"bob", key.ID}, {"ann", a.key.ID}, {"ann", "abcdefghijklmnopqrstu"}} {
		a.refuses("NoSuchEntity", "UpdateAccessKey", "UserName", other[0], "AccessKeyId", other[1], "Status", "Inactive")
		a.refuses("NoSuchEntity", "DeleteAccessKey", "UserName", other[0], "AccessKeyId", other[1])
	}
	a.must("DeleteAccessKey", "UserName", "ann", "AccessKeyId", key.ID)
	a.refuses("NoSuchEntity", "DeleteAccessKey", "UserName", "ann", "AccessKeyId", key.ID)
	a.expect("a deleted key", a.sts(key, "GetCallerIdentity"), "InvalidClientTokenId")
}

func testIAMGroups(a *account) {
	id := a.create("Group", "Staff").element("GroupId")
	a.refuses("EntityAlreadyExists", "CreateGroup", "GroupName", "staff")
	a.create("Group", "all")
	for _, name := range []string{"ann", "bob", "cy"} {
		a.create("User", name)
		a.must("AddUserToGroup", "GroupName", "staff", "UserName", name)
	}
	a.must("AddUserToGroup", "GroupName", "STAFF", "UserName", "ann")
	a.must("AddUserToGroup", "GroupName", "all", "UserName", "ann")
	a.refuses("NoSuchEntity", "AddUserToGroup", "GroupName", "none", "UserName", "ann")
	a.refuses("NoSuchEntity", "AddUserToGroup", "GroupName", "all", "UserName", "none")

	a.must("UpdateGroup", "GroupName", "staff", "NewGroupName", "Crew", "NewPath", "/ship/")
	a.has(a.must("GetGroup", "GroupName", "crew"), "Group/GroupId", id)
	a.lists("Groups/member/Arn", []string{a.arn("group/all"), a.arn("group/ship/Crew")}, "ListGroupsForUser", "UserName", "ann")
	members := a.readPages("Users/member/UserName", "1", "GetGroup", "GroupName", "crew")
	if slices.Sort(members); !slices.Equal(members, []string{"ann", "bob", "cy"}) {
		a.Errorf("the members are %q", members)
	}

	a.refuses("DeleteConflict", "DeleteGroup", "GroupName", "crew")
	a.refuses("DeleteConflict", "DeleteUser", "UserName", "bob")
	for _, name := range []string{"ann", "bob", "cy", "cy"} {
		a.must("RemoveUserFromGroup", "GroupName", "crew", "UserName", name)
	}
	a.must("DeleteGroup", "GroupName", "crew")
	a.lists("GroupName", []string{"all"}, "ListGroupsForUser", "UserName", "ann")
}

func testIAMRoles(a *account) {
	a.create("User", "ann")
	key, trust := a.createKey("ann"), a.trustPolicy("user/ann")+"\n"
	created := a.create("Role", "ci", "Path", "/jobs/", "Description", "a & b")
	a.has(created, "Role/Arn", a.arn("role/jobs/ci"))
	a.has(created, "Role/MaxSessionDuration", "3600")
	assume := func() response {
		return a.sts(key, "AssumeRole", "RoleArn", created.element("Arn"), "DurationSeconds", "7200")
	}
	a.expect("without trust", assume(), "AccessDenied")
	a.must("UpdateAssumeRolePolicy", "RoleName", "ci", "PolicyDocument", trust)
	a.expect("too long", assume(), "ValidationError")
	a.has(a.must("UpdateRole", "RoleName", "ci", "MaxSessionDuration", "7200"), "UpdateRoleResult", "")
	a.expect("with trust", assume(), "ok")

	got := a.must("GetRole", "RoleName", "CI")
	a.hasDocument(got, "AssumeRolePolicyDocument", trust)
	a.has(got, "Role/Description", "a & b")
	got = a.must("UpdateRoleDescription", "RoleName", "ci", "Description", "")
	a.has(got, "Role/Description")
	a.has(got, "Role/MaxSessionDuration", "7200")

	a.refuses("ValidationError", "UpdateRole", "RoleName", "ci", "MaxSessionDuration", "43201")
	a.refuses("MalformedPolicyDocument", "UpdateAssumeRolePolicy", "RoleName", "ci", "PolicyDocument", oddDocument)
	a.refuses("MalformedPolicyDocument", "CreateRole", "RoleName", "other", "AssumeRolePolicyDocument", "{")
	a.refuses("EntityAlreadyExists", "CreateRole", "RoleName", "Ci", "AssumeRolePolicyDocument", trust)
	a.must("DeleteRole", "RoleName", "ci")
	a.expect("deleted", assume(), "AccessDenied")
}

func testIAMInlinePolicies(a *account) {
	for _, noun := range []string{"User", "Group", "Role"} {
		param, put, get, remove := noun+"Name", "Put"+noun+"Policy", "Get"+noun+"Policy", "Delete"+noun+"Policy"
		a.refuses("NoSuchEntity", put, param, "x", "PolicyName", "p", "PolicyDocument", oddDocument)
		a.create(noun, "x")
		for _, name := range []string{"b", "C", "a"} {
			a.must(put, param, "x", "PolicyName", name, "PolicyDocument", allowing("s3:*", "docs"))
		}
		a.must(put, param, "x", "PolicyName", "b", "PolicyDocument", oddDocument)
		for _, bad := range []string{"{", allowing("iam:CreateUser", "docs"), a.trustPolicy("root")} {
			a.refuses("MalformedPolicyDocument", put, param, "x", "PolicyName", "b", "PolicyDocument", bad)
		}
		got := a.must(get, param, "x", "PolicyName", "B")
		a.has(got, param, "x")
		a.hasDocument(got, "PolicyDocument", oddDocument)
		a.lists("PolicyNames/member", []string{"a", "b", "C"}, "List"+noun+"Policies", param, "x")
		a.refuses("DeleteConflict", "Delete"+noun, param, "x")
		a.must(remove, param, "x", "PolicyName", "b")
		a.refuses("NoSuchEntity", remove, param, "x", "PolicyName", "b")
		a.refuses("NoSuchEntity", get, param, "x", "PolicyName", "b")
		a.lists("PolicyNames/member", []string{"a", "C"}, "List"+noun+"Policies", param, "x")
	}
}

func testIAMAttachedPolicies(a *account) {
	own, nouns := a.createPolicy("own", oddDocument, "Path", "/team/"), []string{"User", "Group", "Role"}
	for _, noun := range nouns {
		param, list := noun+"Name", "ListAttached"+noun+"Policies"
		a.create(noun, "x")
		a.refuses("NoSuchEntity", "Detach"+noun+"Policy", param, "x", "PolicyArn", own)
		for _, arn := range []string{builtIn + "readonly", own, own} {
			a.must("Attach"+noun+"Policy", param, "x", "PolicyArn", arn)
		}
		a.lists("AttachedPolicies/member/PolicyArn", []string{own, builtIn + "readonly"}, list, param, "x")
		a.lists("PolicyName", []string{"own"}, list, param, "x", "PathPrefix", "/team/")
		a.refuses("DeleteConflict", "Delete"+noun, param, "x")
	}
	for _, wrong := range []string{builtIn + "AdministratorAccess", builtIn + "team/own", a.arn("policy/own"), a.arn("policy/readonly")} {
		a.refuses("NoSuchEntity", "AttachUserPolicy", "UserName", "x", "PolicyArn", wrong)
	}
	a.create("User", "without")
	for _, arn := range []string{own, builtIn + "readonly"} {
		a.has(a.must("GetPolicy", "PolicyArn", arn), "AttachmentCount", "3")
		for _, noun := range nouns {
			a.lists("Policy"+noun+"s/member/"+noun+"Name", []string{"x"}, "ListEntitiesForPolicy", "PolicyArn", arn)
		}
		a.lists("UserName", nil, "ListEntitiesForPolicy", "PolicyArn", arn, "EntityFilter", "Role")
		a.lists("RoleName", []string{"x"}, "ListEntitiesForPolicy", "PolicyArn", arn, "EntityFilter", "Role")
		a.lists("RoleName", nil, "ListEntitiesForPolicy", "PolicyArn", arn, "PolicyUsageFilter", "PermissionsBoundary")
	}
	a.lists("PolicyName", []string{"readonly", "own"}, "ListPolicies", "OnlyAttached", "true")
	for _, noun := range nouns {
		a.refuses("DeleteConflict", "DeletePolicy", "PolicyArn", own)
		a.must("Detach"+noun+"Policy", noun+"Name", "x", "PolicyArn", own)
	}
	a.must("DeletePolicy", "PolicyArn", own)
}

func testIAMPolicies(a *account) {
	arn := a.createPolicy("b", oddDocument, "Path", "/team/", "Description", "for the team")
	a.createPolicy("A", oddDocument)
	a.createPolicy("c", oddDocument)
	got := a.must("GetPolicy", "PolicyArn", "arn:aws:iam::"+a.owner+":policy/team/b")
	for path, want := range map[string]string{"Arn": arn, "Description": "for the team", "DefaultVersionId": "v1", "AttachmentCount": "0"} {
		a.has(got, "Policy/"+path, want)
	}
	for _, name := range []string{"B", "readonly"} {
		a.refuses("EntityAlreadyExists", "CreatePolicy", "PolicyName", name, "PolicyDocument", oddDocument)
	}
	a.refuses("MalformedPolicyDocument", "CreatePolicy", "PolicyName", "d", "PolicyDocument", "[]")

	own := []string{"A", "b", "c"}
	a.lists("Policies/member/PolicyName", append(access.BuiltinPolicies(), own...), "ListPolicies")
	a.lists("PolicyName", own, "ListPolicies", "Scope", "Local")
	a.lists("PolicyName", access.BuiltinPolicies(), "ListPolicies", "Scope", "AWS")
	a.lists("Arn", []string{arn}, "ListPolicies", "PathPrefix", "/team/")

	text, _ := access.BuiltinPolicy("readonly")
	version := a.must("GetPolicy", "PolicyArn", builtIn+"readonly").element("DefaultVersionId")
	a.hasDocument(a.must("GetPolicyVersion", "PolicyArn", builtIn+"readonly", "VersionId", version), "Document", text)
	a.refuses("UnmodifiableEntity", "DeletePolicy", "PolicyArn", builtIn+"readonly")
	a.refuses("UnmodifiableEntity", "CreatePolicyVersion", "PolicyArn", builtIn+"readonly", "PolicyDocument", oddDocument)
}

func testIAMVersions(a *account) {
	arn := a.createPolicy("p", allowing("s3:*", "docs"))
	for _, want := range []string{"v2", "v3", "v4", "v5"} {
		isDefault := fmt.Sprint(want == "v3")
		got := a.must("CreatePolicyVersion", "PolicyArn", arn, "PolicyDocument", oddDocument, "SetAsDefault", isDefault)
		a.has(got, "PolicyVersion/VersionId", want)
		a.has(got, "PolicyVersion/IsDefaultVersion", isDefault)
		a.has(got, "CreateDate", a.must("GetPolicyVersion", "PolicyArn", arn, "VersionId", want).element("CreateDate"))
	}
	a.refuses("LimitExceeded", "CreatePolicyVersion", "PolicyArn", arn, "PolicyDocument", oddDocument)
	a.refuses("DeleteConflict", "DeletePolicyVersion", "PolicyArn", arn, "VersionId", "v3")
	a.must("DeletePolicyVersion", "PolicyArn", arn, "VersionId", "v5")
	for _, action := range []string{"GetPolicyVersion", "SetDefaultPolicyVersion", "DeletePolicyVersion"} {
		a.refuses("NoSuchEntity", action, "PolicyArn", arn, "VersionId", "v5")
	}
	a.refuses("MalformedPolicyDocument", "CreatePolicyVersion", "PolicyArn", arn, "PolicyDocument", "{}")
	a.must("CreatePolicyVersion", "PolicyArn", arn, "PolicyDocument", oddDocument)
	a.lists("Versions/member/VersionId", []string{"v6", "v4", "v3", "v2", "v1"}, "ListPolicyVersions", "PolicyArn", arn)
	a.must("SetDefaultPolicyVersion", "PolicyArn", arn, "VersionId", "v2")
	a.has(a.must("GetPolicy", "PolicyArn", arn), "DefaultVersionId", "v2")
	a.hasDocument(a.must("GetPolicyVersion", "PolicyArn", arn, "VersionId", "v2"), "Document", oddDocument)
	for _, version := range []string{"v1", "v3", "v4", "v6"} {
		a.refuses("DeleteConflict", "DeletePolicy", "PolicyArn", arn)
		a.must("DeletePolicyVersion", "PolicyArn", arn, "VersionId", version)
	}
	a.must("DeletePolicy", "PolicyArn", arn)
	a.refuses("NoSuchEntity", "GetPolicy", "PolicyArn", arn)
}

// Nothing contacts an issuer before a token of it arrives.
const issuerName, providerParam = "127.0.0.1:1/realms/shop", "OpenIDConnectProviderArn"

func testIAMProviders(a *account) {
	arn, create := a.arn("oidc-provider/"+issuerName), []string{"Url", "https://" + issuerName, "ClientIDList.member.1", "a", "ClientIDList.member.2", "b"}
	manager := a.newAccount(a.owner, "identity")
	manager.refuses("AccessDenied", "CreateOpenIDConnectProvider", create...)
	a.has(a.must("CreateOpenIDConnectProvider", create...), providerParam, arn)
	a.refuses("EntityAlreadyExists", "CreateOpenIDConnectProvider", create...)
	a.refuses("ValidationError", "CreateOpenIDConnectProvider", "Url", issuerName)
	manager.refuses("AccessDenied", "AddClientIDToOpenIDConnectProvider", providerParam, arn, "ClientID", "c")
	manager.refuses("AccessDenied", "DeleteOpenIDConnectProvider", providerParam, arn)

	for _, id := range []string{"c", "c"} {
		a.must("AddClientIDToOpenIDConnectProvider", providerParam, arn, "ClientID", id)
	}
	a.must("RemoveClientIDFromOpenIDConnectProvider", providerParam, arn, "ClientID", "a")
	a.must("UpdateOpenIDConnectProviderThumbprint", providerParam, arn, "ThumbprintList.member.1", strings.Repeat("0", 40))
	got := manager.must("GetOpenIDConnectProvider", providerParam, arn)
	a.has(got, "Url", "https://"+issuerName)
	a.has(got, "ClientIDList/member", "b", "c")
	a.has(got, "ThumbprintList/member", strings.Repeat("0", 40))

	// The command gives a provider any name, and settings that IAM lacks.
	secret := "client secret"
	named, err := a.admin.PutIdentity(a.Context(), &pb.IdentityPutRequest{ClientSecret: &secret, Identity: &pb.Identity{
		Kind: identities.Provider, Owner: a.owner, Name: "office", Provider: &pb.Provider{Issuer: "https://127.0.0.1:2/", Audiences: []string{"a"}, ClientId: "console"},
	}})
	a.noError(err)
	a.has(a.must("ListOpenIDConnectProviders"), "OpenIDConnectProviderList/member/Arn", arn, a.arn("oidc-provider/127.0.0.1:2"))
	a.must("AddClientIDToOpenIDConnectProvider", providerParam, a.arn("oidc-provider/127.0.0.1:2"), "ClientID", "b")
	office, err := a.admin.Identity(a.Context(), identities.Ref(named.GetIdentity()))
	if p := office.GetProvider(); err != nil || len(p.GetAudiences()) != 2 || p.GetClientId() != "console" || !p.GetHasClientSecret() {
		a.Errorf("the provider is %v: %v", p, err)
	}
	a.put(&pb.Identity{Kind: identities.Group, Owner: a.owner, Name: "staff", Mirror: &pb.Mirror{Provider: "office", Group: "staff"}})
	a.put(&pb.Identity{Kind: identities.User, Owner: a.owner, Name: "ann", Account: &pb.Account{Provider: "office", Subject: "1", ClaimedGroups: []string{"staff"}}})
	a.has(a.must("GetGroup", "GroupName", "staff"), "UserName", "ann")
	a.has(a.must("ListGroupsForUser", "UserName", "ann"), "GroupName", "staff")
	a.refuses("UnmodifiableEntity", "RemoveUserFromGroup", "GroupName", "staff", "UserName", "ann")
	a.refuses("DeleteConflict", "DeleteOpenIDConnectProvider", providerParam, a.arn("oidc-provider/127.0.0.1:2"))

	withoutPort := a.must("CreateOpenIDConnectProvider", "Url", "https://localhost/shop/", "ClientIDList.member.1", "a").element(providerParam)
	a.has(a.must("GetOpenIDConnectProvider", providerParam, withoutPort), "Url", "localhost/shop/")

	a.must("DeleteOpenIDConnectProvider", providerParam, arn)
	a.refuses("NoSuchEntity", "GetOpenIDConnectProvider", providerParam, arn)
}

func testIAMTags(a *account) {
	tags := func(pairs ...string) (params []string) {
		for i := 0; i < len(pairs); i += 2 {
			params = append(params, fmt.Sprintf("Tags.member.%d.Key", i/2+1), pairs[i], fmt.Sprintf("Tags.member.%d.Value", i/2+1), pairs[i+1])
		}
		return params
	}
	first := func() []string { return tags("team", "a", "empty", "") }
	provider := a.must("CreateOpenIDConnectProvider", append(first(), "Url", "https://"+issuerName, "ClientIDList.member.1", "a")...).element(providerParam)
	for _, one := range []struct{ noun, param, name string }{
		{"User", "UserName", a.create("User", "x", first()...).element("UserName")},
		{"Role", "RoleName", a.create("Role", "x", first()...).element("RoleName")},
		{"Policy", "PolicyArn", a.createPolicy("x", oddDocument, first()...)},
		{"OpenIDConnectProvider", providerParam, provider},
	} {
		a.has(a.must("Get"+one.noun, one.param, one.name), "Tags/member/Key", "team", "empty")
		a.must("Tag"+one.noun, append(tags("team", "b c", "cost", "1", "old", "1"), one.param, one.name)...)
		a.must("Untag"+one.noun, one.param, one.name, "TagKeys.member.1", "old", "TagKeys.member.2", "missing")
		a.lists("Tags/member/Value", []string{"1", "", "b c"}, "List"+one.noun+"Tags", one.param, one.name)
	}
	a.must("TagUser", append(tags("TEAM", "d"), "UserName", "x")...)
	a.lists("Key", []string{"TEAM", "cost", "empty"}, "ListUserTags", "UserName", "x")
	a.must("TagUser", "UserName", "x", "Tags", "")
	a.refuses("ValidationError", "TagUser", append(tags("k", "1", "K", "2"), "UserName", "x")...)
	var many []string
	for i := range protocol.MaxIdentityTags {
		many = append(many, fmt.Sprint(i), "")
	}
	a.refuses("LimitExceeded", "TagUser", append(tags(many...), "UserName", "x")...)
}

func testIAMAbsentThings(a *account) {
	a.create("User", "x")
	a.create("Role", "x")
	for _, one := range [][3]string{
		{"ListAccountAliases", "AccountAliases", "Marker"},
		{"ListInstanceProfiles", "InstanceProfiles", "Marker"},
		{"ListVirtualMFADevices", "VirtualMFADevices", "Marker"},
		{"ListInstanceProfilesForRole", "InstanceProfiles", "RoleName"},
		{"ListMFADevices", "MFADevices", "UserName"},
		{"ListSSHPublicKeys", "SSHPublicKeys", "UserName"},
		{"ListSigningCertificates", "Certificates", "UserName"},
		{"ListServiceSpecificCredentials", "ServiceSpecificCredentials", "UserName"},
	} {
		got := a.must(one[0], one[2], "x")
		a.has(got, one[1], "")
		a.has(got, "member")
		if one[2] != "Marker" {
			a.refuses("NoSuchEntity", one[0], one[2], "none")
		}
	}
	a.refuses("NoSuchEntity", "GetLoginProfile", "UserName", "x")
	a.refuses("NoSuchEntity", "DeleteLoginProfile", "UserName", "x")
}

func testIAMParameters(a *account) {
	for _, c := range []struct{ code, says, request string }{
		{"InvalidAction", "docs/reference/iam.md", "CreateInstanceProfile"},
		{"InvalidAction", "docs/reference/iam.md", "a<b"},
		{"InvalidAction", "OIDC provider", "CreateLoginProfile UserName x"},
		{"InvalidAction", "Deny", "PutUserPermissionsBoundary UserName x"},
		{"InvalidAction", "ashlar key can", "SimulatePrincipalPolicy"},
		{"ValidationError", "Deny", "CreateUser UserName x PermissionsBoundary " + builtIn + "readonly"},
		{"ValidationError", "Colour", "CreateUser UserName x Colour red"},
		{"ValidationError", "Tags.1.Key", "CreateUser UserName x Tags.1.Key k"},
		{"ValidationError", "Tags.member.1", "CreateUser UserName x Tags k"},
		{"ValidationError", "Value", "CreateUser UserName x Tags.member.1.Key k"},
		{"ValidationError", "UserName is missing", "CreateUser"},
		{"ValidationError", "TagKeys is missing", "UntagUser UserName x"},
		{"ValidationError", "letters", "CreateUser UserName a/b"},
		{"ValidationError", "slash", "CreateUser UserName x Path a"},
		{"ValidationError", "MaxItems", "ListUsers MaxItems 1001"},
		{"ValidationError", "Marker", "ListUsers Marker !"},
		{"ValidationError", "Local", "ListPolicies Scope mine"},
		{"ValidationError", ":policy/NAME", "GetPolicy PolicyArn readonly"},
		{"ValidationError", ":policy/NAME", "GetPolicy PolicyArn " + a.arn("user/x")},
	} {
		words := strings.Fields(c.request)
		if got := a.refuses(c.code, words[0], words[1:]...); !strings.Contains(got.element("Message"), c.says) {
			a.Errorf("%s: the message lacks %q: %s", c.request, c.says, got.body)
		}
	}
	a.lists("UserName", nil, "ListUsers")
}

func testIAMCallers(a *account) {
	a.put(&pb.Identity{Kind: identities.User, Owner: a.owner, Name: "boss", Grants: a.grants("identity")})
	a.put(&pb.Identity{Kind: identities.Role, Owner: a.owner, Name: "boss", Grants: a.grants("identity"), TrustPolicy: a.trustPolicy("user/boss")})
	boss := a.as(a.createKey("boss"))
	a.has(boss.must("GetUser"), "User/Arn", a.arn("user/boss"))
	a.has(boss.must("CreateAccessKey"), "AccessKey/UserName", "boss")
	role := a.as(a.session(a.sts(boss.key, "AssumeRole", "RoleArn", a.arn("role/boss"), "RoleSessionName", "job")))
	role.create("User", "ann")
	role.refuses("ValidationError", "GetUser")
	a.expectLogged(s3.Served{Operation: "CreateUser", KeyID: role.key.ID, Parent: "role/boss", Session: "job"})
	audit, err := a.admin.Audit(a.Context(), &pb.AuditRequest{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_IDENTITY_CREATED}})
	a.noError(err)
	if !slices.ContainsFunc(audit.GetRows(), func(row *pb.AuditRow) bool {
		return row.GetIdentity().GetName() == "ann" && row.GetActor().GetParent() == "role/boss" && row.GetActor().GetSession() == "job"
	}) {
		a.Errorf("the audit log does not say who has created the user: %v", audit)
	}

	a.must("AttachUserPolicy", "UserName", "ann", "PolicyArn", builtIn+"AmazonS3FullAccess")
	table, _, _ := strings.Cut(readIAMReference(a, "Actions"), "\n\n")
	for _, key := range []credentials{
		a.createKey("ann"), a.gatewayKey, a.newAccount(a.owner, "all,configure:*").key,
		a.session(a.sts(boss.key, "AssumeRole", "Policy", allowing("s3:*", "*"))),
		a.newKey(&pb.KeyCreateRequest{Owner: a.owner, User: "boss", Grants: a.grants("all:*")}),
	} {
		for _, match := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(table, -1) {
			a.as(key).refuses("AccessDenied", match[1])
		}
	}
	a.as(credentials{ID: a.key.ID, Secret: "wrong"}).refuses("SignatureDoesNotMatch", "ListUsers")
}

// testIAMNeighbors: not even an operator reaches another owner.
func testIAMNeighbors(a *account) {
	a.create("User", "ann")
	a.create("User", "bob")
	key, policy := a.createKey("ann"), a.createPolicy("p", oddDocument)
	a.must("AttachUserPolicy", "UserName", "ann", "PolicyArn", builtIn+"writeonly")
	marker := a.must("ListUsers", "MaxItems", "1").element("Marker")
	for _, other := range []*account{a.newAccount("neighbors-a", "identity"), a.newAccount("neighbors-b", "admin"), a.newAccount("neighborz", "identity")} {
		other.lists("UserName", nil, "ListUsers")
		other.has(other.must("ListUsers", "Marker", marker), "UserName")
		other.lists("UserName", nil, "ListEntitiesForPolicy", "PolicyArn", builtIn+"writeonly")
		other.has(other.must("GetPolicy", "PolicyArn", builtIn+"writeonly"), "AttachmentCount", "0")
		other.refuses("NoSuchEntity", "GetUser", "UserName", "ann")
		other.create("User", "ann")
		other.createPolicy("p", oddDocument)
		other.refuses("NoSuchEntity", "GetPolicy", "PolicyArn", policy)
		other.refuses("NoSuchEntity", "AttachUserPolicy", "UserName", "ann", "PolicyArn", policy)
		other.refuses("NoSuchEntity", "DeleteAccessKey", "UserName", "ann", "AccessKeyId", key.ID)
		for _, id := range []string{key.ID, a.key.ID, "abcdefghijklmnopqrstu"} {
			other.has(other.refuses("NoSuchEntity", "GetAccessKeyLastUsed", "AccessKeyId", id), "Message", fmt.Sprintf("no user has the access key %q", id))
		}
	}
	a.expect("the key of the neighbor", a.sts(key, "GetCallerIdentity"), "ok")
}

func testIAMKeepsTheRest(a *account) {
	ref := a.put(&pb.Identity{Kind: identities.User, Owner: a.owner, Name: "ann", Description: "left", Disabled: true, Grants: a.grants("read:docs")})
	a.refuses("AccessDenied", "UpdateUser", "UserName", "ann", "NewUserName", "anna") // an operator has disabled her
	a.must("UpdateUser", "UserName", "ann", "NewPath", "/former/")
	a.must("PutUserPolicy", "UserName", "ann", "PolicyName", "p", "PolicyDocument", oddDocument)
	got, err := a.admin.Identity(a.Context(), ref)
	a.noError(err)
	if got.GetPath() != "/former/" || got.GetInlinePolicies()[0].GetDocument() != oddDocument || !got.GetDisabled() || got.GetDescription() != "left" || len(got.GetGrants()) != 1 {
		a.Errorf("the user is %v", got)
	}
}

// testIAMCrowd changes one role ten times at once, as Terraform does.
func testIAMCrowd(a *account) {
	a.create("Role", "x")
	var names []string
	var all sync.WaitGroup
	for i := range 10 {
		name := fmt.Sprint("p", i)
		names = append(names, name)
		all.Go(func() {
			a.expect(name, a.call("PutRolePolicy", "RoleName", "x", "PolicyName", name, "PolicyDocument", oddDocument), "ok")
		})
	}
	all.Wait()
	a.lists("PolicyNames/member", names, "ListRolePolicies", "RoleName", "x")
}

func testIAMChangesHoldAtOnce(a *account) {
	a.create("User", "ann")
	a.create("Group", "staff")
	key, arn := a.createKey("ann"), a.createPolicy("p", allowing("s3:GetObject", "docs/a/*"))
	for _, step := range []struct {
		rights  string
		request []string
	}{
		{"", []string{"AttachGroupPolicy", "GroupName", "staff", "PolicyArn", arn}},
		{"a", []string{"AddUserToGroup", "GroupName", "staff", "UserName", "ann"}},
		{"a", []string{"CreatePolicyVersion", "PolicyArn", arn, "PolicyDocument", allowing("s3:*", "docs/b/*")}},
		{"bB", []string{"SetDefaultPolicyVersion", "PolicyArn", arn, "VersionId", "v2"}},
		{"bAB", []string{"PutUserPolicy", "UserName", "ann", "PolicyName", "p", "PolicyDocument", allowing("s3:PutObject", "docs/a/*")}},
		{"A", []string{"RemoveUserFromGroup", "GroupName", "staff", "UserName", "ann"}},
		{"", []string{"DeleteUserPolicy", "UserName", "ann", "PolicyName", "p"}},
	} {
		a.must(step.request[0], step.request[1:]...)
		a.expectRights("after "+step.request[0], key, step.rights)
	}
}
