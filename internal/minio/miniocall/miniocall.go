// Package miniocall lists the calls of MinIO's admin API that Ashlar serves. A gateway forwards these calls to a
// metaserver, and refuses all others itself.
package miniocall

import "strings"

// Service is the service for which clients sign the calls.
const Service = "s3"

var names = map[string]string{
	"GET info": "ServerInfo",

	"PUT add-user":        "AddUser",
	"GET user-info":       "UserInfo",
	"GET list-users":      "ListUsers",
	"PUT set-user-status": "SetUserStatus",
	"DELETE remove-user":  "RemoveUser",

	"PUT update-group-members": "UpdateGroup",
	"GET group":                "GroupInfo",
	"GET groups":               "ListGroups",
	"PUT set-group-status":     "SetGroupStatus",

	"PUT add-canned-policy":          "AddPolicy",
	"GET info-canned-policy":         "PolicyInfo",
	"GET list-canned-policies":       "ListPolicies",
	"DELETE remove-canned-policy":    "RemovePolicy",
	"POST idp/builtin/policy/attach": "AttachPolicy",
	"POST idp/builtin/policy/detach": "DetachPolicy",
	"PUT set-user-or-group-policy":   "SetPolicy",

	"PUT add-service-account":       "AddServiceAccount",
	"GET info-service-account":      "ServiceAccountInfo",
	"GET list-service-accounts":     "ListServiceAccounts",
	"POST update-service-account":   "UpdateServiceAccount",
	"DELETE delete-service-account": "RemoveServiceAccount",
}

// Find returns the name of a call, or "" if Ashlar does not serve the call.
func Find(method, path string) string {
	call, found := strings.CutPrefix(path, "/minio/admin/v3/")
	if !found {
		return ""
	}
	return names[method+" "+call]
}
