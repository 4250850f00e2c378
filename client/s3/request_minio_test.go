package s3_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/inorder"
)

// TestLikeMinIO has what a real MinIO cannot show in integration/miniowire. plain is a gateway that keeps all slashes,
// as that of release 0.6 did. Neither gateway may read objects itself.
func TestLikeMinIO(t *testing.T) {
	shared := newGranted(t)
	for name, part := range inorder.Of(map[string]func(t *testing.T, plain, minio *granted){
		"OldNames": testOldNames, "OldVersions": testOldVersions, "OldUploads": testOldUploads,
		"PoliciesOnShortNames": testPoliciesOnShortNames, "OriginalBytes": testOriginalBytes, "OnlyInMinIOMode": testOnlyInMinIOMode,
		"ForbiddenOldNames": testForbiddenOldNames, "VersionOfSource": testVersionOfSource, "RemovedHash": testRemovedHash,
		"OldNullVersions": testOldNullVersions, "RenamedVersions": testRenamedVersions, "DeniedListing": testDeniedListing,
		"ConditionOnOldName": testConditionOnOldName, "VersioningFromAnotherGateway": testVersioningFromAnotherGateway,

		"PrefixWithSlash": testPrefixWithSlash, "OldFolders": testOldFolders, "FolderInTwoForms": testFolderInTwoForms,
		"ChangedFlags": testChangedFlags, "RuleOfDeletedBucket": testRuleOfDeletedBucket, "StoredIsListed": testStoredIsListed,
		"PoliciesOnOldFolders": testPoliciesOnOldFolders,

		"XMLOfMinIO": testXMLOfMinIO, "RepeatedCreation": testRepeatedCreation, "SimultaneousCreations": testSimultaneousCreations,
		"GuessedSettings": testGuessedSettings, "DeletionDuringRepetition": testDeletionDuringRepetition,
		"UploadOfAdoptedBucket": testUploadOfAdoptedBucket, "RequestsOfBrowsers": testRequestsOfBrowsers,
	}) {
		t.Run(name, func(t *testing.T) {
			plain, minio := shared.in(t), shared.in(t)
			plain.server = plain.serveWithoutRecords()
			minio.server = minio.listen(minio.gateway(s3.Config{AllowPublic: true, MinIORequests: true}))
			part(t, plain, minio)
		})
	}
}

func (w *world) hasContent(path, want string) {
	w.t.Helper()
	if got := w.must(200, "GET", path, ""); got.body != want {
		w.t.Errorf("%s has %q, not %q", path, got.body, want)
	}
}

func deletionOf(name string) string {
	return "<Delete><Object><Key>" + name + "</Key></Object></Delete>"
}

func testOldNames(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/old-names", "")
	for _, name := range []string{"a", "b"} {
		plain.must(200, "PUT", "/old-names/"+name, "short")
		plain.must(200, "PUT", "/old-names//"+name, "long")
	}
	minio.hasContent("/old-names//a", "long")
	minio.hasContent("/old-names///a", "short")
	minio.as(plain.newKey("", "write:old-names")).must(200, "PUT", "/old-names//a", "newer")
	plain.hasContent("/old-names//a", "newer")
	plain.hasContent("/old-names/a", "short")

	minio.must(200, "PUT", "/old-names/a", "", "X-Amz-Copy-Source", "/old-names//a")
	for range 2 { // If the first deletion worked, the second would hit the short name.
		minio.has(minio.must(409, "DELETE", "/old-names//a", ""), "ashlar rm")
		minio.has(minio.must(200, "POST", "/old-names?delete", deletionOf("/b")), "OperationAborted")
	}
	plain.hasContent("/old-names/b", "short")
	plain.must(204, "DELETE", "/old-names//a", "")
	minio.hasContent("/old-names//a", "newer")

	minio.must(204, "DELETE", "/old-names/b", "")
	minio.lacks(minio.must(200, "POST", "/old-names?delete", deletionOf("/b")), "<Error>")
	plain.must(404, "HEAD", "/old-names//b", "")
	plain.must(200, "PUT", "/old-names//c", "long")
	minio.must(204, "DELETE", "/old-names//c", "")
	plain.must(404, "HEAD", "/old-names//c", "")
}

