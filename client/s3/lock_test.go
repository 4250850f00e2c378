package s3_test

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	lockMode   = "X-Amz-Object-Lock-Mode"
	lockUntil  = "X-Amz-Object-Lock-Retain-Until-Date"
	lockHold   = "X-Amz-Object-Lock-Legal-Hold"
	lockBypass = "X-Amz-Bypass-Governance-Retention"
	farDate    = "2140-01-01T00:00:00.000Z"
)

func retentionXML(mode, until string) string {
	return "<Retention><Mode>" + mode + "</Mode><RetainUntilDate>" + until + "</RetainUntilDate></Retention>"
}

func defaultRetentionXML(inner string) string {
	return "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" + inner + "</DefaultRetention></Rule></ObjectLockConfiguration>"
}

// refusesWith sends a request that must fail with this code.
func (w *world) refusesWith(code, method, path, body string, header ...string) reply {
	w.t.Helper()
	got := w.do(method, path, body, header...)
	if got.code() != code {
		w.t.Fatalf("%s %s %v: %d %s, not %s", method, path, header, got.status, got.body, code)
	}
	return got
}

// storeEveryWay stores the objects put, copy, parts and form, and returns their paths with their version ids.
func (w *world) storeEveryWay(bucket string, header ...string) (paths []string) {
	w.t.Helper()
	w.must(200, "PUT", bucket+"/put", "x", header...)
	w.must(200, "PUT", bucket+"/copy", "", append([]string{"X-Amz-Copy-Source", bucket + "/put"}, header...)...)
	_, id, _ := strings.Cut(w.must(200, "POST", bucket+"/parts?uploads", "", header...).body, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	etag := w.must(200, "PUT", bucket+"/parts?partNumber=1&uploadId="+id, "x").header.Get("ETag")
	w.must(200, "POST", bucket+"/parts?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
	form := ""
	for fields := append([]string{"key", "form"}, header...); len(fields) > 0; fields = fields[2:] {
		form += "--b\r\nContent-Disposition: form-data; name=\"" + fields[0] + "\"\r\n\r\n" + fields[1] + "\r\n"
	}
	form += w.signedFormFields(bucket[1:], header) + "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\nx\r\n--b--\r\n"
	if got := w.send(w.request("POST", bucket, form, "Content-Type", "multipart/form-data; boundary=b")); got.status != 204 {
		w.t.Fatalf("the form: %d %s", got.status, got.body)
	}
	for _, name := range []string{"/put", "/copy", "/parts", "/form"} {
		paths = append(paths, bucket+name+"?versionId="+w.must(200, "HEAD", bucket+name, "").header.Get("X-Amz-Version-Id"))
	}
	return paths
}

// signedFormFields returns a policy that allows these headers as fields, and its signature of version 2.
func (w *world) signedFormFields(bucket string, header []string) (form string) {
	conditions := `{"bucket":"` + bucket + `"},{"key":"form"}`
	for ; len(header) > 0; header = header[2:] {
		conditions += `,{"` + strings.ToLower(header[0]) + `":"` + header[1] + `"}`
	}
	policy := base64.StdEncoding.EncodeToString([]byte(`{"expiration":"` + farDate + `","conditions":[` + conditions + `]}`))
	mac := hmac.New(sha1.New, []byte(w.key.Secret))
	mac.Write([]byte(policy))
	for _, field := range [][2]string{{"policy", policy}, {"AWSAccessKeyId", w.key.ID}, {"signature", base64.StdEncoding.EncodeToString(mac.Sum(nil))}} {
		form += "--b\r\nContent-Disposition: form-data; name=\"" + field[0] + "\"\r\n\r\n" + field[1] + "\r\n"
	}
	return form
}

func TestObjectLock(t *testing.T) {
	tier.Need(t, tier.CI)
	shared := newWorld(t)
	part := func(name string, run func(*testing.T, *world)) {
		t.Run(name, func(t *testing.T) {
			w := *shared
			w.t = t
			w.must(200, "PUT", "/"+name, "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
			run(t, &w)
		})
	}
	part("headers", func(t *testing.T, w *world) {
		for _, path := range w.storeEveryWay("/headers", lockMode, "COMPLIANCE", lockUntil, farDate, lockHold, "ON") {
			h := w.must(200, "GET", path, "").header
			if h.Get(lockMode) != "COMPLIANCE" || h.Get(lockUntil) != farDate || h.Get(lockHold) != "ON" {
				t.Errorf("%s has %v", path, h)
			}
			w.must(200, "PUT", path+"&legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")
			w.has(w.refusesWith("AccessDenied", "DELETE", path, "", lockBypass, "true"), "are left")
		}
		if o := w.check(w.c.Stat(t.Context(), "headers", "parts")); o.UserMetadata["s3:lock"] != "" {
			t.Errorf("the object has the metadata of its upload: %v", o.UserMetadata)
		}
		w.must(200, "PUT", "/headers/free", "", "X-Amz-Copy-Source", "/headers/put")
		w.refusesWith("NoSuchObjectLockConfiguration", "GET", "/headers/free?retention", "")
		w.refusesWith("InvalidArgument", "PUT", "/headers/x", "x", lockMode, "COMPLIANCE")
		w.refusesWith("InvalidArgument", "PUT", "/headers/x", "x", lockMode, "COMPLIANCE", lockUntil, "2001-01-01T00:00:00Z")
		w.refusesWith("InvalidArgument", "PUT", "/headers/x", "x", lockHold, "yes")
		w.refusesWith("BucketNotEmpty", "DELETE", "/headers", "")
		w.refusesWith("InvalidBucketState", "PUT", "/headers?versioning", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")
	})
	part("default", func(t *testing.T, w *world) {
		w.refusesWith("InvalidRetentionPeriod", "PUT", "/default?object-lock", defaultRetentionXML("<Mode>GOVERNANCE</Mode><Days>4294967297</Days>"))
		w.must(200, "PUT", "/default?object-lock", defaultRetentionXML("<Mode>GOVERNANCE</Mode><Days>2</Days>"))
		w.has(w.must(200, "GET", "/default?object-lock", ""), "<Mode>GOVERNANCE</Mode><Days>2</Days></DefaultRetention>")
		for _, path := range w.storeEveryWay("/default") {
			w.refusesWith("AccessDenied", "DELETE", path, "")
			w.refusesWith("AccessDenied", "PUT", path+"&retention", "<Retention/>")
			w.must(200, "PUT", path+"&retention", retentionXML("GOVERNANCE", farDate))
			w.has(w.must(200, "GET", path+"&retention", ""), farDate)
			w.must(204, "DELETE", path, "", lockBypass, "true")
		}
		w.must(204, "DELETE", "/default", "")
	})
	part("ending", func(t *testing.T, w *world) {
		// The request is signed a little early, as by a client whose dates have whole seconds.
		until := time.Now().Add(-time.Second)
		r := w.request("PUT", "/ending/x", "x", lockMode, "COMPLIANCE", lockUntil, until.UTC().Format(time.RFC3339Nano))
		sign(r, w.key, until.Add(-time.Second), hashHex("x"))
		w.must(204, "DELETE", "/ending/x?versionId="+w.send(r).header.Get("X-Amz-Version-Id"), "")
		w.must(204, "DELETE", "/ending", "")
	})
	shared.must(200, "PUT", "/plain", "")
	shared.refusesWith("InvalidRequest", "PUT", "/plain/x", "x", lockHold, "ON")
	shared.refusesWith("InvalidRequest", "POST", "/plain/x?uploads", "", lockHold, "ON")
	shared.refusesWith("InvalidBucketState", "PUT", "/plain?object-lock", defaultRetentionXML("<Mode>GOVERNANCE</Mode><Days>2</Days>"))
}

// testRightsToLocks: only the verbs retain, bypass and configure touch locks, and a policy can bound a retention.
func testRightsToLocks(_ *testing.T, g *granted) {
	const denied, holdOn = "AccessDenied", "<LegalHold><Status>ON</Status></LegalHold>"
	writer, keeper := g.as(g.newKey("", "all:*")), g.as(g.newKey("", "all,retain,purge:*"))
	inDays := func(days int) string { return time.Now().UTC().AddDate(0, 0, days).Format(time.RFC3339) }
	writer.refusesWith(denied, "PUT", "/vault", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	g.must(200, "PUT", "/vault", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	keeper.refusesWith(denied, "PUT", "/vault?object-lock", defaultRetentionXML("<Mode>GOVERNANCE</Mode><Days>2</Days>"))
	version := "/vault/a?versionId=" + writer.must(200, "PUT", "/vault/a", "x").header.Get("X-Amz-Version-Id")
	writer.refusesWith(denied, "PUT", "/vault/a?legal-hold", holdOn)
	writer.refusesWith(denied, "PUT", "/vault/a?retention", retentionXML("GOVERNANCE", farDate))
	for _, lock := range [][]string{{lockHold, "ON"}, {lockMode, "GOVERNANCE", lockUntil, farDate}} {
		writer.refusesWith(denied, "PUT", "/vault/b", "x", lock...)
		writer.refusesWith(denied, "POST", "/vault/b?uploads", "", lock...)
	}

	// Who may not set a lock does not learn whether the bucket could have one.
	g.must(200, "PUT", "/no-vault", "")
	writer.refusesWith(denied, "PUT", "/no-vault/a?legal-hold", holdOn)
	keeper.refusesWith("InvalidRequest", "PUT", "/no-vault/a?legal-hold", holdOn)

	// Each step sees the mode and the days.
	g.setPolicy("vault", `{"Effect": "Allow", "Principal": "*", "Action": ["s3:PutObject", "s3:PutObjectRetention"], "Resource": "BUCKET/*",
		"Condition": {"StringEquals": {"s3:object-lock-mode": "GOVERNANCE"}, "NumericLessThanEquals": {"s3:object-lock-remaining-retention-days": "10"}}}`)
	guest := g.as(g.newKey("guest", everything))
	guest.refusesWith(denied, "POST", "/vault/b?uploads", "", lockMode, "GOVERNANCE", lockUntil, inDays(11))
	id := guest.beginUpload("/vault/b", lockMode, "GOVERNANCE", lockUntil, inDays(10))
	guest.must(200, "POST", "/vault/b?uploadId="+id, completion(guest.putPart("/vault/b", id, 1, "content")))
	guest.refusesWith(denied, "PUT", "/vault/a?retention", retentionXML("GOVERNANCE", inDays(11)))
	guest.refusesWith(denied, "PUT", "/vault/a?retention", retentionXML("COMPLIANCE", inDays(10)))
	guest.refusesWith("NoSuchKey", "PUT", "/vault/missing?retention", retentionXML("GOVERNANCE", inDays(10)))
	guest.must(200, "PUT", "/vault/a?retention", retentionXML("GOVERNANCE", inDays(10)))

	keeper.refusesWith(denied, "PUT", version+"&retention", "<Retention/>", lockBypass, "true")
	keeper.refusesWith(denied, "DELETE", version, "", lockBypass, "true")
	g.refusesWith(denied, "DELETE", version, "")
	g.as(g.newKey("", "purge,bypass:*")).must(204, "DELETE", version, "", lockBypass, "true")
}

// TestProgramsWithLocks is TestPrograms for object lock. The key may do everything that a key can.
func TestProgramsWithLocks(t *testing.T) {
	if tier.Raced {
		t.Skip("TestObjectLock sends the same kinds of requests")
	}
	tier.Need(t, tier.Full)
	w := newWorld(t)
	t.Run("mc", func(t *testing.T) {
		w.in(t).runProgram("mc", `
			mc mb --with-lock a/minio
			mc retention set --default governance 2d a/minio
			mc retention info --default a/minio | grep -i 'governance.*2DAYS'
			echo one | mc pipe a/minio/name
			mc retention info a/minio/name | grep -i governance
			if mc rm --force --versions a/minio/name; then exit 1; fi
			mc retention set governance 30d a/minio/name
			mc legalhold set a/minio/name
			mc legalhold info a/minio/name | grep -w ON
			if mc rm --force --versions --bypass a/minio/name; then exit 1; fi
			[ "$(mc cat a/minio/name)" = one ]
			mc legalhold clear a/minio/name
			mc retention clear a/minio/name
			mc retention clear --default a/minio
			mc rm --force --versions a/minio/name
			mc rb a/minio`, nil)
	})
	t.Run("restic", func(t *testing.T) {
		w := w.in(t)
		change := client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true, DefaultRetention: &client.DefaultRetention{Mode: client.Compliance, Days: 30}}
		if _, err := w.c.CreateBucket(t.Context(), "backups", change); err != nil {
			t.Fatal(err)
		}
		w.runProgram("restic", `
			export RESTIC_PASSWORD=secret RESTIC_REPOSITORY=s3:$AWS_ENDPOINT_URL/backups
			mkdir documents
			seq 300000 > documents/long
			restic init
			restic backup documents
			moment=$(date -u +%FT%T.%NZ)

			mkdir nothing
			touch nothing/left
			restic backup nothing
			restic forget --keep-last 1 --group-by '' --prune
			echo junk | rclone rcat a:backups/config
			rclone delete a:backups
			python3 purge.py | grep 'AccessDenied'
			if restic snapshots; then exit 1; fi

			rclone copy --s3-version-at $moment a:backups rescued
			restic -r rescued check --read-data
			restic -r rescued restore latest --target back
			diff -r back/documents documents`, map[string]string{"purge.py": purgeScript})
	})
}

// purgeScript tries to shorten the retention of every version, and to delete it.
const purgeScript = `
import boto3, botocore
s3 = boto3.client("s3")
for v in s3.list_object_versions(Bucket="backups")["Versions"]:
    for call, more in (s3.put_object_retention, {"Retention": {}}), (s3.delete_object, {}):
        try:
            call(Bucket="backups", Key=v["Key"], VersionId=v["VersionId"], BypassGovernanceRetention=True, **more)
        except botocore.exceptions.ClientError as e:
            print(e.response["Error"]["Code"])
        else:
            raise SystemExit("%s has lost its lock" % v["Key"])
`
