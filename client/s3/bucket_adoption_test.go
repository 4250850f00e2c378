package s3_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/internal/legacy"
	"github.com/ashlar/ashlar/client/s3/internal/statebucket"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These are values in the format of release 0.2.
const (
	oldPublic = `[{"To":"` + protocol.Everybody + `","Permission":"READ"}]`
	oldTags   = `{"TagSet":{"Tag":[{"Key":"k","Value":"later"}]}}`
	oldLabels = `{"tags":{"TagSet":{"Tag":[{"Key":"k","Value":"first"}]}},"acl":` + oldPublic + `}`
)

// oldCORS returns rules of about this size that allow https://example.org.
func oldCORS(size int) string {
	return `{"CORSRule":[{"AllowedMethod":["GET"],"AllowedOrigin":["https://example.org","` + strings.Repeat("a", size) + `"]}]}`
}

// TestAdoption runs adoptions by hand. The founder of an embedded cluster runs none until it is restarted.
func TestAdoption(t *testing.T) {
	tier.Need(t, tier.CI)
	newImpatientWorld(t).run(map[string]func(*testing.T, *world){
		"Waiting": testWaitingForAdoption, "OddSettings": testAdoptionOfOddSettings, "LargestSettings": testAdoptionOfLargestSettings,
		"SetAside": testSettingsSetAside, "Trash": testTrashAcrossAdoption,
	})
}

// newImpatientWorld has a gateway that allows all origins and public access, and waits for no adoption.
func newImpatientWorld(t *testing.T) *world {
	w := newWorld(t)
	w.server = w.serve(s3.Config{AllowPublic: true, CORSOrigins: []string{"*"}})
	w.server.Config.Handler.(*s3.Gateway).WaitForAdoption(0)
	return w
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
		statebucket.StoreName(metadata, statebucket.KeyName, name)
	}
	_, err = w.c.Put(w.t.Context(), s3.StateBucket, "setting/"+path, strings.NewReader(string(text)), client.WithUserMetadata(metadata))
	return err
}

func (w *world) putMarker(bucket string) client.Version {
	w.t.Helper()
	return w.check(w.c.Put(w.t.Context(), s3.StateBucket, "bucket/"+bucket, strings.NewReader(""))).Version
}

// putLabeled stores an object that is public and has a tag, in the old form.
func (w *world) putLabeled(bucket, name string) client.Version {
	w.t.Helper()
	const content = "content"
	digest := protocol.HashOf([]byte(content))
	return w.commitLabeled(&pb.CommitRequest{Bucket: bucket, Name: name, Inline: []byte(content), Size: uint64(len(content)), Digest: digest[:]})
}

// commitLabeled sends a commit with oldLabels, which the SDK cannot store.
func (w *world) commitLabeled(q *pb.CommitRequest) client.Version {
	w.t.Helper()
	var session pb.SessionOpenAnswer
	w.check(client.Object{}, w.c.Ask(w.t.Context(), protocol.PathSessionOpen, &pb.SessionOpenRequest{Session: []byte(rand.Text()[:16])}, &session))
	q.Call = &pb.Call{Session: session.Session, Opened: session.Version, Sequence: 1, LowestUnacked: 1}
	q.Labels = &pb.Labels{Data: []byte(oldLabels)}
	var ans pb.CommitAnswer
	w.check(client.Object{}, w.c.Ask(w.t.Context(), protocol.PathCommit, q, &ans))
	return pbversion.From(ans.Version)
}

func (w *world) putObjectSetting(bucket, name, kind string, version client.Version, value string) error {
	return w.putSetting(bucket+"/object/"+hashHex(name)+"/"+kind, name, version, value)
}