func testOldNullVersions(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/old-null", "")
	plain.must(200, "PUT", "/old-null/a", "short")
	plain.must(200, "PUT", "/old-null//a", "long")
	plain.must(200, "PUT", "/old-null?versioning", enableVersioning)
	id := plain.must(200, "PUT", "/old-null//a", "newer").header.Get("X-Amz-Version-Id")
	minio.must(204, "DELETE", "/old-null//a?versionId="+id, "")
	minio.must(409, "DELETE", "/old-null//a?versionId=null", "")
	plain.hasContent("/old-null//a", "long")
}

func testForbiddenOldNames(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/forbidden", "")
	for _, name := range []string{"/a", "a", "p+q", "p q"} {
		plain.must(200, "PUT", "/forbidden/"+name, name)
	}
	plain.setPolicy("forbidden", `{"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": ["BUCKET//*", "BUCKET/p+q"]}`)
	check := func(w *world) {
		w.must(403, "PUT", "/forbidden//a", "new")
		w.must(403, "DELETE", "/forbidden//a", "")
		w.has(w.must(200, "POST", "/forbidden?delete", deletionOf("/a")), "AccessDenied")
		w.must(403, "PUT", "/forbidden/copy", "", "X-Amz-Copy-Source", "forbidden/p+q")
		w.hasContent("/forbidden/a", "a")
		w.must(200, "PUT", "/forbidden//unused", "new")
	}
	check(minio.world)
	// A gateway with operator rights also finds what its client may not list.
	minio.server = minio.listen(minio.gateway(s3.Config{Client: plain.c, MinIORequests: true}))
	check(minio.as(plain.newKey("", "read,write,delete:forbidden")))
}

func testVersionOfSource(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/source-version", "")
	plain.must(200, "PUT", "/source-version/a b", "null")
	plain.must(200, "PUT", "/source-version?versioning", enableVersioning)
	w := minio.as(plain.newKeyWithPolicy("",
		`{"Statement":[{"Effect":"Allow","Action":["s3:GetObjectVersion","s3:PutObject"],"Resource":"arn:aws:s3:::source-version/*"}]}`))
	for _, name := range []string{"a+b", "/a"} {
		id := plain.must(200, "PUT", "/source-version/"+name, name).header.Get("X-Amz-Version-Id")
		w.must(200, "PUT", "/source-version/copy", "", "X-Amz-Copy-Source", "source-version/"+name+"?versionId="+id)
		plain.hasContent("/source-version/copy", name)
	}
	id := plain.must(200, "PUT", "/source-version/a b", "space").header.Get("X-Amz-Version-Id")
	w.must(200, "PUT", "/source-version/copy", "", "X-Amz-Copy-Source", "source-version/a+b?versionId="+id)
	plain.hasContent("/source-version/copy", "space")
	w.must(200, "PUT", "/source-version/copy", "", "X-Amz-Copy-Source", "source-version/a+b?versionId=null")
	plain.hasContent("/source-version/copy", "null")
}

// testRemovedHash: the signature of an empty upload is not valid for another body.
func testRemovedHash(t *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/removed-hash", "")
	r := minio.request(http.MethodPut, "/removed-hash/a", "other")
	sign(r, minio.key, time.Now(), hashHex(""))
	r.Header.Del("X-Amz-Content-Sha256")
	if got := minio.send(r); got.status/100 != 4 {
		t.Errorf("the upload gets %d %s", got.status, got.body)
	}
	plain.must(404, "HEAD", "/removed-hash/a", "")
}

