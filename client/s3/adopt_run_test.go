package s3_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	someCORS  = "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://example.org</AllowedOrigin></CORSRule></CORSConfiguration>"
	someBlock = "<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>"
)

// TestAdoption has the gateways of an upgraded cluster.
func TestAdoption(t *testing.T) {
	tier.Need(t, tier.CI)
	newWorld(t).upgraded().run(map[string]func(*testing.T, *world){
		"Interrupted": testInterruptedAdoption, "Racing": testRacingAdoptions, "OddSettings": testAdoptionOfOddSettings, "Refused": testRefusedAdoption,
		"FirstUse": testAdoptionOnFirstUse, "WithinRequests": testAdoptionWithinRequests,
	})
}

func (w *world) stateOf(bucket string) client.BucketState {
	w.t.Helper()
	b, err := w.c.Bucket(w.t.Context(), bucket)
	w.check(client.Object{}, err)
	return b.State
}

func (w *world) step(bucket string, step pb.BucketAdoptRequest_Step) {
	w.t.Helper()
	_, _, err := w.c.Adopt(w.t.Context(), &pb.BucketAdoptRequest{Bucket: bucket, Step: step})
	w.check(client.Object{}, err)
}

// putSetting stores a setting of the old form by hand. Without a name, it is as the first gateways wrote it.
func (w *world) putSetting(path, name string, version client.Version, value string) error {
	text, err := json.Marshal(map[string]any{"Version": version, "Value": json.RawMessage(value)})
	if err != nil {
		return err
	}
	metadata := map[string]string{}
	if name != "" {
		metadata["s3:name"] = name
	}
	_, err = w.c.Put(w.t.Context(), s3.StateBucket, "setting/"+path, strings.NewReader(string(text)), client.WithUserMetadata(metadata))
	return err
}

// fillOldBucket makes a bucket of alice with each kind of setting, and enough stale ones for two steps. look returns
// what clients see of it.
func (w *world) fillOldBucket(bucket string) (alice *world, look func() map[string]string) {
	alice, bob := w.share(s3.Config{AllowPublic: true})
	path := "/" + bucket
	alice.must(200, "PUT", path, "", "X-Amz-Acl", "public-read-write", "X-Amz-Object-Ownership", "ObjectWriter")
	for query, body := range map[string]string{"?tagging": laterTags, "?cors": someCORS, "?publicAccessBlock": someBlock} {
		alice.must(200, "PUT", path+query, body)
	}
	for _, name := range []string{"/labelled", "/closed", "/retagged"} {
		alice.must(200, "PUT", path+name, "x", publicAndTagged...)
	}
	alice.must(200, "PUT", path+"/closed?acl", "", "X-Amz-Acl", "private")
	alice.must(204, "DELETE", path+"/closed?tagging", "")
	alice.must(200, "PUT", path+"/retagged?tagging", laterTags)
	for _, name := range []string{"/opened", "/replaced"} {
		bob.must(200, "PUT", path+name, "x")
		bob.must(200, "PUT", path+name+"?acl", "", "X-Amz-Acl", "public-read")
	}
	alice.must(200, "PUT", path+"/replaced", "secret")
	var stale errgroup.Group
	for i := range protocol.MaxAdoptItems {
		name := fmt.Sprint("gone ", i)
		stale.Go(func() error {
			return w.putSetting(bucket+"/object/"+hashHex(name)+"/acl", name, client.Version{Generation: 1}, "null")
		})
	}
	w.check(client.Object{}, stale.Wait())
	return alice, func() map[string]string {
		seen := map[string]string{"buckets": alice.must(200, "GET", "/?prefix="+bucket, "").body}
		for _, query := range []string{"", "?acl", "?tagging", "?cors", "?publicAccessBlock", "?ownershipControls"} {
			seen[query] = alice.must(200, "GET", path+query, "").body
		}
		for name, status := range map[string]int{"/labelled": 200, "/closed": 403, "/retagged": 200, "/opened": 200, "/replaced": 403} {
			seen[name] = alice.must(200, "GET", path+name+"?acl", "").body + alice.must(200, "GET", path+name+"?tagging", "").body +
				alice.must(200, "HEAD", path+name, "").header.Get("X-Amz-Tagging-Count")
			if got := alice.anonymous("GET", path+name, ""); got.status != status {
				w.t.Errorf("%s%s without a key: %d, not %d", path, name, got.status, status)
			}
		}
		return seen
	}
}

