package s3_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newEncryptableWorld has a cluster that can require encryption, and does not yet.
func newEncryptableWorld(t *testing.T) *world {
	tier.Need(t, tier.CI)
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), func(c *embedded.Config) { c.DisksAreEncrypted = true })
	w := &world{t: t, cluster: cluster, c: cluster.Client(), key: s3.OneKey{ID: "main", Secret: "mainsecret"}}
	w.server = w.serve(s3.Config{})
	return w
}

func (w *world) requireEncryption() {
	w.t.Helper()
	if err := w.c.Ask(w.t.Context(), protocol.PathClusterSet, &pb.ClusterSetRequest{RequireEncryption: true}, &pb.ClusterSetAnswer{}); err != nil {
		w.t.Fatal(err)
	}
}

func encryptionRule(algorithm, more string) string {
	return "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>" + algorithm +
		"</SSEAlgorithm></ApplyServerSideEncryptionByDefault>" + more + "</Rule></ServerSideEncryptionConfiguration>"
}

const withBucketKey = "<BucketKeyEnabled>true</BucketKeyEnabled>"

// TestEncryptionIsReportedOnlyWhenTrue follows a cluster through the day on which it begins to require encryption.
func TestEncryptionIsReportedOnlyWhenTrue(t *testing.T) {
	w := newEncryptableWorld(t).overTLS()
	w.must(200, "PUT", "/rest", "")
	w.hasHeaders(w.must(200, "PUT", "/rest/old", "content"), sseHeader, "")
	w.hasHeaders(w.must(200, "GET", "/rest/old", ""), sseHeader, "")
	w.has(w.refusesWith("NotImplemented", "PUT", "/rest/new", "content", sseHeader, "AES256"), "--encryption required")
	w.refusesWith("NotImplemented", "POST", "/rest/new?uploads", "", sseHeader, "AES256")
	w.refusesWith("NotImplemented", "PUT", "/rest?encryption", encryptionRule("AES256", ""))
	w.refusesWith("ServerSideEncryptionConfigurationNotFoundError", "GET", "/rest?encryption", "")
	const blocksNothing = "<BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes>"
	allowCustomerKeys := func() reply {
		w.must(200, "PUT", "/rest?encryption", "<ServerSideEncryptionConfiguration><Rule>"+blocksNothing+"</Rule></ServerSideEncryptionConfiguration>")
		got := w.must(200, "GET", "/rest?encryption", "")
		w.has(got, blocksNothing)
		w.must(204, "DELETE", "/rest?encryption", "")
		return got
	}
	w.lacks(allowCustomerKeys(), "AES256")
	w.must(404, "GET", "/rest?encryption", "")

	w.requireEncryption()
	w.has(allowCustomerKeys(), "AES256")
	id := ""
	for _, got := range []func() reply{
		func() reply { return w.must(200, "PUT", "/rest/new", "content", sseHeader, "AES256") },
		func() reply {
			return w.must(200, "PUT", "/rest/new", "", sseHeader, "AES256", "X-Amz-Copy-Source", "rest/new")
		},
		func() reply { return w.must(200, "GET", "/rest/old", "") },
		func() reply { return w.must(200, "HEAD", "/rest/old", "") },
		func() reply {
			return w.postForm("rest", `, {"x-amz-server-side-encryption": "AES256"}`, sseHeader, "AES256")
		},
		func() reply {
			id = w.beginUpload("/rest/parts", sseHeader, "AES256")
			return w.must(200, "PUT", "/rest/parts?partNumber=1&uploadId="+id, "content")
		},
		func() reply {
			return w.must(200, "POST", "/rest/parts?uploadId="+id, completion(w.listETags("/rest/parts", id)...))
		},
	} {
		w.hasHeaders(got(), sseHeader, "AES256")
	}
	w.hasHeaders(w.must(200, "HEAD", "/rest/new", ""), "Etag", `"9a0364b9e99bb480dd25e1f0284c8555"`)
	w.hasHeaders(w.must(200, "PUT", "/rest/red", "content", redKey.and()...), sseHeader, "")
	w.must(400, "HEAD", "/rest/new", "", sseHeader, "AES256")

	const byDefault = "<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault><BucketKeyEnabled>false<"
	w.has(w.must(200, "GET", "/rest?encryption", ""), byDefault)
	w.must(200, "PUT", "/rest?encryption", encryptionRule("AES256", withBucketKey))
	w.has(w.refusesWith("NotImplemented", "PUT", "/rest?encryption", encryptionRule("aws:kms", "")), "SSE-S3")
	w.refusesWith("NotImplemented", "PUT", "/rest?encryption", encryptionRule("AES256", "<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>"))
	w.refusesWith("MalformedXML", "PUT", "/rest?encryption", "<ServerSideEncryptionConfiguration/>")
	w.has(w.must(200, "GET", "/rest?encryption", ""), withBucketKey)
	w.must(204, "DELETE", "/rest?encryption", "")
	w.has(w.must(200, "GET", "/rest?encryption", ""), byDefault)
}

func TestImportOfEncrypted(t *testing.T) {
	from, to := newEncryptableWorld(t), newEncryptableWorld(t)
	from.requireEncryption()
	w := &importWorld{from: from, to: to, bucket: "sealed"}
	w.source = httptest.NewServer(w)
	defer w.source.Close()
	from.must(200, "PUT", "/sealed", "")
	from.must(200, "PUT", "/sealed?encryption", encryptionRule("AES256", withBucketKey))
	w.put("a", "content")

	w.run(s3.Import{}, s3.ImportProgress{}, "--allow-unencrypted")
	to.must(404, "HEAD", "/sealed", "")
	// A store may encrypt single objects of a bucket without the setting.
	w.setFault(func(out http.ResponseWriter, r *http.Request, _ *httptest.ResponseRecorder) bool {
		if r.URL.Query().Has("encryption") {
			http.Error(out, "<Error><Code>ServerSideEncryptionConfigurationNotFoundError</Code></Error>", http.StatusNotFound)
		}
		return r.URL.Query().Has("encryption")
	})
	w.run(s3.Import{}, s3.ImportProgress{}, "--allow-unencrypted")
	to.must(503, "HEAD", "/sealed/a", "") // The first copy is unfinished.
	w.fault.Store(nil)
	w.run(s3.Import{AllowUnencrypted: true}, s3.ImportProgress{Copied: 1}, "this cluster does not")

	to.requireEncryption()
	w.run(s3.Import{}, s3.ImportProgress{Present: 1})
	to.has(to.must(200, "GET", "/sealed?encryption", ""), withBucketKey)
	w.setFault(func(_ http.ResponseWriter, r *http.Request, response *httptest.ResponseRecorder) bool {
		if r.URL.Query().Has("encryption") {
			text := strings.Replace(response.Body.String(), "AES256", "aws:kms", 1)
			response.Body.Reset()
			response.Body.WriteString(text)
			response.Header().Del("Content-Length")
		}
		return false
	})
	from.overTLS().must(200, "PUT", "/sealed/red", "content", redKey.and()...)
	w.run(s3.Import{}, s3.ImportProgress{Present: 1}, "SSE-KMS is replaced", "(SSE-C), so it cannot be read")
	to.must(404, "HEAD", "/sealed/red", "")
}