func testOldVersions(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/old-versions", "")
	plain.must(200, "PUT", "/old-versions?versioning", enableVersioning)
	plain.must(200, "PUT", "/old-versions/a", "short")
	id := plain.must(200, "PUT", "/old-versions//a", "long").header.Get("X-Amz-Version-Id")
	for range 2 {
		minio.must(409, "DELETE", "/old-versions//a", "")
	}
	minio.hasContent("/old-versions//a", "long")
	for range 2 {
		minio.must(204, "DELETE", "/old-versions//a?versionId="+id, "")
	}
	plain.must(404, "GET", "/old-versions//a", "")
	minio.hasContent("/old-versions/a", "short")

	plain.must(200, "PUT", "/old-versions//a", "long")
	minio.must(204, "DELETE", "/old-versions/a", "")
	minio.must(204, "DELETE", "/old-versions//a", "")
	plain.must(404, "GET", "/old-versions//a", "")

	id = plain.must(200, "PUT", "/old-versions//b", "long").header.Get("X-Amz-Version-Id")
	marker := minio.must(204, "DELETE", "/old-versions//b", "").header.Get("X-Amz-Version-Id")
	minio.must(404, "GET", "/old-versions//b", "")
	minio.hasContent("/old-versions//b?versionId="+id, "long")
	minio.must(204, "DELETE", "/old-versions//b?versionId="+marker, "")
	minio.hasContent("/old-versions//b", "long")
}

func testVersioningFromAnotherGateway(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/cached-versioning", "")
	minio.must(200, "PUT", "/cached-versioning/a", "short")
	plain.must(200, "PUT", "/cached-versioning?versioning", enableVersioning)
	plain.must(200, "PUT", "/cached-versioning//a", "long")
	plain.must(204, "DELETE", "/cached-versioning/a", "")
	minio.must(204, "DELETE", "/cached-versioning//a", "")

	// With suspended versioning, a retry would destroy the null version behind the marker.
	plain.must(200, "PUT", "/cached-versioning//a", "long")
	plain.must(200, "PUT", "/cached-versioning?versioning", strings.Replace(enableVersioning, "Enabled", "Suspended", 1))
	minio.must(409, "DELETE", "/cached-versioning//a", "")
}

func testRenamedVersions(t *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/renamed", "")
	plain.must(200, "PUT", "/renamed?versioning", enableVersioning)
	old := plain.must(200, "PUT", "/renamed//a", "old").header.Get("X-Amz-Version-Id")
	moved := plain.check(plain.c.Move(t.Context(), client.Source{Bucket: "renamed", Name: "/a"}, "renamed", "a"))
	minio.hasContent("/renamed//a", "old")
	id := minio.must(200, "PUT", "/renamed//a", "new").header.Get("X-Amz-Version-Id")
	plain.hasContent("/renamed/a", "new")
	for id, want := range map[string]string{old: "old", moved.VersionID: "old", id: "new"} {
		minio.hasContent("/renamed//a?versionId="+id, want)
	}
	minio.must(204, "DELETE", "/renamed//a", "")
	plain.must(404, "GET", "/renamed/a", "")
}

func testDeniedListing(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/unlisted", "")
	plain.must(200, "PUT", "/unlisted?versioning", enableVersioning)
	plain.must(200, "PUT", "/unlisted/a", "short")
	id := plain.must(200, "PUT", "/unlisted//a", "long").header.Get("X-Amz-Version-Id")
	plain.setPolicy("unlisted", `{"Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Resource": "BUCKET"}`)
	key := plain.newKeyWithPolicy("", `{"Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::unlisted/a"}]}`)
	minio.server = minio.listen(minio.gateway(s3.Config{Client: plain.c, MinIORequests: true}))
	w := minio.as(key)
	w.must(403, "PUT", "/unlisted//a", "new")
	w.must(403, "DELETE", "/unlisted//a", "")
	plain.hasContent("/unlisted/a", "short")

	plain.must(204, "DELETE", "/unlisted//a", "")
	w.must(403, "DELETE", "/unlisted//a?versionId="+id, "")
	plain.setPolicy("unlisted", `{"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "BUCKET//*"}`)
	w.must(403, "DELETE", "/unlisted//a?versionId="+id, "")
	w.must(200, "PUT", "/unlisted//a", "new")
	plain.hasContent("/unlisted/a", "new")
}