func (w *world) mustBeAdopted(bucket string) {
	w.t.Helper()
	if state := w.stateOf(bucket); state != client.BucketCreated {
		w.t.Errorf("%s is %s", bucket, state)
	}
	for e, err := range w.c.List(w.t.Context(), s3.StateBucket) {
		if w.check(e.Object, err); e.Name == "bucket/"+bucket || strings.HasPrefix(e.Name, "setting/"+bucket+"/") {
			w.t.Fatalf("%s is left", e.Name)
		}
	}
}

// testInterruptedAdoption: clients see the same after each step, and anybody can continue from there.
func testInterruptedAdoption(t *testing.T, w *world) {
	stopAt := func(stops func(s3.AdoptionProgress) bool) func(string) {
		return func(bucket string) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if (s3.Adoption{Client: w.c, Progress: func(p s3.AdoptionProgress) {
				if stops(p) {
					cancel()
				}
			}}).Run(ctx, bucket) == nil {
				t.Fatalf("the adoption of %s was not stopped", bucket)
			}
		}
	}
	finish := stopAt(func(p s3.AdoptionProgress) bool { return p.Wait > 0 })
	bySweep := func(alice *world, _ string) { alice.cleanUp() }
	byCommand := func(_ *world, bucket string) { w.check(client.Object{}, s3.Adopt(t.Context(), w.c, bucket)) }
	byRequest := func(alice *world, bucket string) { alice.must(200, "PUT", "/"+bucket+"/retagged?tagging", laterTags) }
	for _, c := range []struct {
		bucket string
		begin  func(string)
		state  client.BucketState
		resume func(*world, string)
	}{
		{"frozen", func(b string) { w.step(b, pb.BucketAdoptRequest_FREEZE) }, client.BucketAdopting, bySweep},
		{"half-copied", stopAt(func(p s3.AdoptionProgress) bool { return p.Settings > 0 }), client.BucketAdopting, byRequest},
		{"copied", stopAt(func(p s3.AdoptionProgress) bool { return p.Settings > protocol.MaxAdoptItems }), client.BucketAdopting, byCommand},
		{"finished", finish, client.BucketCreated, byCommand},
		{"half-cleaned", func(b string) { finish(b); w.step(b, pb.BucketAdoptRequest_CLEAN) }, client.BucketCreated, bySweep},
	} {
		alice, look := w.fillOldBucket(c.bucket)
		path := "/" + c.bucket + "/parts"
		id := alice.beginUpload(path, publicAndTagged...)
		before := look()
		c.begin(c.bucket)
		if state, now := w.stateOf(c.bucket), look(); state != c.state || !maps.Equal(before, now) {
			t.Errorf("%s is %s, and shows\n%v\nin place of\n%v", c.bucket, state, now, before)
		}
		c.resume(alice, c.bucket)
		w.mustBeAdopted(c.bucket)
		if now := look(); !maps.Equal(before, now) {
			t.Errorf("%s is adopted, and shows\n%v\nin place of\n%v", c.bucket, now, before)
		}
		alice.must(200, "POST", path+"?uploadId="+id, completion(alice.putPart(path, id, 1, "x")))
		alice.mustHaveLabels(path, "first", true)
	}
}

