package s3_test

import (
	"slices"
	"strings"
	"testing"
)

// testDroppedElements has the XML that S3's model does not describe. TestModel has the rest.
func testDroppedElements(t *testing.T, w *world) {
	w.must(200, "PUT", "/elements", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	w.must(200, "PUT", "/elements/a", "content", "X-Amz-Object-Lock-Event-Hold", "OFF")
	id := w.beginUpload("/elements/parts")
	part := "<PartNumber>1</PartNumber><ETag>" + w.putPart("/elements/parts", id, 1, "part") + "</ETag>"
	retention := "<Mode>GOVERNANCE</Mode><RetainUntilDate>" + inYears(1) + "</RetainUntilDate>"
	const deleteA = "<Delete><Object><Key>a</Key></Object></Delete>"
	for _, c := range []struct{ method, path, body, want string }{
		{"POST", "?delete", "<Delete><Object><Key>a</Key><VersionID>null</VersionID></Object></Delete>", "the elements are ETag, Key,"},
		{"POST", "?delete", "<Delete><Object><Key>b</Key><Key>a</Key></Object></Delete>", "appears twice"},
		{"POST", "?delete", "<Delete><Object><Key>a<Suffix/></Key></Object></Delete>", "must have a value"},
		{"POST", "?delete", deleteA + deleteA, "one root element"},
		{"POST", "?delete", "</Delete>" + deleteA, "not the XML"},
		{"POST", "/parts?uploadId=" + id, "<CompleteMultipartUpload><Part>" + part + "<ChecksumNew>x</ChecksumNew></Part></CompleteMultipartUpload>", "ChecksumNew"},
		{"PUT", "/a?retention", "<LegalHold><Status>ON</Status></LegalHold>", "Status"},
		{"PUT", "/a?retention", "<Retention><EventHold>OFF</EventHold></Retention>", "must have the mode"},
		{"PUT", "/a?retention", "<Retention><Mode>COMPLIANCE</Mode>" + retention + "</Retention>", "appears twice"},
		{"PUT", "/a?tagging", "<Tagging><Tag><Key>a</Key></Tag></Tagging>", "the elements are TagSet"},
		{"PUT", "?publicAccessBlock", "<PublicAccessBlockConfiguration><BlockPublicACLs>true</BlockPublicACLs></PublicAccessBlockConfiguration>", "BlockPublicACLs"},
		{"PUT", "?acl", "<AccessControlPolicy><AccessControlList><Deny/></AccessControlList></AccessControlPolicy>", "Deny"},
		{"PUT", "?website", "<WebsiteConfiguration><RoutingRules><RoutingRule><When/></RoutingRule></RoutingRules></WebsiteConfiguration>", "When"},
		{
			"PUT", "?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>" +
				strings.Repeat("<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule>", 2) + "</ObjectLockConfiguration>",
			"appears twice",
		},
	} {
		w.has(w.refusesWith("MalformedXML", c.method, "/elements"+c.path, c.body), c.want)
	}
	w.has(w.must(501, "PUT", "/elements/a?retention", "<Retention>"+retention+"<EventHold>ON</EventHold></Retention>"), "EventHold", "legal hold")
	if got := w.must(200, "GET", "/elements/a", ""); got.header.Get("X-Amz-Object-Lock-Mode") != "" {
		t.Errorf("a refused request has set a retention: %v", got.header)
	}
	// A damaged body is reported as that, whatever it has.
	w.refusesWith("BadDigest", "PUT", "/elements/a?tagging", "<Tagging><Other/></Tagging>", "Content-Md5", base64Of(md5Of("")))

	w.must(200, "PUT", "/elements/a?retention", "<Retention>"+retention+"<EventHold>OFF</EventHold></Retention>")
	w.must(200, "POST", "/elements/parts?uploadId="+id,
		"<CompleteMultipartUpload><Part>"+part+"<Size>4</Size><LastModified/><ChecksumType/></Part>,</CompleteMultipartUpload>")
	w.must(200, "PUT", "/elements/a?tagging", "<Tagging><TagSet><Tag><Key>a</Key></Tag></TagSet><TagSet><Tag><Key>b</Key></Tag></TagSet></Tagging>")
	acl := w.must(200, "GET", "/elements?acl", "").body
	w.must(200, "PUT", "/elements?acl", strings.Replace(acl, "</Grantee>", "<Type>CanonicalUser</Type></Grantee>", 1))
}

// testOlderRoots has the root elements of early releases of AWS's SDK for JavaScript 3, and a file from Windows.
func testOlderRoots(_ *testing.T, w *world) {
	w.must(200, "PUT", "/roots", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	id := w.beginUpload("/roots/a")
	w.must(200, "POST", "/roots/a?uploadId="+id, strings.ReplaceAll(completion(w.putPart("/roots/a", id, 1, "part")), "Complete", "Completed"))
	w.must(200, "PUT", "/roots/a?legal-hold", "<ObjectLockLegalHold><Status>ON</Status></ObjectLockLegalHold>")
	w.must(200, "PUT", "/roots/a?retention",
		"\uFEFF<ObjectLockRetention>\r\n<Mode>GOVERNANCE</Mode><RetainUntilDate>"+inYears(1)+"</RetainUntilDate></ObjectLockRetention>\r\n")
	w.hasHeaders(w.must(200, "HEAD", "/roots/a", ""), "X-Amz-Object-Lock-Legal-Hold", "ON", "X-Amz-Object-Lock-Mode", "GOVERNANCE")
}

// testXMLOfMinIO has what a real MinIO takes. MinIO's SDK for .NET has sent the root DeleteObject.
func testXMLOfMinIO(_ *testing.T, plain, minio *granted) {
	const declaration = `<?xml version="1.0" encoding="utf-16"?>`
	minio.must(200, "PUT", "/minio-xml", declaration+"<CreateBucketConfiguration/>")
	minio.refusesWith("MalformedXML", "PUT", "/minio-xml-2", "<Other/>")
	id := minio.beginUpload("/minio-xml/ü")
	parts := strings.ReplaceAll(completion(minio.putPart("/minio-xml/ü", id, 1, "part")), "CompleteMultipartUpload", "Other")
	plain.refusesWith("MalformedXML", "POST", "/minio-xml/ü?uploadId="+id, parts)
	minio.refusesWith("MalformedXML", "POST", "/minio-xml?delete", parts)
	minio.must(200, "POST", "/minio-xml/ü?uploadId="+id, declaration+parts)

	other := strings.ReplaceAll(deletionOf("ü"), "Delete", "Other")
	for _, root := range []string{"Other", "Undelete", "DeleteObject", "delete"} {
		plain.refusesWith("MalformedXML", "POST", "/minio-xml?delete", strings.ReplaceAll(deletionOf("ü"), "Delete", root))
	}
	minio.refusesWith("MalformedXML", "POST", "/minio-xml?delete", `<?xml version="1.0" encoding="ISO-8859-1"?>`+deletionOf("\xfc"))
	minio.hasContent("/minio-xml/ü", "part")
	for _, body := range []string{strings.ReplaceAll(deletionOf("ü"), "Delete", "DeleteObject"), other, declaration + deletionOf("ü")} {
		minio.must(200, "PUT", "/minio-xml/ü", "content")
		minio.must(200, "POST", "/minio-xml?delete", body)
		minio.must(404, "GET", "/minio-xml/ü", "")
	}
}

// testDroppedFields: a form does not lose a guarantee that is in the wrong place.
func testDroppedFields(_ *testing.T, w *world) {
	w = w.openBucket("fields")
	post := func(header []string, fields ...string) reply {
		body := ""
		for i := 0; i < len(fields); i += 2 {
			body += "--line\r\nContent-Disposition: form-data; name=\"" + fields[i] + "\"\r\n\r\n" + fields[i+1] + "\r\n"
		}
		return w.anonymous("POST", "/fields", body+"--line--\r\n", append(header, "Content-Type", "multipart/form-data; boundary=line")...)
	}
	const checksum = "x-amz-checksum-sha256"
	w.has(post(nil, "key", "a", "file", "content", "x-amz-object-lock-legal-hold", "ON"), "x-amz-object-lock-legal-hold", "before the file")
	w.has(post(nil, "key", "a", "file", "", "submit", "Go", checksum, sha256Of("other")), checksum, "before the file")
	w.has(post(nil, "key", "a", "file", "content", "file", "second"), "one form for each file")
	long := strings.Repeat("x", 100<<10)
	w.has(post(nil, "key", "a", "file", "content", "file", long), "one form for each file")
	w.has(post(nil, "key", "a", "file", "content", `file"; filename="empty.txt`, ""), "one form for each file")
	w.has(post(nil, "key", "a", "x-amz-meta-a b", "c", "file", "content"), "x-amz-meta-a b")
	w.has(post([]string{sseHeader, "AES256"}, "key", "a", "file", "content"), "send it as a field")
	for _, name := range []string{"Content-MD5", "If-Match", "If-None-Match"} {
		w.has(post(nil, "key", "a", "file", "content", name, "*"), strings.ToLower(name), "before the file")
	}
	w.has(post([]string{"If-Match", "*"}, "key", "a", "file", "content"), "send it as a field")
	w.has(post([]string{"If-None-Match", "*"}, "key", "a", "file", "content"), "send it as a field")
	w.has(post(nil, "key", "a", "file", "content", "thumbnail", long, "x-amz-object-lock-legal-hold", "ON"), "before the file")
	w.has(post(nil, "key", "a", "file", "content", "thumbnail", long, "file", "second"), "one form for each file")
	w.has(post(nil, "key", "a", "file", "content", "submit\"\r\nno header", "Go", "x-amz-object-lock-legal-hold", "ON"), "MalformedPOSTRequest")
	half := strings.Repeat("x", 8<<20+16<<10)
	w.has(post(nil, "key", "a", "file", "content", "one", half, "two", half), "16 MiB after the file")
	w.has(post(nil, "key", "a", "file", "content", long, "value"), "16 MiB after the file")
	many := append([]string{"key", "a", "file", "content"}, slices.Repeat([]string{"submit", "Go"}, 101)...)
	w.has(post(nil, many...), "at most 100 fields")
	w.must(404, "GET", "/fields/a", "")

	sum := []string{checksum, sha256Of("content")}
	w.lacks(post(sum, "key", "a", sum[0], sum[1], "file", "content", "file", "", "submit", "Go", "Content-Type", "text/html"), "<Error>")
	w.has(w.must(200, "GET", "/fields/a", ""), "content")
	w.lacks(post(nil, "key", "b", "file", "content", "thumbnail", long, "submit", "Go"), "<Error>")
	w.hasContent("/fields/b", "content")
	w.lacks(post([]string{"Content-Md5", base64Of(md5Of("form"))}, many[:len(many)-2]...), "<Error>")
}

// TestConditionAtStartOfUpload uses a key that may only write.
func TestConditionAtStartOfUpload(t *testing.T) {
	g := newGranted(t)
	g.must(200, "PUT", "/start", "")
	etag := g.must(200, "PUT", "/start/a", "content").header.Get("ETag")
	w := g.as(g.newKeyWithPolicy("", `{"Statement":[{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::start/*"}]}`))
	w.must(412, "POST", "/start/a?uploads", "", "If-None-Match", "*")
	w.must(412, "POST", "/start/a?uploads", "", "If-Match", `"other"`)
	complete := func(status int, path, id, content string, header ...string) {
		t.Helper()
		w.must(status, "POST", path+"?uploadId="+id, completion(w.putPart(path, id, 1, content)), header...)
	}
	for _, c := range []struct{ name, header, value string }{{"a", "If-Match", etag}, {"b", "If-None-Match", "*"}} {
		path := "/start/" + c.name
		winner, loser := w.beginUpload(path, c.header, c.value), w.beginUpload(path, c.header, c.value)
		complete(200, path, winner, "winner")
		complete(412, path, loser, "loser")
		g.hasContent(path, "winner")
		if o := g.check(g.c.Stat(t.Context(), "start", c.name)); o.UserMetadata["s3:"+strings.ToLower(c.header)] != "" {
			t.Errorf("the object has the condition of its upload: %v", o.UserMetadata)
		}
		complete(200, path, loser, "own condition", "If-Match", g.must(200, "HEAD", path, "").header.Get("ETag"))
	}
}