// fillOldBucket makes a bucket with each kind of setting, and enough stale ones for two steps.
func (w *world) fillOldBucket(bucket string) {
	w.t.Helper()
	var all errgroup.Group
	marker := w.putMarker(bucket)
	for kind, value := range map[string]string{
		"acl": oldPublic, "tags": oldTags, "cors": oldCORS(1),
		"public-access-block": `{"BlockPublicPolicy":true}`, "ownership": `{"Rule":[{"ObjectOwnership":"ObjectWriter"}]}`,
	} {
		all.Go(func() error { return w.putSetting(bucket+"/bucket/"+kind, "", marker, value) })
	}
	set := func(name, kind string, version client.Version, value string) {
		all.Go(func() error { return w.putObjectSetting(bucket, name, kind, version, value) })
	}
	putPlain := func(name string) client.Version {
		return w.check(w.c.Put(w.t.Context(), bucket, name, strings.NewReader("content"))).Version
	}
	w.putLabeled(bucket, "labeled")
	closed := w.putLabeled(bucket, "closed")
	set("closed", "acl", closed, "null")
	set("closed", "tags", closed, "null")
	set("retagged\r", "tags", w.putLabeled(bucket, "retagged\r"), oldTags)
	set("opened", "acl", putPlain("opened"), oldPublic)
	set("replaced", "acl", putPlain("replaced"), oldPublic)
	putPlain("replaced")
	for i := range protocol.MaxAdoptItems {
		set(fmt.Sprint("gone ", i), "acl", marker, "null")
	}
	w.check(client.Object{}, all.Wait())
}

// checkOldBucket reads what fillOldBucket has stored.
func (w *world) checkOldBucket(bucket string) {
	w.t.Helper()
	for query, want := range map[string]string{
		"?acl": "AllUsers", "?tagging": "later", "?cors": "example.org", "?publicAccessBlock": "<BlockPublicPolicy>true", "?ownershipControls": "ObjectWriter",
	} {
		w.has(w.must(200, "GET", "/"+bucket+query, ""), want)
	}
	w.mustHaveLabels("/"+bucket+"/labeled", "first", true)
	w.mustHaveLabels("/"+bucket+"/closed", "", false)
	w.mustHaveLabels("/"+bucket+"/retagged\r", "later", true)
	w.mustHaveLabels("/"+bucket+"/opened", "", true)
	w.mustHaveLabels("/"+bucket+"/replaced", "", false)
}

// adoptUntil runs an adoption, and interrupts it once it has copied this many settings.
func (w *world) adoptUntil(bucket string, most int) error {
	ctx, cancel := context.WithCancel(w.t.Context())
	defer cancel()
	copied := func(n int) {
		if most -= n; most <= 0 {
			cancel()
		}
	}
	return legacy.Adoption{Client: w.c, Bucket: bucket, AsidePrefix: "not-adopted/", Copied: copied, SetAside: func(string, error) {}}.Run(ctx)
}

func (w *world) adopt(bucket string) {
	w.t.Helper()
	w.check(client.Object{}, w.adoptUntil(bucket, math.MaxInt))
}

func (w *world) hasOldObjects(bucket string) bool {
	w.t.Helper()
	for e, err := range w.c.List(w.t.Context(), s3.StateBucket) {
		if w.check(e.Object, err); e.Name == "bucket/"+bucket || strings.HasPrefix(e.Name, "setting/"+bucket+"/") {
			return true
		}
	}
	return false
}

func (w *world) restartLeader() {
	w.t.Helper()
	w.check(client.Object{}, errors.Join(w.cluster.KillMetaserver(0), w.cluster.RestartMetaserver(w.t.Context(), 0)))
}

// findings returns the text of the findings with this code.
func (w *world) findings(code string) (text string) {
	w.t.Helper()
	var ans pb.FindingsAnswer
	w.check(client.Object{}, w.c.Ask(w.t.Context(), protocol.PathFindings, &pb.FindingsRequest{}, &ans))
	for _, f := range ans.GetFindings() {
		if f.GetCode() == code {
			text += f.String()
		}
	}
	return text
}