// testRacingAdoptions: while several adoptions run at once, an object that is made private stays so.
func testRacingAdoptions(t *testing.T, w *world) {
	alice, look := w.fillOldBucket("racing")
	var adoptions errgroup.Group
	var ended atomic.Int32
	const racers = 3
	for range racers {
		adoptions.Go(func() error {
			defer ended.Add(1)
			return s3.Adopt(t.Context(), w.c, "racing")
		})
	}
	var closed []string
	for again := true; again; {
		again = ended.Load() < racers
		path := fmt.Sprint("/racing/meanwhile", len(closed))
		alice.must(200, "PUT", path, "x", publicAndTagged...)
		alice.must(200, "PUT", path+"?acl", "", "X-Amz-Acl", "private")
		closed = append(closed, path)
		look()
	}
	w.check(client.Object{}, adoptions.Wait())
	w.mustBeAdopted("racing")
	for _, path := range closed {
		alice.mustHaveLabels(path, "first", false)
	}
}

// testAdoptionWithinRequests: a request has its result, before whichever of its calls to the metaservers its bucket is
// adopted.
func testAdoptionWithinRequests(t *testing.T, w *world) {
	var mu sync.Mutex // An adoption holds it, because a slow one outlasts its call.
	var callsLeft int
	var bucket string
	adoptBefore := func(call int, name string) (reached bool) {
		mu.Lock()
		defer mu.Unlock()
		reached, callsLeft, bucket = callsLeft <= 0, call, name
		return reached
	}
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: w.cluster.Endpoints()[0]})
		mu.Lock()
		defer mu.Unlock()
		if callsLeft--; callsLeft == 0 {
			if err := s3.Adopt(t.Context(), w.c, bucket); err != nil {
				t.Error(err)
			}
		}
	}})
	t.Cleanup(proxy.Close)
	alice, _ := w.share(s3.Config{AllowPublic: true})
	var overtaken *world
	for name, request := range map[string]func(path string) bool{
		"open":   func(path string) bool { return overtaken.anonymous("GET", path+"/open", "").status == 200 },
		"closed": func(path string) bool { return overtaken.anonymous("GET", path+"/closed", "").status == 403 },
		"acl": func(path string) bool {
			got := overtaken.do("GET", path+"/closed?acl", "")
			return got.status == 200 && !strings.Contains(got.body, "AllUsers")
		},
		"closing": func(path string) bool {
			return overtaken.do("PUT", path+"/open?acl", "", "X-Amz-Acl", "private").status == 200 && alice.anonymous("GET", path+"/open", "").status == 403
		},
		"put": func(path string) bool {
			return overtaken.do("PUT", path+"/new", "x", publicAndTagged...).status == 200 && alice.anonymous("GET", path+"/new", "").status == 200
		},
		"delete": func(path string) bool { return overtaken.do("DELETE", path+"/closed", "").status == 204 },
	} {
		// After one slow call a client goes around the proxy, so each request has its own.
		through := *w
		through.c = w.cluster.Open(client.Config{Endpoints: []string{proxy.Listener.Addr().String()}})
		overtaken, _ = through.share(s3.Config{AllowPublic: true})
		for call, reached := 1, true; reached; call++ {
			path := fmt.Sprint("/within-", name, call)
			alice.must(200, "PUT", path, "")
			alice.must(200, "PUT", path+"/open", "x", publicAndTagged...)
			alice.must(200, "PUT", path+"/closed", "x", publicAndTagged...)
			alice.must(200, "PUT", path+"/closed?acl", "", "X-Amz-Acl", "private")
			adoptBefore(call, path[1:])
			if !request(path) {
				t.Errorf("%s has a wrong result if the bucket is adopted before call %d", name, call)
			}
			if reached = adoptBefore(0, ""); !reached && call == 1 {
				t.Fatalf("%s has not passed the proxy", name)
			}
		}
	}
}

