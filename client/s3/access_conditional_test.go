package s3_test

import "testing"

// TestPolicyDemandsConditionalWrites has Amazon's two statements for that, in the policy of a key.
func TestPolicyDemandsConditionalWrites(t *testing.T) {
	g := newGranted(t)
	g.must(200, "PUT", "/once", "")
	const put = `{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::once/*","Condition":`
	w := g.as(g.newKeyWithPolicy("", `{"Statement":[`+put+`{"Null":{"s3:if-none-match":"false"}}},`+put+`{"Bool":{"s3:ObjectCreationOperation":"false"}}}]}`))

	w.refusesWith("AccessDenied", "PUT", "/once/plain", "content")
	w.must(200, "PUT", "/once/plain", "content", "If-None-Match", "*")

	const path = "/once/parts"
	id := w.beginUpload(path)
	parts := completion(w.putPart(path, id, 1, "content"))
	w.refusesWith("AccessDenied", "POST", path+"?uploadId="+id, parts)
	g.must(404, "GET", path, "")
	w.must(200, "POST", path+"?uploadId="+id, parts, "If-None-Match", "*")
	if got := g.must(200, "GET", path, ""); got.body != "content" {
		t.Errorf("the upload has stored %q", got.body)
	}
}