// TestLeaderAdopts: a new leader continues from every step, and a bucket whose setting cannot be read delays no other.
func TestLeaderAdopts(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newImpatientWorld(t)
	copyUntil := func(bucket string, settings int) {
		if w.adoptUntil(bucket, settings) == nil {
			t.Fatalf("the adoption of %s was not interrupted", bucket)
		}
	}
	finish := func(bucket string) {
		copyUntil(bucket, protocol.MaxAdoptItems+1)
		w.step(bucket, pb.BucketAdoptRequest_FINISH)
	}
	steps := map[string]func(bucket string){
		"marked":       func(string) {},
		"frozen":       func(b string) { w.step(b, pb.BucketAdoptRequest_FREEZE) },
		"half-copied":  func(b string) { copyUntil(b, 1) },
		"copied":       func(b string) { copyUntil(b, protocol.MaxAdoptItems+1) },
		"finished":     finish,
		"half-cleaned": func(b string) { finish(b); w.step(b, pb.BucketAdoptRequest_CLEAN) },
	}
	for bucket, reach := range steps {
		w.fillOldBucket(bucket)
		reach(bucket)
		if w.stateOf(bucket) == client.BucketCreated {
			w.checkOldBucket(bucket)
		} else {
			w.responses(w.anonymous("GET", "/"+bucket+"/closed", ""), 503, "SlowDown")
		}
	}
	w.check(client.Object{}, w.putObjectSetting("deleted", "name", "acl", client.Version{Generation: 1}, "null"))
	w.check(client.Object{}, w.putSetting("a-stuck/bucket/cors", "", w.putMarker("a-stuck"), oldCORS(2*protocol.MaxInlineSizeLevel2)))
	if got := w.findings("adoption-unfinished"); !strings.Contains(got, "5 buckets: a-stuck, copied, frozen, half-copied, marked") {
		t.Errorf("the finding is %q", got)
	}

	w.check(client.Object{}, w.cluster.KillBlockserver(0))
	w.restartLeader()
	for bucket := range steps {
		wait.Until(t, bucket+" to be adopted", func() bool { return !w.hasOldObjects(bucket) })
		w.checkOldBucket(bucket)
	}
	wait.Until(t, "the settings of a deleted bucket to go", func() bool { return !w.hasOldObjects("deleted") })
	if got := w.findings("adoption-unfinished"); !strings.Contains(got, "1 bucket: a-stuck") {
		t.Errorf("without its blockserver, the finding is %q", got)
	}
	w.check(client.Object{}, w.cluster.RestartBlockserver(t.Context(), 0))
	wait.Until(t, "the last bucket to be adopted", func() bool { return w.findings("adoption-unfinished") == "" })
	w.has(w.must(200, "GET", "/a-stuck?cors", ""), "example.org")
}

// testWaitingForAdoption: nothing is served or changed before the adoption, and a request that waits for it succeeds.
func testWaitingForAdoption(t *testing.T, w *world) {
	w.fillOldBucket("waiting")
	w.must(200, "PUT", "/served", "")
	for _, c := range [][]string{
		{"GET", "/waiting"},
		{"PUT", "/waiting"},
		{"DELETE", "/waiting"},
		{"GET", "/waiting?publicAccessBlock"},
		{"GET", "/waiting/closed?tagging"},
		{"GET", "/waiting/labeled"},
		{"PUT", "/waiting/new"},
		{"DELETE", "/waiting/labeled"},
		{"POST", "/waiting/parts?uploads"},
		{"PUT", "/served/copy", "X-Amz-Copy-Source", "waiting/labeled"},
		{"OPTIONS", "/waiting/labeled", "Origin", "https://example.org", "Access-Control-Request-Method", "GET"},
	} {
		w.has(w.must(503, c[0], c[1], "", c[2:]...), "bucket waiting is not adopted yet")
	}
	w.responses(w.anonymous("GET", "/waiting/opened", ""), 503, "SlowDown")
	w.has(w.must(200, "GET", "/", ""), "<Name>waiting<")

	patient := *w
	patient.server = w.serve(s3.Config{AllowPublic: true})
	patient.server.Config.Handler.(*s3.Gateway).WaitForAdoption(time.Hour)
	var adopting errgroup.Group
	adopting.Go(func() error { return w.adoptUntil("waiting", math.MaxInt) })
	patient.responses(patient.anonymous("GET", "/waiting/opened", ""), 200, "")
	w.check(client.Object{}, adopting.Wait())
	w.checkOldBucket("waiting")
}

