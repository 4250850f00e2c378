//go:build scenarios

package sts

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const mcScript = `
login() { export "MC_HOST_$1=http://$2:$3@${AWS_ENDPOINT_URL#http://}"; }
fails() { if "${@:2}" > error 2>&1; then false; fi; cat error; grep -i "$1" error; }
login root "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
login app app password
mc admin info root
mc admin info root --json | grep '"objects":{"count":2}'
for twice in 1 2; do
  mc admin user add root app password
  mc admin policy attach root readwrite --user app
done
[ "$(mc cat app/docs/b/1)" = b/1 ]
fails 'grant identity' mc admin user add app other password
mc admin policy create root folder folder.json
mc admin policy info root folder | grep GetObjectVersion
mc admin policy list root | grep folder
mc admin policy attach root folder --user app
mc admin policy detach root readwrite --user app
mc admin user info root app | grep 'PolicyName: folder$'
mc admin user list root | grep 'enabled *app *folder'
mc cat app/docs/a/1
fails 'permissions\|denied' mc cat app/docs/b/1
fails 'does not exist' mc admin policy attach root diagnostics --group staff
mc admin policy attach root readwrite --group staff
mc admin user info root ann | grep staff

mc admin user svcacct add root app --access-key job --secret-key password --name nightly --description 'for the job'
mc admin user svcacct list root app | grep job
mc admin user svcacct info root job | grep 'ParentUser: app'
login job job password
mc cat job/docs/a/1
mc admin accesskey create root --access-key ci1 --secret-key password --policy folder.json --expiry-duration 1h
login ci ci1 password
mc cat ci/docs/a/1
fails 'permissions\|denied' mc cat ci/docs/b/1
mc admin user svcacct rm root ci1
fails . mc cat ci/docs/a/1

mc admin user svcacct disable root job
fails 'only enables or disables' mc admin user svcacct edit root job --secret-key other-secret
fails . mc cat job/docs/a/1
mc admin user svcacct info root job | grep 'Status: off'
mc admin accesskey enable root job
mc cat job/docs/a/1
fails 'does not exist' mc admin user svcacct disable root app

fails 'does not exist' mc admin group add root team app nobody
[ "$(mc admin group list root)" = staff ]
mc admin group add root team app ann
mc admin group add root team app
mc admin policy list root | grep consoleAdmin
mc admin policy info root consoleAdmin | grep -F 's3:*'
mc admin policy attach root consoleAdmin --group team
mc cat job/docs/b/1
fails 'not even consoleAdmin' mc admin user list app
mc admin group disable root team
mc admin group info root team | grep 'Status: disabled'
fails 'permissions\|denied' mc cat job/docs/a/1
fails 'permissions\|denied' mc ls app
mc admin group enable root team
mc cat job/docs/b/1
fails 'not empty' mc admin group remove root team
mc admin group remove root team app ann
fails 'permissions\|denied' mc cat app/docs/b/1
mc admin group remove root team
fails 'does not exist' mc admin group info root team

mc admin user disable root app
fails . mc cat job/docs/a/1
mc admin user remove root app
fails 'does not exist' mc admin user info root app
mc admin policy remove root folder
fails 'ashlar group' mc admin accesskey list root
`

// newMinIORoot returns an admin key at a gateway with an operator's login.
func newMinIORoot(t *testing.T, metaservers int) *account {
	w := newWorld(t, metaservers)
	w.server = w.serve(w.cluster.Client())
	return w.newAccount(protocol.DefaultOwner, "admin")
}

func TestMinIOAdminWithMC(t *testing.T) {
	tier.Need(t, tier.Full)
	a, dir := newMinIORoot(t, 3), t.TempDir()
	if out, err := a.runScript(dir, "mc --version"); err != nil {
		lackCondaTool(t, "mc", out)
	}
	a.put(&pb.Identity{Kind: identities.Group, Name: "staff"})
	a.put(&pb.Identity{Kind: identities.User, Name: "ann", Groups: []string{"staff"}})
	a.noError(os.WriteFile(filepath.Join(dir, "folder.json"), []byte(minioPolicy("s3:GetObject", "docs/a/*")), 0o600))
	a.mustRun(dir, mcScript)

	log, err := a.admin.Audit(t.Context(), &pb.AuditRequest{})
	a.noError(err)
	for _, name := range []string{"app", "folder", "job", "team"} {
		if !slices.ContainsFunc(log.Rows, func(r *pb.AuditRow) bool {
			return r.ByKey == a.key.ID && (r.Key == name || r.Identity.GetName() == name)
		}) {
			t.Errorf("the audit log does not say that %s has changed %s", a.key.ID, name)
		}
	}
}

func minioPolicy(action, resource string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":%q,"Resource":"arn:aws:s3:::%s"}]}`, action, resource)
}

