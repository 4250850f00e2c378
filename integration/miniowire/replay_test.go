//go:build scenarios

package miniowire

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// TestRecordedSDKCalls requires that each request has the response and the effect that it has in MinIO, or differs as
// the manual says. A refused request must change nothing.
func TestRecordedSDKCalls(t *testing.T) {
	tier.Need(t, tier.Full)
	r := startReplay(t)
	paths, err := filepath.Glob("testdata/recordings/minio-*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no recordings: %v", err)
	}
	var recorded, compared int
	for _, path := range paths {
		for _, calls := range readRecordings(t, path) {
			recorded++
			t.Run(fmt.Sprintf("%s/%s,%s", strings.TrimSuffix(filepath.Base(path), ".txt"), calls.title, calls.fixture), func(t *testing.T) {
				compared++
				r.compare(t, calls)
			})
		}
	}
	for _, a := range allowances {
		if compared == recorded && !r.used[a] {
			t.Errorf("the difference %q is allowed for %q, but has not occurred", a.facts, a.request)
		}
	}
}

type replay struct {
	minio, ashlar string
	fixtures      map[string][]*step
	// unchanged has a pair of buckets for each fixture, for the recordings that only read.
	unchanged map[string][2]*player
	buckets   int
	used      map[*allowance]bool
}

func startReplay(t *testing.T) *replay {
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(webhook.Close)
	env := []string{"MINIO_KMS_SECRET_KEY=" + miniotest.KMSKey, "MINIO_NOTIFY_WEBHOOK_ENABLE_hook=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook=" + webhook.URL}
	mode := server.NewMachine(t, ashlar, nil)
	mode.Env = slices.Concat(mode.Env, env, []string{"MINIO_ROOT_USER=" + keyID, "MINIO_ROOT_PASSWORD=" + secret})
	mode.Quiet = true
	mode.LaunchRole("minio", "server", "data", "--address", "127.0.0.1:0", "-o", "json")
	minio := miniotest.Start(t, miniotest.Config{Program: otherstores.FindProgram(t, "minio"), Env: env})
	r := &replay{
		minio: strings.TrimPrefix(minio.URL, "http://"), ashlar: strings.TrimPrefix(mode.Await().Endpoint, "http://"),
		fixtures: map[string][]*step{}, unchanged: map[string][2]*player{}, used: map[*allowance]bool{},
	}
	for _, fixture := range readRecordings(t, "testdata/recordings/fixtures.txt") {
		r.fixtures[fixture.title] = fixture.steps
	}
	t.Cleanup(func() {
		if !mode.IsRunning() {
			t.Log(mode.Log())
		}
	})
	return r
}

func (r *replay) prepareBuckets(t *testing.T, calls *recording) (there, here *player) {
	onlyReads := !slices.ContainsFunc(calls.steps, (*step).isWrite)
	pair, exists := r.unchanged[calls.fixture]
	if onlyReads && exists {
		return pair[0], pair[1]
	}
	r.buckets++
	for i, address := range []string{r.minio, r.ashlar} {
		pair[i] = &player{address: address, variables: map[string]string{"Bucket": fmt.Sprint("call-", r.buckets)}}
		for _, s := range r.fixtures[calls.fixture] {
			if got := pair[i].play(t, s); got.status != s.status {
				t.Fatalf("%v at %s: %d %s", s, address, got.status, got.body)
			}
		}
	}
	if onlyReads {
		r.unchanged[calls.fixture] = pair
	}
	return pair[0], pair[1]
}

// compare ends at the first write after which the buckets differ, because later differences would only follow from it.
func (r *replay) compare(t *testing.T, calls *recording) {
	there, here := r.prepareBuckets(t, calls)
	subresources := calls.subresources()
	var before []string
	for _, s := range calls.steps {
		want, got := there.play(t, s), here.play(t, s)
		if want.status != s.status {
			t.Fatalf("%v\nMinIO responded to the SDK with %d, but to the replay with %d %s", s, s.status, want.status, want.body)
		}
		report := func(what string, facts []string) {
			if len(facts) > 0 {
				t.Errorf("%v\n%s:\n\t%s", s, what, strings.Join(facts, "\n\t"))
			}
		}
		unlisted := r.dropAllowed(calls, s, compareResponses(want, got))
		if len(unlisted) > 0 && got.isRefusal() {
			t.Log(got.body)
		}
		report("the responses differ", unlisted)
		if !s.isWrite() || partNumber.MatchString(s.target) { // The effect of a part shows after the completion.
			continue
		}
		after := here.describeBucket(t, subresources)
		if got.isRefusal() {
			if before == nil {
				_, untouched := r.prepareBuckets(t, &recording{fixture: calls.fixture})
				before = untouched.describeBucket(t, subresources)
			}
			report("a refused request has changed the bucket", append(subtract("before", before, after), subtract("after", after, before)...))
			if !want.isRefusal() {
				return
			}
			continue
		}
		unlisted = r.dropAllowed(calls, s, compareFacts(there.describeBucket(t, subresources), after))
		report("the effects differ", unlisted)
		if len(unlisted) > 0 {
			return
		}
		before = after
	}
}

func compareResponses(there, here response) []string {
	want, got := there.describe(), here.describe()
	hasRefusal := there.isRefusal() || here.isRefusal()
	if hasRefusal && want[0] != got[0] {
		return []string{fmt.Sprintf("MinIO: %s, Ashlar: %s", want[0], got[0])}
	}
	return compareFacts(want, got)
}

func compareFacts(there, here []string) []string {
	return slices.DeleteFunc(append(subtract("MinIO", there, here), subtract("Ashlar", here, there)...), unimportant.MatchString)
}

func (r *replay) dropAllowed(calls *recording, s *step, facts []string) []string {
	text := fmt.Sprintf("%v in %s", s, calls.title)
	return slices.DeleteFunc(facts, func(fact string) (isAllowed bool) {
		for _, a := range allowances {
			if a.facts.MatchString(fact) && a.request.MatchString(text) {
				r.used[a] = true
				isAllowed = true
			}
		}
		return isAllowed
	})
}
