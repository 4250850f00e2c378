//go:build scenarios

package secure_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

var gatewayKey = s3.OneKey{ID: "upgrade", Secret: "a-secret-for-this-test-only"}

const finalTags = "<Tagging><TagSet><Tag><Key>stage</Key><Value>final</Value></Tag></TagSet></Tagging>"

// s3Door sends requests to the process of a gateway.
type s3Door struct {
	t   *testing.T
	ctx context.Context
	*cluster.Member
}

// try returns the status 0 if the gateway does not answer. header has pairs of names and values.
func (g s3Door) try(method, target, body string, header ...string) *s3test.Answer {
	path, rawQuery, _ := strings.Cut(target, "?")
	query, _ := url.ParseQuery(rawQuery)
	r := s3test.Request{Method: method, Path: path, Query: query, Header: http.Header{}, Body: []byte(body)}
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	answer, err := (&s3test.Client{Endpoint: "http://" + g.Address, Key: gatewayKey}).Do(g.ctx, r)
	if err != nil {
		return &s3test.Answer{Body: []byte(err.Error())}
	}
	return answer
}

func (g s3Door) must(status int, method, target, body string, header ...string) string {
	g.t.Helper()
	answer := g.try(method, target, body, header...)
	if answer.Status != status {
		g.t.Fatalf("%s: %s %s: status %d, not %d: %s", g.Name, method, target, answer.Status, status, answer.Body)
	}
	return string(answer.Body)
}

// getUnsigned returns the status of a request without a key, or 0.
func (g s3Door) getUnsigned(path string) int {
	r, err := http.NewRequestWithContext(g.ctx, http.MethodGet, "http://"+g.Address+path, nil)
	if err != nil {
		return 0
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0
	}
	defer func() { _ = answer.Body.Close() }()
	_, _ = io.Copy(io.Discard, answer.Body)
	return answer.StatusCode
}

// listBuckets leaves out the milliseconds of dates, which only the released gateway has.
func (g s3Door) listBuckets() string {
	g.t.Helper()
	return regexp.MustCompile(`\.\d{3}Z`).ReplaceAllString(g.must(200, "GET", "/", ""), "Z")
}

func (g s3Door) await() {
	g.t.Helper()
	wait.Within(g.t, g.ctx, g.Name+" to serve", func() bool { return g.try("GET", "/", "").Status == http.StatusOK })
}

// fill makes a bucket with settings that override labels, more than one step of an adoption takes.
func (g s3Door) fill(bucket string) {
	g.t.Helper()
	g.must(200, "PUT", "/"+bucket, "")
	g.must(200, "PUT", "/"+bucket+"?tagging", finalTags)
	g.must(200, "PUT", "/"+bucket+"/open", "content", "X-Amz-Acl", "public-read", "X-Amz-Tagging", "stage=draft")
	g.must(200, "PUT", "/"+bucket+"/open?tagging", finalTags)
	var all errgroup.Group
	all.SetLimit(16)
	for i := range protocol.MaxAdoptItems {
		all.Go(func() error { return g.putClosed(fmt.Sprint("/", bucket, "/closed", i)) })
	}
	if err := all.Wait(); err != nil {
		g.t.Fatal(err)
	}
}

// putClosed stores a public object, and makes it private.
func (g s3Door) putClosed(path string) error {
	answer := g.try("PUT", path, path, "X-Amz-Acl", "public-read")
	if answer.Status == http.StatusOK {
		answer = g.try("PUT", path+"?acl", "", "X-Amz-Acl", "private")
	}
	if answer.Status != http.StatusOK {
		return fmt.Errorf("%s: %s: status %d: %s", g.Name, path, answer.Status, answer.Body)
	}
	return nil
}