const minioPyScript = `python3 - <<'END'
import json, os
from minio import MinioAdmin
from minio.credentials import StaticProvider
from minio.error import MinioAdminException

def connect(*key):
    return MinioAdmin(endpoint=os.environ["AWS_ENDPOINT_URL"][7:], credentials=StaticProvider(*key), secure=False)
def fails(why, call, *args, **named):
    try:
        call(*args, **named)
    except MinioAdminException as e:
        assert why in str(e), e
    else:
        raise AssertionError(why)
def policy(action):
    return {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": [action], "Resource": ["arn:aws:s3:::docs/a/*"]}]}

me = os.environ["AWS_ACCESS_KEY_ID"]
root, manager = connect(me, os.environ["AWS_SECRET_ACCESS_KEY"]), connect(*os.environ["MANAGER"].split())
assert json.loads(root.info())["usage"]["size"] == 6
root.user_add("app", "removed-secret")
root.user_remove("app")
root.user_add("app", "replaced-secret")
root.user_add("app", "password")
root.policy_add("folder", policy=policy("s3:GetObject"))
root.policy_set("readonly,writeonly", user="app")
assert json.loads(manager.attach_policy(["folder", "readonly"], user="app"))["policiesAttached"] == ["folder"]
root.detach_policy(["readonly", "writeonly"], user="app")
root.policy_add("folder", policy=policy("s3:*"))
assert json.loads(root.policy_info("folder")) == json.loads(root.policy_list())["folder"]
assert json.loads(root.user_info("app"))["policyName"] == "folder"

drawn = json.loads(root.add_service_account())["credentials"]["accessKey"]
root.delete_service_account(drawn)
root.add_service_account(access_key="job", secret_key="password", policy=policy("s3:GetObject"), description="long " * 8000)
assert [k["accessKey"] for k in json.loads(root.list_service_account(me))["accounts"]] == ["job"]
assert not json.loads(root.get_service_account("job"))["impliedPolicy"]

fails("SignatureDoesNotMatch", connect(me, "wrong-secret").user_list)
fails("grant admin", manager.user_add, "other", "password")
fails("AccessDenied", manager.info)
fails("does not belong", root.user_add, "job", "password")
fails("only in case", root.user_add, "App", "password")
fails("secret", root.user_add, "short", "x")
fails("NoSuchUser", root.user_remove, "App")
fails("NoSuchPolicy", root.policy_set, "missing", user="app")
fails("AlreadyApplied", root.attach_policy, ["folder"], user="app")
fails("Conflict", root.policy_remove, "folder")
fails("built in", root.policy_add, "readonly", policy=policy("s3:*"))
fails("cannot be translated", root.policy_add, "ops", policy=policy("admin:*"))
fails("another secret", root.add_service_account, access_key="job", secret_key="other-secret")
fails("expiration", root.add_service_account, expiration="2001-01-01T00:00:00Z")
fails("does not exist", root.delete_service_account, me)
assert sorted(name for name in json.loads(root.user_list()) if not name.isdigit()) == ["app", "minio-root"]
END`

func TestMinIOAdminWithPython(t *testing.T) {
	tier.Need(t, tier.Full)
	a := newMinIORoot(t, 1)
	for i := range 100 { // The listing then has several encrypted chunks.
		a.put(&pb.Identity{Kind: identities.User, Name: fmt.Sprintf("%0128d", i)})
	}
	manager := a.newKey(&pb.KeyCreateRequest{Grants: a.grants("identity")})
	a.mustRun(t.TempDir(), fmt.Sprintf("MANAGER='%s %s' %s", manager.ID, manager.Secret, minioPyScript))
	app := credentials{ID: "app", Secret: "password"}
	a.expectRights("the user", app, "aA")
	a.expectRights("the service account", credentials{ID: "job", Secret: "password"}, "a")

	a.expect("the list of buckets", a.s3(app, "GET", "/"), "AccessDenied")
	user, err := a.admin.Identity(t.Context(), &pb.IdentityRef{Kind: identities.User, Name: "app"})
	a.noError(err)
	if !slices.ContainsFunc(user.InlinePolicies, func(p *pb.InlinePolicy) bool { return p.Name == miniopolicy.NoUploadACLs }) {
		t.Errorf("the replaced policy allows uploads, and its user has only the restrictions %v", user.InlinePolicies)
	}
}

func TestMinIOAdminNeedsOperatorGateway(t *testing.T) {
	w := newWorld(t, 1)
	key, gateway := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("identity", "read,write:docs")}), admin.New(w.connect(w.gatewayKey))
	for region, atOperator := range map[string]string{"": "", "us-east-1": "SignatureDoesNotMatch"} {
		q := key.signIn(region, w.request("GET", "/minio/admin/v3/list-canned-policies", ""), "s3", "", time.Now())
		for through, want := range map[*admin.Client]string{gateway: "AccessDenied", w.admin: atOperator} {
			ans, err := through.Query(t.Context(), q)
			w.noError(err)
			if ans.Code != want {
				t.Errorf("region %q: want the code %q, got %s", region, want, ans.Body)
			}
		}
		text := fmt.Appendf(nil, "AWS4-HMAC-SHA256\n%s\n%s/%s/s3/aws4_request\n%x", q.Stamp, q.Stamp[:8], region, sha256.Sum256(q.CanonicalRequest))
		ticket, err := gateway.Ticket(t.Context(), &pb.KeyTicketRequest{
			Id: key.ID, Day: q.Stamp[:8], Region: region, Texts: [][]byte{text}, Signature: q.Signature, SupportsLoad: true,
		})
		w.noError(err)
		if len(ticket.SigningKey) == 0 {
			t.Errorf("region %q: no signing key, which signed chunks need", region)
		}
	}
}
