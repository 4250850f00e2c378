package s3_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
)

// What the gateway does with the headers and parameters of S3. It must refuse every other one.
var (
	servedNames = strings.Fields(`
		cache-control content-disposition content-encoding content-language content-length content-md5 content-type expires range
		if-match if-none-match if-modified-since if-unmodified-since
		x-amz-acl x-amz-meta- x-amz-tagging x-amz-metadata-directive x-amz-tagging-directive x-amz-object-ownership
		x-amz-expected-bucket-owner x-amz-source-expected-bucket-owner x-amz-mp-object-size
		x-amz-object-attributes x-amz-max-parts x-amz-part-number-marker
		x-amz-copy-source x-amz-copy-source-range x-amz-copy-source-if-match x-amz-copy-source-if-none-match
		x-amz-copy-source-if-modified-since x-amz-copy-source-if-unmodified-since
		x-amz-checksum-algorithm x-amz-checksum-mode x-amz-checksum-type x-amz-checksum-crc32 x-amz-checksum-crc32c x-amz-checksum-crc64nvme
		x-amz-checksum-md5 x-amz-checksum-sha1 x-amz-checksum-sha256 x-amz-checksum-sha512
		x-amz-checksum-xxhash3 x-amz-checksum-xxhash64 x-amz-checksum-xxhash128
		x-amz-bucket-object-lock-enabled x-amz-object-lock-mode x-amz-object-lock-retain-until-date x-amz-object-lock-legal-hold
		x-amz-server-side-encryption x-amz-server-side-encryption-aws-kms-key-id x-amz-server-side-encryption-context
		x-amz-server-side-encryption-customer-algorithm x-amz-server-side-encryption-customer-key x-amz-server-side-encryption-customer-key-md5
		x-amz-copy-source-server-side-encryption-customer-algorithm x-amz-copy-source-server-side-encryption-customer-key
		x-amz-copy-source-server-side-encryption-customer-key-md5
		x-amz-bypass-governance-retention x-amz-transition-default-minimum-object-size x-amz-website-redirect-location
		?versionId ?partNumber ?response-cache-control ?response-content-disposition ?response-content-encoding ?response-content-language
		?response-content-type ?response-expires ?prefix ?delimiter ?encoding-type ?marker ?max-keys ?continuation-token ?fetch-owner ?start-after
		?key-marker ?version-id-marker ?upload-id-marker ?max-uploads ?max-parts ?part-number-marker ?max-buckets ?bucket-region
		?annotation-prefix ?max-annotation-results`)
	// In S3 too, these mean nothing for a bucket without replication, archives, MFA and payment by the requester. Nobody has
	// to confirm a policy, because an operator can always remove it. No destination gets a test event.
	ignoredNames = strings.Fields(`x-amz-bucket-object-lock-token x-amz-mfa x-amz-optional-object-attributes x-amz-request-payer x-amz-sdk-checksum-algorithm
		x-amz-confirm-remove-self-bucket-access x-amz-skip-destination-validation`)
)

// modelRequest is the shortest request of an operation in testdata/s3-model.txt.
type modelRequest struct {
	name, method, path string
	query, header      []string
	// optional are its other headers and ?parameters.
	optional []string
}

func parseModelRequest(line string) modelRequest {
	words := strings.Fields(line)
	path, query, _ := strings.Cut(words[2], "?")
	r := modelRequest{name: words[0], method: words[1], path: strings.NewReplacer("{Bucket}", "model", "{Key+}", "name").Replace(path)}
	if query != "" {
		r.query = []string{query}
	}
	for _, word := range words[3:] {
		// Nothing else tells ListDirectoryBuckets from ListBuckets.
		if name, required := strings.CutPrefix(word, "*"); required || name == "?max-directory-buckets" {
			r = r.with(name)
		} else {
			r.optional = append(r.optional, name)
		}
	}
	return r
}

func (r modelRequest) with(name string) modelRequest {
	if parameter, found := strings.CutPrefix(name, "?"); found {
		r.query = append(slices.Clip(r.query), parameter+"=1")
	} else if name != "content-length" { // net/http writes it
		r.header = append(slices.Clip(r.header), name, "1")
	}
	return r
}

