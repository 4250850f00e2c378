package s3_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/tier"
)

// world is a cluster with a gateway, and a client that signs.
type world struct {
	t       *testing.T
	cluster *ashlartest.Cluster
	c       *client.Client
	server  *httptest.Server
	key     s3.OneKey
}

// newWorld starts a cluster with a gateway, and skips the test in the quick tier.
func newWorld(t *testing.T) *world {
	t.Helper()
	tier.Need(t, tier.CI)
	return newWorldInEveryTier(t)
}

func newWorldInEveryTier(t *testing.T) *world {
	t.Helper()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	w := &world{t: t, cluster: cluster, c: cluster.Client(), key: s3.OneKey{ID: "main", Secret: "mainsecret"}}
	w.server = w.serve(s3.Config{})
	return w
}

// serve starts another gateway to the same cluster.
func (w *world) serve(cfg s3.Config) *httptest.Server {
	w.t.Helper()
	cfg.Client = w.c
	if cfg.Keys == nil {
		cfg.Keys = w.key
	}
	g, err := s3.New(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	server := httptest.NewServer(g)
	w.t.Cleanup(server.Close)
	return server
}

// wrapConns returns cfg with a function that replaces each new connection to a server. The SDK does not export that field.
func wrapConns(cfg client.Config, wrap func(net.Conn) net.Conn) client.Config {
	field := reflect.ValueOf(&cfg).Elem().FieldByName("wrapConn")
	*(*func(net.Conn) net.Conn)(field.Addr().UnsafePointer()) = wrap
	return cfg
}

// openBucket makes a bucket that everybody may write to. It returns a world whose gateway allows that.
func (w *world) openBucket(name string) *world {
	w.t.Helper()
	open := *w
	open.server = w.serve(s3.Config{AllowPublic: true})
	open.must(200, "PUT", "/"+name, "", "X-Amz-Acl", "public-read-write")
	return &open
}

// check fails the test if a call of the SDK has failed.
func (w *world) check(o client.Object, err error) client.Object {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
	return o
}

// hashHex returns the SHA-256 of text.
func hashHex(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// sign signs r as the specification says, in the simplest way. payload is what the client says
// about the body; empty means that it is not signed.
func sign(r *http.Request, key s3.OneKey, at time.Time, payload string) {
	if payload == "" {
		payload = "UNSIGNED-PAYLOAD"
	}
	stamp := at.UTC().Format("20060102T150405Z")
	r.Header.Set("X-Amz-Date", stamp)
	r.Header.Set("X-Amz-Content-Sha256", payload)
	names := []string{"host"}
	for name := range r.Header {
		names = append(names, strings.ToLower(name))
	}
	slices.Sort(names)
	lines := r.Method + "\n" + r.URL.EscapedPath() + "\n" + strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20") + "\n"
	for _, name := range names {
		value := r.Header.Get(name)
		if name == "host" {
			value = r.Host
		}
		lines += name + ":" + value + "\n"
	}
	signed := strings.Join(names, ";")
	lines += "\n" + signed + "\n" + payload
	scope := stamp[:8] + "/anywhere/s3/aws4_request"
	secret := []byte("AWS4" + key.Secret)
	for _, text := range append(strings.Split(scope, "/"), "AWS4-HMAC-SHA256\n"+stamp+"\n"+scope+"\n"+hashHex(lines)) {
		h := hmac.New(sha256.New, secret)
		h.Write([]byte(text))
		secret = h.Sum(nil)
	}
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+key.ID+"/"+scope+", SignedHeaders="+signed+", Signature="+hex.EncodeToString(secret))
}

// reply is a response of the gateway.
type reply struct {
	status int
	header http.Header
	body   string
}

// code returns the code of an error.
func (r reply) code() string {
	var e struct{ Code string }
	_ = xml.Unmarshal([]byte(r.body), &e)
	return e.Code
}

// request makes a request. path may have a query. header has pairs of names and values.
func (w *world) request(method, path, body string, header ...string) *http.Request {
	w.t.Helper()
	path, query, _ := strings.Cut(path, "?")
	r, err := http.NewRequestWithContext(w.t.Context(), method, strings.TrimSuffix(w.server.URL+escapePath(path)+"?"+query, "?"), strings.NewReader(body))
	if err != nil {
		w.t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	return r
}

// escapePath writes a path as S3 clients do.
func escapePath(path string) string {
	out := ""
	for i := range len(path) {
		if c := path[i]; c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || strings.IndexByte("/-._~", c) >= 0 {
			out += string(c)
		} else {
			out += fmt.Sprintf("%%%02X", c)
		}
	}
	return out
}

func (w *world) send(r *http.Request) reply {
	w.t.Helper()
	ans, err := w.server.Client().Do(r)
	if err != nil {
		w.t.Fatal(err)
	}
	defer ans.Body.Close()
	var body bytes.Buffer
	if _, err := io.Copy(&body, ans.Body); err != nil {
		w.t.Fatalf("%s %s: %v", r.Method, r.URL, err)
	}
	return reply{ans.StatusCode, ans.Header, body.String()}
}

// do sends a signed request.
func (w *world) do(method, path, body string, header ...string) reply {
	w.t.Helper()
	r := w.request(method, path, body, header...)
	sign(r, w.key, time.Now(), hashHex(body))
	return w.send(r)
}

// must sends a signed request and fails the test unless it is served with status.
func (w *world) must(status int, method, path, body string, header ...string) reply {
	w.t.Helper()
	got := w.do(method, path, body, header...)
	if got.status != status {
		w.t.Fatalf("%s %s: status %d, not %d: %s", method, path, got.status, status, got.body)
	}
	return got
}

// TestGateway runs its parts in order against one cluster, each with buckets of its own.
func TestGateway(t *testing.T) {
	newWorldInEveryTier(t).run(map[string]func(*testing.T, *world){
		"Refusals": testRefusals, "Busy": testBusy, "BusyClient": testBusyClient, "Served": testServed, "Scopes": testScopes, "Buckets": testBuckets, "RoundTrip": testRoundTrip, "Reads": testReads, "Metadata": testMetadata,
		"Checksums": testChecksums, "Conditions": testConditions, "Lists": testLists, "DeleteObjects": testDeleteObjects, "CutOff": testCutOff, "Stall": testStall, "Unknown": testUnknown,
		"Copies": testCopies, "Multipart": testMultipart, "CompleteTwice": testCompleteTwice, "AbortTwice": testAbortTwice, "MultipartRefusals": testMultipartRefusals, "MultipartChecksums": testMultipartChecksums,
		"PartCopies": testPartCopies, "UploadLists": testUploadLists, "AbandonedUploads": testAbandonedUploads,
		"Owners": testOwners, "NewOwner": testNewOwner, "ControlCharacters": testControlCharacters, "IfNoneMatch": testIfNoneMatch, "ACLs": testACLs, "Tags": testTags, "CORS": testCORS, "Attributes": testAttributes, "Forms": testForms, "Requests of programs": testProgramRequests,
		"DeleteBatches": testDeleteBatches, "ConcurrentETags": testConcurrentETags,

		"DroppedElements": testDroppedElements, "DroppedFields": testDroppedFields, "Spelling": testSpelling,
		"BucketInHost": testBucketInHost, "RepeatedParameter": testRepeatedParameter, "DeleteBySize": testDeleteBySize, "EmptyLists": testEmptyLists,
		"ForcedDelete": testForcedDelete, "OlderRoots": testOlderRoots,

		"Listen":        testListen,
		"Notifications": testNotifications, "CopyEvents": testCopyEvents, "MinIORecords": testMinIORecords,
		"QuotaRace": testQuotaRace, "QuotaAndParts": testQuotaAndParts, "QuotaBeforeBody": testQuotaBeforeBody,
		"MetadataRoom": testMetadataRoom, "DeleteInGoneBucket": testDeleteInGoneBucket,
		"StaleETags": testStaleETags, "UnmarkedKeys": testUnmarkedKeys,
		"LabelsInOneChange": testLabelsInOneChange, "AttributesAndSDK": testAttributesAndSDK, "DeletedBucket": testDeletedBucket, "OldLabels": testOldLabels,
		"PartChecksums": testPartChecksums, "LongestCompletion": testLongestCompletion, "PartOfReplacedSource": testPartOfReplacedSource,
		"LongUploadNames": testLongUploadNames, "UploadsOfDeletedBucket": testUploadsOfDeletedBucket, "UploadsOfPrefix": testUploadsOfPrefix, "SlowBucketDelete": testSlowBucketDelete,
		"IfRange": testIfRange, "VersionIDs": testVersionIDs, "CORSOfErrors": testCORSOfErrors,
		"SlowUploads": testSlowUploads, "BehindProxy": testBehindProxy, "OddNames": testOddNames, "TrailerFraming": testTrailerFraming, "CutOffAtBorders": testCutOffAtBorders, "PublishedSnapshot": testPublishedSnapshot,
	})
}

// run runs parts of a test in order.
func (w *world) run(parts map[string]func(*testing.T, *world)) {
	for name, part := range inorder.Of(parts) {
		w.t.Run(name, func(t *testing.T) {
			own := *w
			own.t = t
			part(t, &own)
		})
	}
}