// testAdoptionOfOddSettings: settings without a name count, and those of an earlier bucket do not.
func testAdoptionOfOddSettings(t *testing.T, w *world) {
	w.putMarker("odd")
	version := w.putLabeled("odd", "unnamed")
	w.check(client.Object{}, errors.Join(
		w.putSetting("odd/object/"+hashHex("unnamed")+"/acl", "", version, "null"),
		w.putSetting("odd/object/"+hashHex("gone")+"/acl", "", version, oldPublic),
		w.putSetting("odd/bucket/acl", "", client.Version{Generation: 1}, oldPublic),
	))
	w.adopt("odd")
	w.mustHaveLabels("/odd/unnamed", "first", false)
	w.responses(w.anonymous("GET", "/odd", ""), 403, "AccessDenied")
}

// testAdoptionOfLargestSettings: together they are too large for one entry of the log.
func testAdoptionOfLargestSettings(t *testing.T, w *world) {
	var tags []string
	for i := range protocol.MaxBucketTags {
		tags = append(tags, fmt.Sprintf(`{"Key":"%02d%s","Value":"%s"}`, i, strings.Repeat("𝄞", protocol.MaxTagKey-2), strings.Repeat("𝄞", protocol.MaxTagValue)))
	}
	marker := w.putMarker("large")
	w.check(client.Object{}, errors.Join(
		w.putSetting("large/bucket/cors", "", marker, oldCORS(protocol.MaxCORSSize-len(oldCORS(0)))),
		w.putSetting("large/bucket/tags", "", marker, `{"TagSet":{"Tag":[`+strings.Join(tags, ",")+`]}}`),
	))
	w.adopt("large")
	w.has(w.must(200, "GET", "/large?cors", ""), "example.org")
	if n := strings.Count(w.must(200, "GET", "/large?tagging", "").body, "<Tag>"); n != len(tags) {
		t.Errorf("the bucket has %d tags", n)
	}
	header := "<ExposeHeader>" + strings.Repeat("a", 1021) + "</ExposeHeader>"
	for status, kib := range map[int]int{400: protocol.MaxCORSSize >> 10, 200: protocol.MaxCORSSize>>10 - 1} {
		rule := "<AllowedMethod>GET</AllowedMethod><AllowedOrigin>https://example.org</AllowedOrigin>" + strings.Repeat(header, kib)
		w.must(status, "PUT", "/large?cors", "<CORSConfiguration><CORSRule>"+rule+"</CORSRule></CORSConfiguration>")
	}
}