func testConditionOnOldName(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/old-condition", "")
	etag := plain.must(200, "PUT", "/old-condition//a", "same").header.Get("Etag")
	plain.must(200, "PUT", "/old-condition/a", "same")
	w := minio.as(plain.newKeyWithPolicy("", `{"Statement":[{"Effect":"Allow","Action":["s3:DeleteObject","s3:GetObject"],`+
		`"Resource":"arn:aws:s3:::old-condition/*","Condition":{"Null":{"s3:if-match":"false"}}}]}`))
	deletion := "<Delete><Object><Key>/a</Key><ETag>" + etag + "</ETag></Object></Delete>"
	w.has(w.must(200, "POST", "/old-condition?delete", deletion), "OperationAborted")
	plain.hasContent("/old-condition/a", "same")
	plain.must(204, "DELETE", "/old-condition/a", "")
	w.lacks(w.must(200, "POST", "/old-condition?delete", deletion), "<Error>")
	plain.must(404, "HEAD", "/old-condition//a", "")
}

func testOldUploads(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/old-uploads", "")
	begun := plain.must(200, "POST", "/old-uploads//a?uploads", "")
	id := regexp.MustCompile(`<UploadId>(.*)</UploadId>`).FindStringSubmatch(begun.body)[1]
	part := minio.must(200, "PUT", "/old-uploads//a?partNumber=1&uploadId="+id, "part")
	for range 2 {
		minio.must(200, "POST", "/old-uploads//a?uploadId="+id, completion(part.header.Get("Etag")))
	}
	plain.hasContent("/old-uploads//a", "part")

	id = plain.beginUpload("/old-uploads/a")
	minio.must(200, "POST", "/old-uploads//a?uploadId="+id, completion(minio.putPart("/old-uploads//a", id, 1, "short")))
	plain.hasContent("/old-uploads/a", "short")
}

func testPoliciesOnShortNames(t *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/short-names", "")
	plain.must(200, "PUT", "/short-names/secret/a", "secret")
	plain.must(200, "PUT", "/short-names/secret/a b", "secret")
	plain.must(200, "PUT", "/short-names//hidden", "secret")
	plain.setPolicy("short-names",
		`{"Effect": "Allow", "Principal": "*", "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], "Resource": "BUCKET/*"}`,
		`{"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": ["BUCKET/secret/*", "BUCKET//hidden"]}`)
	const form = "--line\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\n%s\r\n" +
		"--line\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\nnew\r\n--line--\r\n"
	post := func(name string) reply {
		return minio.anonymous("POST", "/short-names", fmt.Sprintf(form, name), "Content-Type", "multipart/form-data; boundary=line")
	}
	for _, name := range []string{"/secret/a", "//secret//a"} {
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			minio.responses(minio.anonymous(method, "/short-names/"+name, ""), 403, "AccessDenied")
			minio.responses(minio.do(method, "/short-names/"+name, ""), 403, "AccessDenied")
		}
		minio.responses(minio.do("PUT", "/short-names/copy", "", "X-Amz-Copy-Source", "short-names/"+name), 403, "AccessDenied")
		minio.responses(post(name), 403, "AccessDenied")
		if got := minio.do("POST", "/short-names?delete", deletionOf(name)); !strings.Contains(got.body, "AccessDenied") {
			t.Errorf("the deletion of %s: %s", name, got.body)
		}
	}
	minio.responses(minio.do("PUT", "/short-names/copy", "", "X-Amz-Copy-Source", "short-names//secret/a+b"), 403, "AccessDenied")
	minio.responses(minio.do("GET", "/short-names//hidden", ""), 404, "NoSuchKey")
	minio.responses(post("/open/form"), 204, "")
	plain.hasContent("/short-names/open/form", "new")

	narrow := minio.as(plain.newKey("", "read,write:other-names/open/"))
	plain.must(200, "PUT", "/other-names", "")
	narrow.must(200, "PUT", "/other-names//open//a", "open")
	narrow.hasContent("/other-names//open/a", "open")
	narrow.must(403, "PUT", "/other-names//closed/a", "")
}