// testAdoptionOfOddSettings: settings without a name count, those of an earlier bucket do not, and a damaged one opens
// nothing.
func testAdoptionOfOddSettings(t *testing.T, w *world) {
	open := *w
	open.server = w.serve(s3.Config{AllowPublic: true})
	w = &open
	w.must(200, "PUT", "/odd", "")
	versions := map[string]client.Version{}
	for _, name := range []string{"unnamed", "damaged", "invalid"} {
		w.must(200, "PUT", "/odd/"+name, "x", publicAndTagged...)
		versions[name] = w.check(w.c.Stat(t.Context(), "odd", name)).Version
	}
	const public = `[{"To":"` + protocol.Everybody + `","Permission":"READ"}]`
	w.check(client.Object{}, errors.Join(
		w.putSetting("odd/object/"+hashHex("unnamed")+"/acl", "", versions["unnamed"], "null"),
		w.putSetting("odd/object/"+hashHex("gone")+"/acl", "", versions["unnamed"], public),
		w.putSetting("odd/object/"+hashHex("invalid")+"/acl", "invalid", versions["invalid"], `[{"To":"bob","Permission":"EAT"}]`),
		w.putSetting("odd/bucket/acl", "", client.Version{Generation: 1}, public),
	))
	w.check(w.c.Put(t.Context(), s3.StateBucket, "setting/odd/object/"+hashHex("damaged")+"/acl", strings.NewReader("no JSON")))
	w.check(client.Object{}, s3.Adopt(t.Context(), w.c, "odd"))
	w.mustBeAdopted("odd")
	for name := range versions {
		w.mustHaveLabels("/odd/"+name, "first", false)
	}
	if got := w.anonymous("GET", "/odd", ""); got.status != 403 {
		t.Errorf("the ACL of an earlier bucket holds: %d", got.status)
	}
}

// testRefusedAdoption: a setting that is too large for the log leaves the bucket as it was, so that its owner can
// change it. The largest ones that fit take a step each.
func testRefusedAdoption(t *testing.T, w *world) {
	w.must(200, "PUT", "/large", "")
	marker := w.check(w.c.Stat(t.Context(), s3.StateBucket, "bucket/large"))
	rules := `{"CORSRule":[{"AllowedMethod":["GET"],"AllowedOrigin":["` + strings.Repeat("a", protocol.MaxCORSSize) + `"]}]}`
	w.check(client.Object{}, w.putSetting("large/bucket/cors", "", marker.Version, rules))
	for _, c := range []struct{ dryRun, frozen bool }{{true, false}, {false, false}, {false, true}} {
		if c.frozen {
			w.step("large", pb.BucketAdoptRequest_FREEZE)
		}
		err := s3.Adoption{Client: w.c, DryRun: c.dryRun}.Run(t.Context(), "large")
		if state := w.stateOf("large"); !errors.Is(err, client.ErrTooLarge) || !strings.Contains(err.Error(), "cors") || state != client.BucketMarked {
			t.Errorf("%+v: %v, and the bucket is %s", c, err, state)
		}
	}
	withKiB := func(n int) string {
		return strings.Replace(someCORS, "</CORSRule>", strings.Repeat("<ExposeHeader>"+strings.Repeat("a", 1021)+"</ExposeHeader>", n)+"</CORSRule>", 1)
	}
	w.must(400, "PUT", "/large?cors", withKiB(protocol.MaxCORSSize>>10))
	w.must(200, "PUT", "/large?cors", withKiB(protocol.MaxCORSSize>>10-1))
	tags := ""
	for i := range protocol.MaxBucketTags {
		tags += fmt.Sprintf("<Tag><Key>%02d%s</Key><Value>%s</Value></Tag>", i, strings.Repeat("𝄞", protocol.MaxTagKey-2), strings.Repeat("𝄞", protocol.MaxTagValue))
	}
	w.must(200, "PUT", "/large?tagging", "<Tagging><TagSet>"+tags+"</TagSet></Tagging>")
	look := func() string {
		return w.must(200, "GET", "/large?cors", "").body + w.must(200, "GET", "/large?tagging", "").body
	}
	before, planned := look(), 0
	w.check(marker, s3.Adoption{Client: w.c, DryRun: true, Progress: func(p s3.AdoptionProgress) { planned = p.Settings }}.Run(t.Context(), "large"))
	if state := w.stateOf("large"); planned != 2 || state != client.BucketMarked {
		t.Errorf("the dry run counts %d settings, and leaves the bucket %s", planned, state)
	}
	w.check(marker, s3.Adopt(t.Context(), w.c, "large"))
	if w.mustBeAdopted("large"); look() != before {
		t.Error("the settings have changed")
	}
}