// check reads what fill has stored.
func (g s3Door) check(bucket string) {
	g.t.Helper()
	for _, target := range []string{"/" + bucket + "?tagging", "/" + bucket + "/open?tagging"} {
		if got := g.must(200, "GET", target, ""); !strings.Contains(got, "<Value>final<") {
			g.t.Errorf("%s: %s: %s", g.Name, target, got)
		}
	}
	if status := g.getUnsigned("/" + bucket + "/open"); status != http.StatusOK {
		g.t.Errorf("%s: the public object of %s has status %d", g.Name, bucket, status)
	}
	g.checkClosed(bucket, http.StatusForbidden)
}

func (g s3Door) checkClosed(bucket string, want int) {
	g.t.Helper()
	for i := range protocol.MaxAdoptItems {
		if status := g.getUnsigned(fmt.Sprint("/", bucket, "/closed", i)); status != want {
			g.t.Fatalf("%s: private object %d of %s has status %d, not %d", g.Name, i, bucket, status, want)
		}
	}
}

// closeObjects makes objects private through all gateways, and asks for them without a key. Requests may fail, but none
// may get an object after its change was acknowledged. end returns these objects.
func closeObjects(t *testing.T, bucket, prefix string, gateways ...s3Door) (end func() []string) {
	running, stop := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	const racingRounds = 30 // They overlap the step of the adoption. The rest waits for restarts.
	closed := make([][]string, len(gateways))
	for w, g := range gateways {
		g.ctx = running
		workers.Go(func() {
			pace := time.Tick(loadPause)
			for i := 0; running.Err() == nil; i++ {
				if i >= racingRounds {
					<-pace
				}
				if path := fmt.Sprint("/", bucket, "/", prefix, w, "-", i); g.putClosed(path) == nil {
					closed[w] = append(closed[w], path)
				}
				for _, asked := range gateways {
					for _, path := range append([]string{fmt.Sprint("/", bucket, "/closed", i%protocol.MaxAdoptItems)}, closed[w][max(0, len(closed[w])-2):]...) {
						if asked.getUnsigned(path) == http.StatusOK {
							t.Errorf("%s has made %s public", asked.Name, path)
						}
					}
				}
			}
		})
	}
	end = func() []string {
		stop()
		workers.Wait()
		return slices.Concat(closed...)
	}
	t.Cleanup(func() { end() })
	return end
}