func testOriginalBytes(t *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/originals", "")
	headers := []string{"X-Amz-Meta-Name", "M\xfcller", "Content-Type", "text/plain; name=é", "Content-Disposition", "inline; x=\xe9"}
	minio.must(200, "PUT", "/originals/a", "a", headers...)
	minio.must(200, "PUT", "/originals/copy", "", "X-Amz-Copy-Source", "originals/a")
	minio.hasHeaders(minio.must(200, "HEAD", "/originals/copy", ""), headers...)
	plain.hasHeaders(plain.must(200, "HEAD", "/originals/a", ""), headers[2:]...)
	plain.must(200, "PUT", "/originals/plain", "a", headers...)
	minio.hasHeaders(minio.must(200, "HEAD", "/originals/plain", ""), headers...)
	plain.hasHeaders(plain.must(200, "HEAD", "/originals/plain", ""), "X-Amz-Meta-Name", "=?UTF-8?b?TcO8bGxlcg==?=")
	long := []string{"X-Amz-Meta-Long", strings.Repeat("\xfc", 1020)}
	minio.must(200, "PUT", "/originals/long", "a", long...)
	minio.hasHeaders(minio.must(200, "HEAD", "/originals/long", ""), long...)

	o := plain.check(plain.c.Stat(t.Context(), "originals", "a"))
	if o.UserMetadata["name"] != "Müller" {
		t.Errorf("the SDK sees %q", o.UserMetadata)
	}
	o.UserMetadata["name"] = "Meier"
	plain.check(plain.c.Put(t.Context(), "originals", "a", strings.NewReader("b"), client.WithUserMetadata(o.UserMetadata)))
	minio.hasHeaders(minio.must(200, "HEAD", "/originals/a", ""), "X-Amz-Meta-Name", "Meier")
}

func testRequestsOfBrowsers(t *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/browsed", "")
	plain.must(200, "PUT", "/browsed/public", "a", "X-Amz-Acl", "public-read", "Content-Type", "text/plain")
	plain.must(200, "PUT", "/browsed/private", "b")
	minio.responses(minio.anonymous("GET", "/browsed/public", "", "Authorization", "Bearer of.the.application"), 200, "")
	minio.responses(minio.anonymous("GET", "/browsed/private", "", "Authorization", "Bearer of.the.application"), 403, "AccessDenied")
	for disposition, want := range map[string]string{
		"attachment": "attachment", "attachment%3Bfilename%3Da": "attachment;filename=a", "inline": "", "attachment%3Dx": "", "attachment%2F": "",
	} {
		got := minio.anonymous("GET", "/browsed/public?response-content-type=text/html&response-content-disposition="+disposition, "")
		if got.body != "a" || got.header.Get("Content-Type") != "text/plain" || got.header.Get("Content-Disposition") != want {
			t.Errorf("%s: %+v", disposition, got)
		}
	}
}

func testOnlyInMinIOMode(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/only-minio", "")
	withUnsigned := func(w *granted, name, value string) reply {
		r := w.request(http.MethodPut, "/only-minio/a", "")
		sign(r, w.key, time.Now(), "")
		r.Header.Set(name, value)
		return w.send(r)
	}
	plain.responses(withUnsigned(plain, "X-Amz-Acl", "public-read"), 403, "AccessDenied")
	minio.responses(withUnsigned(minio, "X-Amz-Acl", "public-read"), 403, "AccessDenied") // Here, ACLs have an effect.
	minio.server = minio.listen(minio.gateway(s3.Config{AllowPublic: true, MinIOAccess: true}))
	minio.responses(withUnsigned(minio, "X-Amz-Acl", "public-read"), 200, "")
	minio.responses(minio.anonymous("GET", "/only-minio/a", ""), 403, "AccessDenied")
	minio.responses(withUnsigned(minio, "X-Amz-Copy-Source", "only-minio/a"), 403, "AccessDenied")
	plain.must(404, "GET", "/only-minio//a", "")
	plain.must(404, "DELETE", "/only-minio/a?uploadId=none", "")
}