// TestModel: each operation, parameter and header of S3 is served or refused, and no operation is taken for another.
func TestModel(t *testing.T) {
	model, err := os.ReadFile("testdata/s3-model.txt")
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.must(200, "PUT", "/model", "")
	w.must(200, "PUT", "/model/keeps-the-bucket", "")
	served := make(chan s3.Served, 1)
	w.server = w.serve(s3.Config{Served: func(s s3.Served) { served <- s }})
	send := func(r modelRequest) (s3.Served, reply) {
		got := w.do(r.method, r.path+"?"+strings.Join(r.query, "&"), "", r.header...)
		return <-served, got
	}
	count := 0
	for line := range strings.Lines(string(model)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		r := parseModelRequest(line)
		plain, _ := send(r)
		if plain.Operation != "" && plain.Operation != r.name && plain.Operation != s3.SharedRoutes[r.name] {
			t.Errorf("%s is taken for %s", r.name, plain.Operation)
		}
		if plain.Code == "NotImplemented" {
			continue
		}
		if count++; plain.Operation == "" {
			t.Errorf("%s is neither served nor refused: %s", r.name, plain.Code)
		}
		for _, name := range r.optional {
			s, got := send(r.with(name))
			if !slices.Contains(servedNames, name) && !slices.Contains(ignoredNames, name) {
				if s.Code != "NotImplemented" {
					t.Errorf("%s ignores %s: %d %s", r.name, name, s.Status, s.Code)
				}
			} else if s.Operation != plain.Operation || strings.Contains(got.body, "does not support the header") {
				t.Errorf("%s with %s is %q: %s", r.name, name, s.Operation, got.body)
			}
		}
	}
	if count < 60 {
		t.Errorf("only %d operations are served", count)
	}
}

// TestIgnored: what S3 ignores does not stop a request, and changes nothing.
func TestIgnored(t *testing.T) {
	w := newWorld(t).openBucket("ignored")
	w.must(200, "PUT", "/ignored/name?x-customer=7&x-id=PutObject", "content", "X-Amz-Acl", "public-read", "X-Amz-Something-New", "x",
		"X-Amz-Checksum-Algorithm", "CRC32", "X-Amz-Server-Side-Encryption", "", "X-Amz-Metadata-Directive", "COPY")
	for _, query := range []string{"v=3", "1699999999", "a=1;b=2", "location=home&session=1&id=2", "response-x-frame-options=x"} {
		if got := w.anonymous("GET", "/ignored/name?"+query, ""); got.body != "content" || got.header.Get("X-Frame-Options") != "" {
			t.Errorf("?%s: %d %v %s", query, got.status, got.header, got.body)
		}
	}
	if got := w.must(200, "GET", "/ignored/name?response-set-cookie=a", "", "X-Amz-Tagging", "a=b"); got.header.Get("Set-Cookie") != "" {
		t.Errorf("a query has set any header: %v", got.header)
	}
	if got := w.must(200, "GET", "/ignored?list-type=2&metadata=true", ""); !strings.Contains(got.body, "<Key>name</Key>") {
		t.Errorf("the listing of mc mirror --preserve: %s", got.body)
	}
	w.must(200, "POST", "/ignored/parts?uploads", "", "X-Amz-Copy-Source", "ignored/name", "X-Amz-Copy-Source-If-Match", "x")
	for _, setting := range []string{"policy", "lifecycle", "website", "encryption", "replication"} {
		w.must(204, "DELETE", "/ignored?"+setting, "")
		w.must(404, "DELETE", "/ignored-none?"+setting, "")
	}

	// A CDN adds headers after the client has signed, and writes a semicolon as it is.
	r := w.request("GET", "/ignored/name?response-content-disposition=attachment%3Bfilename%3Da", "")
	sign(r, w.key, time.Now(), "")
	r.URL.RawQuery = strings.ReplaceAll(r.URL.RawQuery, "%3B", ";")
	for _, name := range []string{"X-Amz-Cf-Id", "X-Amzn-Trace-Id", "Cdn-Loop", "Via", "X-Forwarded-For"} {
		r.Header.Set(name, "x")
	}
	if got := w.send(r); got.body != "content" || got.header.Get("Content-Disposition") != "attachment;filename=a" {
		t.Errorf("through a CDN: %d %v %s", got.status, got.header, got.body)
	}

	if got := w.must(501, "DELETE", "/ignored/name", "", "X-Amz-Server-Side-Encryption-Customer-Key", "hush"); strings.Contains(got.body, "hush") {
		t.Errorf("the refusal repeats an encryption key: %s", got.body)
	}
}
