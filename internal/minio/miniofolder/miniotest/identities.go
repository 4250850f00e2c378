package miniotest

import (
	"net/http"
	"os"
	"path/filepath"
)

// Keys are the access keys that WriteHistory creates. The secret of each is the key with "-secret" appended.
//
//	alice       a user with the policy readwrite
//	bob         a user who may read the bucket plain, as a member of the group readers
//	carol       a disabled user with the policy readonly
//	alice-all   a service account with all rights of alice
//	alice-read  a service account of alice that may only read the bucket plain
//	owner-all   a service account of root
var Keys = []string{"alice", "bob", "carol", "alice-all", "alice-read", "owner-all"}

const readPlain = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:GetObject"],"Resource":["arn:aws:s3:::plain/*"]}]}`

func (s *Server) createIdentities() {
	admin := func(call, body string) { s.Do(http.MethodPut, "minio/admin/v3/"+call, []byte(body)) }
	for _, user := range Keys[:3] {
		s.MC("admin", "user", "add", "m", user, user+"-secret")
	}
	admin("add-canned-policy?name=read-plain", readPlain)
	admin("update-group-members", `{"group":"readers","members":["bob"]}`)
	admin("set-user-or-group-policy?policyName=read-plain&userOrGroup=readers&isGroup=true", "")
	admin("set-user-or-group-policy?policyName=readwrite&userOrGroup=alice&isGroup=false", "")
	admin("set-user-or-group-policy?policyName=readonly&userOrGroup=carol&isGroup=false", "")
	admin("set-user-status?accessKey=carol&status=disabled", "")
	check(s.t, os.WriteFile(filepath.Join(s.home, "policy.json"), []byte(readPlain), 0o600))
	addAccount := func(parent, key string, flags ...string) {
		s.MC(append([]string{"admin", "user", "svcacct", "add", "m", parent, "--access-key", key, "--secret-key", key + "-secret"}, flags...)...)
	}
	addAccount("alice", "alice-all")
	addAccount("alice", "alice-read", "--policy", "policy.json", "--name", "reports")
	addAccount(RootUser, "owner-all")
}

// ExportIdentities returns the zip file of `mc admin cluster iam export`.
func (s *Server) ExportIdentities() []byte {
	_, archive := s.Do(http.MethodGet, "minio/admin/v3/export-iam", nil)
	return archive
}