// testAdoptionOnFirstUse: what the previous release can keep adopts nothing.
func testAdoptionOnFirstUse(t *testing.T, w *world) {
	alice, look := w.fillOldBucket("first-use")
	before := look()
	if state := w.stateOf("first-use"); state != client.BucketMarked {
		t.Fatalf("the bucket is %s", state)
	}
	b, err := s3.OpenBucket(w.c, "first-use")
	w.check(client.Object{}, err)
	w.check(client.Object{}, b.Change(t.Context(), client.BucketChange{Owner: new("alice")}))
	if w.mustBeAdopted("first-use"); !maps.Equal(before, look()) {
		t.Error("the bucket has changed")
	}
	w.check(w.c.Move(t.Context(), client.Source{Bucket: "first-use", Name: "retagged"}, "first-use", "moved"))
	alice.mustHaveLabels("/first-use/moved", "later", true)
}

// testDeletedBucket: no gateway brings a deleted bucket back, not even by an upload that has begun before.
func testDeletedBucket(t *testing.T, w *world) {
	other := *w
	other.server = w.serve(s3.Config{})
	w.must(200, "PUT", "/deleted-source", "")
	w.must(200, "PUT", "/deleted-source/name", "x")
	for _, c := range [][]string{
		{"PUT", "/deleted/late"},
		{"GET", "/deleted/name"},
		{"GET", "/deleted"},
		{"DELETE", "/deleted/name"},
		{"POST", "/deleted/late?uploads"},
		{"PUT", "/deleted/late", "X-Amz-Copy-Source", "deleted-source/name"},
	} {
		w.must(200, "PUT", "/deleted", "")
		other.must(200, "PUT", "/deleted/name", "x")
		w.must(204, "DELETE", "/deleted/name", "")
		w.must(204, "DELETE", "/deleted", "")
		if got := other.do(c[0], c[1], "", c[2:]...); got.code() != "NoSuchBucket" || w.stateOf("deleted") != client.BucketAbsent {
			t.Fatalf("%v: %d %s", c, got.status, got.body)
		}
	}

	w.must(200, "PUT", "/deleted", "")
	r, response := httptest.NewRequest("PUT", "/deleted/slow", strings.NewReader("x")), httptest.NewRecorder()
	r.Body = io.NopCloser(io.MultiReader(readerFunc(func([]byte) (int, error) {
		if got := w.do("DELETE", "/deleted", ""); got.status != 204 {
			t.Errorf("during the upload: %d %s", got.status, got.body)
		}
		return 0, io.EOF
	}), strings.NewReader("x")))
	sign(r, w.key, time.Now(), "")
	r.Header.Set("Content-Length", "1")
	if other.server.Config.Handler.ServeHTTP(response, r); response.Code != 404 || w.stateOf("deleted") != client.BucketAbsent {
		t.Errorf("an upload that has begun before: %d %s", response.Code, response.Body)
	}

	// A gateway that remembers the bucket serves the next one of its name.
	w.must(200, "PUT", "/deleted", "")
	other.must(404, "HEAD", "/deleted/name", "")
	w.must(204, "DELETE", "/deleted", "")
	w.must(200, "PUT", "/deleted", "")
	other.must(200, "PUT", "/deleted/name", "x")
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