// testSettingsSetAside: a setting that cannot be copied is kept, allows nothing, and is reported until it is deleted.
func testSettingsSetAside(t *testing.T, w *world) {
	ctx, rules := t.Context(), oldCORS(protocol.MaxCORSSize)
	putDamaged := func(path string) {
		w.check(w.c.Put(ctx, s3.StateBucket, "setting/"+path, strings.NewReader("no JSON")))
	}
	marker := w.putMarker("aside")
	w.putLabeled("aside", "labeled")
	w.putLabeled("aside", "damaged")
	putDamaged("aside/object/" + hashHex("damaged") + "/acl")
	w.check(client.Object{}, errors.Join(
		w.putObjectSetting("aside", "invalid", "acl", w.putLabeled("aside", "invalid"), `[{"To":"bob","Permission":"EAT"}]`),
		w.putSetting("aside/bucket/cors", "", marker, rules),
		w.putSetting("aside/bucket/tags", "", marker, oldTags),
	))
	w.adopt("aside")
	w.has(w.must(200, "GET", "/aside?tagging", ""), "later")
	w.mustHaveLabels("/aside/labeled", "first", true)
	w.mustHaveLabels("/aside/damaged", "first", false)
	w.mustHaveLabels("/aside/invalid", "first", false)
	w.must(403, "OPTIONS", "/aside/labeled", "", "Origin", "https://other.example", "Access-Control-Request-Method", "GET")
	kept, err := w.c.Get(ctx, s3.StateBucket, "not-adopted/aside/bucket/cors")
	w.check(client.Object{}, err)
	defer kept.Close()
	if text, err := io.ReadAll(kept); err != nil || !strings.Contains(string(text), rules) {
		t.Errorf("the rules are not kept: %d bytes, %v", len(text), err)
	}

	for kind, want := range map[string][2]string{
		"acl": {"acl", "FULL_CONTROL"}, "public-access-block": {"publicAccessBlock", "<IgnorePublicAcls>true"}, "ownership": {"ownershipControls", "BucketOwnerEnforced"},
	} {
		bucket := "aside-" + kind
		w.putMarker(bucket)
		w.putLabeled(bucket, "labeled")
		putDamaged(bucket + "/bucket/" + kind)
		w.adopt(bucket)
		w.has(w.must(200, "GET", "/"+bucket+"?"+want[0], ""), want[1])
		w.mustHaveLabels("/"+bucket+"/labeled", "first", kind == "acl")
		w.responses(w.anonymous("GET", "/"+bucket, ""), 403, "AccessDenied")
	}

	found := w.findings("setting-not-adopted")
	for _, want := range []string{"bucket/cors", "bucket/ownership", hashHex("damaged"), hashHex("invalid"), "ashlar rm -r --force ashlar.s3/not-adopted/aside/"} {
		if !strings.Contains(found, want) {
			t.Errorf("the findings lack %s: %s", want, found)
		}
	}
	for e, err := range w.c.List(ctx, s3.StateBucket, client.WithPrefix("not-adopted/")) {
		w.check(e.Object, cmp.Or(err, w.c.Delete(ctx, s3.StateBucket, e.Name)))
	}
	if found := w.findings("setting-not-adopted"); found != "" {
		t.Errorf("the findings stay: %s", found)
	}
}

// testTrashAcrossAdoption: an object that was deleted before the adoption comes back whole and private, whether it is
// undeleted before the adoption or after it.
func testTrashAcrossAdoption(t *testing.T, w *world) {
	ctx := t.Context()
	w.putMarker("trashed")
	_, err := w.c.SetBucket(ctx, "trashed", client.BucketChange{TrashKeep: new(time.Hour)})
	w.check(client.Object{}, err)
	acls := map[string]string{"labeled": "", "closed": "null", "opened": oldPublic}
	for _, when := range []string{"before/", "after/"} {
		for name, acl := range acls {
			if version := w.putLabeled("trashed", when+name); acl != "" {
				w.check(client.Object{}, w.putObjectSetting("trashed", when+name, "acl", version, acl))
			}
			w.check(client.Object{}, w.c.Delete(ctx, "trashed", when+name))
		}
	}
	for _, when := range []string{"before/", "after/"} {
		for name := range acls {
			_, err := w.c.Undelete(ctx, "trashed", when+name)
			w.check(client.Object{}, err)
			if o := w.check(w.c.Stat(ctx, "trashed", when+name)); o.Labels != "" || !o.Origin.IsZero() {
				t.Errorf("%s is still tied to its labels or settings: %+v", o.Name, o)
			}
		}
		w.adopt("trashed")
		for name := range acls {
			w.mustHaveLabels("/trashed/"+when+name, "", false)
			w.has(w.must(200, "GET", "/trashed/"+when+name, ""), "content")
		}
	}
}