// TestAdoptBesideReleasedGateway upgrades a cluster of the last release under load, and one of its two gateways. Then it
// stops an adoption at each step, and kills both gateways and the leader there. Nothing becomes public or gets lost.
func TestAdoptBesideReleasedGateway(t *testing.T) {
	tier.Need(t, tier.Full)
	tier.NeedProgram(t, "curl")
	cluster.SkipRaced(t)
	c, ctx := cluster.StartTest(t, cluster.Config{Binary: cluster.BuildReleased(t, t.Context(), cluster.SecondRelease), Released: true})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keyFile := writeFile(t, "aws_access_key_id = "+gatewayKey.ID+"\naws_secret_access_key = "+gatewayKey.Secret+"\n")
	addGateway := func() s3Door {
		m, err := c.AddGateway(keyFile, "--allow-public")
		must(err)
		g := s3Door{t, ctx, m}
		g.await()
		return g
	}
	old, upgraded := addGateway(), addGateway()
	must(errors.Join(upgraded.Stop(), upgraded.Upgrade(binary)))
	upgraded.await()

	sdk, err := c.Client(ctx)
	must(err)
	defer func() { _ = sdk.Close() }()
	steps := listAdoptionSteps(ctx, sdk)
	for i, step := range steps {
		[]s3Door{old, upgraded}[i%2].fill(step.bucket)
		[]s3Door{upgraded, old}[i%2].check(step.bucket)
	}
	checkSharedBuckets(t, ctx, sdk, old, upgraded)
	checkLevel2(t, ctx, c, old, upgraded)

	endLoad := load(t, ctx, client.Config{Endpoints: c.Endpoints()})
	endClosing := closeObjects(t, steps[0].bucket, "during-upgrade", old, upgraded)
	for i, m := range inOrder(t, ctx, c) {
		wait.Within(t, ctx, m.Name+" to be allowed to stop", func() bool { return mayStop(ctx, c, m) })
		must(errors.Join(m.Stop(), m.Upgrade(binary)))
		wait.Within(t, ctx, m.Name+" to be back", func() bool { return isReady(ctx, m) && isWhole(ctx, c, trust.Files{}) })
		if i == 0 {
			if err := s3.Adopt(ctx, sdk, steps[0].bucket); protocol.KindOf(err) != protocol.Unsupported {
				t.Errorf("an adoption at feature level 2: %v", err)
			}
		}
		if i == len(c.Meta)-2 {
			checkSharedBuckets(t, ctx, sdk, old, upgraded)
			checkLevel2(t, ctx, c, old, upgraded)
		}
	}
	wait.Within(t, ctx, "the feature level to rise", func() bool {
		status, err := sdk.Status(ctx)
		return err == nil && status.GetFeatureLevel() == featurelevel.Floor
	})
	closed := endClosing()
	checkSharedBuckets(t, ctx, sdk, old, upgraded)

	for _, step := range steps {
		// A gateway of this release that starts would go on with the adoption.
		upgraded.Kill()
		endClosing := closeObjects(t, step.bucket, "during-adoption", old)
		if err := step.reach(); err != nil {
			t.Fatalf("%s: %v", step.bucket, err)
		}
		leader, err := c.Leader(ctx)
		must(err)
		must(errors.Join(leader.Restart(), old.Restart()))
		old.await()
		b, err := sdk.Bucket(ctx, step.bucket)
		if must(err); b.State != step.state {
			t.Fatalf("%s is %s", step.bucket, b.State)
		}
		if b.State == client.BucketCreated {
			old.checkClosed(step.bucket, http.StatusNotImplemented)
		} else {
			old.check(step.bucket)
			if out, _ := ashlarOf(ctx, c, "doctor"); !strings.Contains(out, "ashlar s3 adopt "+step.bucket) {
				t.Errorf("doctor does not note the adoption of %s: %s", step.bucket, out)
			}
		}
		must(upgraded.Start())
		upgraded.await()
		upgraded.check(step.bucket)
		wait.Within(t, ctx, "the gateway to finish the adoption", func() bool {
			b, err := sdk.Bucket(ctx, step.bucket)
			return err == nil && b.State == client.BucketCreated
		})
		closed = append(closed, endClosing()...)
	}
	endLoad()
	checkUsageAfterUpgrade(t, ctx, c, sdk)

	checkFirstPolicy(t, ctx, c, old, upgraded)
	old.fill("last")
	if out, err := ashlarOf(ctx, c, "s3", "adopt", "--all"); err != nil || !strings.Contains(out, "adopted last; settings copied: 102") {
		t.Fatalf("%v: %s", err, out)
	}
	if got := old.must(501, "GET", "/last/open", ""); !strings.Contains(got, "upgrade this gateway") {
		t.Errorf("the released gateway does not say what helps: %s", got)
	}
	upgraded.check("last")
	for _, step := range steps {
		upgraded.check(step.bucket)
	}
	t.Logf("%d objects were made private meanwhile", len(closed))
	for _, path := range closed {
		if status := upgraded.getUnsigned(path); status != http.StatusForbidden || upgraded.must(200, "GET", path, "") != path {
			t.Fatalf("%s has status %d without a key, or other content", path, status)
		}
	}
	upgraded.must(200, "PUT", "/in-the-log", "")
	for e, err := range sdk.List(ctx, s3.StateBucket) {
		t.Fatalf("%s is left in %s: %v", e.Name, s3.StateBucket, err)
	}
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// checkLevel2: today's command and gateway do what the release can, and say what the rest needs.
func checkLevel2(t *testing.T, ctx context.Context, c *cluster.Cluster, old, upgraded s3Door) {
	t.Helper()
	if out, err := ashlarOf(ctx, c, "apply", writeFile(t, "buckets: {early: {trash: 1d, tags: {stage: final}}}")); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if got := old.must(200, "GET", "/early?tagging", ""); !strings.Contains(got, "<Value>final<") {
		t.Errorf("the released gateway lacks the tags of apply: %s", got)
	}
	if out, err := ashlarOf(ctx, c, "bucket", "show", "early"); err != nil || !strings.Contains(out, "1d") {
		t.Errorf("%v: %s", err, out)
	}
	upgraded.must(200, "PUT", "/early/name", "content")
	for _, args := range [][]string{
		{"apply", writeFile(t, "buckets: {too-early: {versioning: enabled}}")},
		{"bucket", "create", "too-early"},
		{"bucket", "set", "early", "--versioning", "enabled"},
		{"tag", "set", "early/name", "stage=final"},
		{"s3", "adopt", "--all"},
	} {
		if out, err := ashlarOf(ctx, c, args...); err == nil || !strings.Contains(out, "upgrade all metaservers") {
			t.Errorf("%v: %v: %s", args, err, out)
		}
	}
	if got := upgraded.must(501, "PUT", "/early?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"); !strings.Contains(got, "upgrade all metaservers") {
		t.Errorf("the gateway does not say what helps: %s", got)
	}
	old.must(404, "HEAD", "/too-early", "")
	upgraded.must(204, "DELETE", "/early/name", "")
	upgraded.must(204, "DELETE", "/early", "")
}

// checkFirstPolicy: once a first policy is acknowledged, the released gateway serves nothing that it denies.
func checkFirstPolicy(t *testing.T, ctx context.Context, c *cluster.Cluster, old, upgraded s3Door) {
	t.Helper()
	deny := func(bucket string) string {
		return `{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::` + bucket + `/*"}]}`
	}
	run := func(args ...string) func() error {
		return func() error {
			if out, err := ashlarOf(ctx, c, args...); err != nil || !strings.Contains(out, "earlier releases") {
				return errors.Join(err, fmt.Errorf("%v does not warn of the adoption: %s", args, out))
			}
			return nil
		}
	}
	ways := map[string]func() error{
		"by-apply":   run("apply", writeFile(t, "buckets: {by-apply: {quota: 1GB, policy: "+deny("by-apply")+"}}")),
		"by-command": run("bucket", "set", "by-command", "--policy", writeFile(t, deny("by-command"))),
		"implicit":   run("bucket", "set", "implicit", "--policy", writeFile(t, deny("implicit"))),
		"by-s3": func() error {
			if answer := upgraded.try("PUT", "/by-s3?policy", deny("by-s3")); answer.Status != http.StatusNoContent {
				return fmt.Errorf("PutBucketPolicy: status %d: %s", answer.Status, answer.Body)
			}
			return nil
		},
	}
	if out, err := ashlarOf(ctx, c, "put", writeFile(t, "content"), "implicit/name"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for bucket := range ways {
		if bucket != "implicit" {
			old.must(200, "PUT", "/"+bucket, "")
			old.must(200, "PUT", "/"+bucket+"/name", "content")
		}
	}
	var all errgroup.Group
	for bucket, setPolicy := range ways {
		old.must(200, "GET", "/"+bucket+"/name", "")
		all.Go(func() error {
			if err := setPolicy(); err != nil {
				return err
			}
			for g, want := range map[s3Door]int{old: http.StatusNotImplemented, upgraded: http.StatusForbidden} {
				if got := g.try("GET", "/"+bucket+"/name", "").Status; got != want {
					t.Errorf("%s: %s has status %d after its policy, not %d", g.Name, bucket, got, want)
				}
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		t.Fatal(err)
	}
}

// ashlarOf runs today's command.
func ashlarOf(ctx context.Context, c *cluster.Cluster, args ...string) (string, error) {
	cmd := c.Command(ctx, args...)
	cmd.Path = binary
	out, err := cmd.CombinedOutput()
	return string(out), err
}

type adoptionStep struct {
	bucket string
	state  client.BucketState
	reach  func() error
}

func listAdoptionSteps(ctx context.Context, sdk *client.Client) []adoptionStep {
	send := func(bucket string, step pb.BucketAdoptRequest_Step) error {
		_, _, err := sdk.Adopt(ctx, &pb.BucketAdoptRequest{Bucket: bucket, Step: step})
		return err
	}
	runUntil := func(bucket string, stops func(s3.AdoptionProgress) bool) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		err := s3.Adoption{Client: sdk, Progress: func(p s3.AdoptionProgress) {
			if stops(p) {
				cancel()
			}
		}}.Run(ctx, bucket)
		if ctx.Err() != nil {
			return nil
		}
		return errors.Join(err, errors.New("the adoption was not stopped"))
	}
	copyAll := func(bucket string) error {
		err := send(bucket, pb.BucketAdoptRequest_FREEZE)
		all := 0
		if err == nil {
			err = s3.Adoption{Client: sdk, DryRun: true, Progress: func(p s3.AdoptionProgress) { all = p.Settings }}.Run(ctx, bucket)
		}
		return errors.Join(err, runUntil(bucket, func(p s3.AdoptionProgress) bool { return p.Settings == all }))
	}
	waits := func(p s3.AdoptionProgress) bool { return p.Wait > 0 }
	return []adoptionStep{
		{"frozen", client.BucketAdopting, func() error { return send("frozen", pb.BucketAdoptRequest_FREEZE) }},
		{"half-copied", client.BucketAdopting, func() error {
			return runUntil("half-copied", func(p s3.AdoptionProgress) bool { return p.Settings > 0 })
		}},
		{"copied", client.BucketAdopting, func() error { return copyAll("copied") }},
		{"finished", client.BucketCreated, func() error { return runUntil("finished", waits) }},
		{"half-cleaned", client.BucketCreated, func() error {
			return errors.Join(runUntil("half-cleaned", waits), send("half-cleaned", pb.BucketAdoptRequest_CLEAN))
		}},
	}
}

// checkSharedBuckets: until an adoption, each gateway serves the buckets and uploads that the other has made.
func checkSharedBuckets(t *testing.T, ctx context.Context, sdk *client.Client, old, upgraded s3Door) {
	t.Helper()
	if _, err := sdk.Put(ctx, "of-the-sdk", "name", strings.NewReader("content")); err != nil {
		t.Fatal(err)
	}
	for _, pair := range [][2]s3Door{{old, upgraded}, {upgraded, old}} {
		one, other := pair[0], pair[1]
		one.must(200, "PUT", "/shared", "")
		other.must(409, "PUT", "/shared", "")
		if a, b := one.listBuckets(), other.listBuckets(); a != b {
			t.Errorf("the gateways list other buckets:\n%s\n%s", a, b)
		}
		_, id, _ := strings.Cut(one.must(200, "POST", "/shared/parts?uploads", "", "X-Amz-Tagging", "stage=final"), "<UploadId>")
		id, _, _ = strings.Cut(id, "<")
		etag := other.try("PUT", "/shared/parts?partNumber=1&uploadId="+id, "content").Header.Get("Etag")
		other.must(200, "POST", "/shared/parts?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
		if got := one.must(200, "GET", "/shared/parts?tagging", ""); !strings.Contains(got, "<Value>final<") {
			t.Errorf("the upload has lost its tag: %s", got)
		}
		other.must(409, "DELETE", "/shared", "")
		other.must(204, "DELETE", "/shared/parts", "")
		other.must(204, "DELETE", "/shared", "")
		one.must(404, "HEAD", "/shared", "")
	}
}
