package miniofolder

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

func TestStoredFingerprintIsThatOfEarlierReleases(t *testing.T) {
	for name, want := range map[string]string{
		"one-drive": "fefe46b7f26c1eb9baec51a710902b250daf2f61344a97cf650c43fdaf72f311",
		"two-pools": "0c1228fef932675ae54f65e6bb9d12ca3802c946b0f8ec02361ddab7148e1786",
	} {
		folders, _ := miniotest.Unpack(t, name)
		stored, visible, err := open(t, folders...).Fingerprints(t.Context())
		expect(t, err, nil)
		same(t, want, stored)
		same(t, false, visible == "")
	}
}

func TestOnlyVisibleChangesCount(t *testing.T) {
	const (
		policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:GetObject","s3:PutObject","s3:ListBucket","s3:DeleteObject"],
			"Resource":["arn:aws:s3:::files","arn:aws:s3:::files/*"]}]}`
		tags  = "<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag><Tag><Key>b</Key><Value>2</Value></Tag></TagSet></Tagging>"
		rules = "<LifecycleConfiguration><Rule><ID>a</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter>" +
			"<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>"
	)
	eachRelease(t, func(t *testing.T, program string) {
		server := miniotest.Start(t, miniotest.Config{Program: program, KMS: true})
		file := filepath.Join(t.TempDir(), "policy.json")
		expect(t, os.WriteFile(file, []byte(policy), 0o600), nil)
		initialize := func() {
			server.MC("mb", "--ignore-existing", "m/files")
			server.MC("anonymous", "set", "public", "m/files")
			server.MC("admin", "policy", "create", "m", "app", file)
			server.MC("admin", "user", "add", "m", "alice", "alice-secret")
			server.MC("admin", "group", "add", "m", "staff", "alice")
			server.Do(http.MethodPut, "minio/admin/v3/set-user-or-group-policy?policyName=app%2Creadonly&userOrGroup=alice&isGroup=false", nil)
			server.Do(http.MethodPut, "files?tagging", []byte(tags))
			server.Do(http.MethodPut, "files?lifecycle", []byte(rules))
			server.Do(http.MethodPut, "files?notification", []byte("<NotificationConfiguration/>"))
		}
		read := func() (stored, visible string) {
			server.Stop()
			stored, visible, err := open(t, server.Folders...).Fingerprints(t.Context())
			expect(t, err, nil)
			server.Restart()
			server.Await("minio/admin/v3/user-info?accessKey=alice")
			return stored, visible
		}
		initialize()
		server.MC("admin", "user", "svcacct", "add", "m", "alice", "--access-key", "of-alice", "--secret-key", "of-alice-secret", "--policy", file)
		server.Do(http.MethodPut, "files/a", []byte("a"))
		storedBefore, before := read()

		initialize()
		server.MC("admin", "user", "svcacct", "edit", "m", "of-alice", "--policy", file)
		server.Do(http.MethodPut, "files/a?tagging", []byte(tags))
		server.Do(http.MethodDelete, "files/a?tagging", nil)
		stored, visible := read()
		same(t, false, stored == storedBefore)
		same(t, before, visible)

		for _, change := range [][]string{
			{"tag", "set", "m/files/a", "a=1"},
			{"anonymous", "set", "download", "m/files"},
			{"ilm", "rule", "edit", "m/files", "--id", "a", "--expire-days", "8"},
			{"admin", "user", "add", "m", "alice", "another-secret"},
			{"admin", "user", "svcacct", "disable", "m", "of-alice"},
			{"admin", "policy", "detach", "m", "app", "--user", "alice"},
			{"admin", "group", "disable", "m", "staff"},
		} {
			server.MC(change...)
			if _, visible = read(); visible == before {
				t.Errorf("%s has not changed the fingerprint", change)
			}
			before = visible
		}
	})
}
