package s3_test

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/protocol"
)

// moveBed is a server in the middle of a move, with a real MinIO's drive. The objects named secret cannot be copied, because the
// cluster does not encrypt.
type moveBed struct {
	*world
	drive string
	store *miniofolder.Store
	move  *moving.Move
	// passed stands for the cursor in the move's record.
	passed moving.Position
	// responsesLeft kills the server when it reaches zero, after the cluster has executed the request.
	responsesLeft *atomic.Int64
}

// newMoveBed calls prepare before MinIO's folders are opened.
func newMoveBed(t *testing.T, prepare func(*moveBed)) *moveBed {
	tier.Need(t, tier.CI)
	folders, _ := miniotest.Unpack(t, "one-drive")
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), func(c *embedded.Config) {
		c.Timing.TrashTick, c.Timing.ExpiryRest = 20*time.Millisecond, time.Millisecond
	})
	b := &moveBed{world: &world{t: t, cluster: cluster, key: s3.OneKey{ID: "main", Secret: "mainsecret"}}, drive: folders[0]}
	prepare(b)
	var err error
	b.store, err = miniofolder.Open(t.Context(), miniofolder.Config{Folders: folders, KMSKey: miniotest.KMSKey})
	b.succeed(err)
	b.restart()
	b.succeed(s3.Import{Client: b.c, Move: b.move, OnlySettings: true}.Run(t.Context()))
	return b
}

func (b *moveBed) succeed(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// duplicate gives MinIO another object with the versions of the one at from.
func (b *moveBed) duplicate(from, to string) {
	b.succeed(os.CopyFS(filepath.Join(b.drive, to), os.DirFS(filepath.Join(b.drive, from))))
}

type mortalConn struct {
	net.Conn
	left *atomic.Int64
	die  func()
}

func (c mortalConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.left.Add(-1) <= 0 {
		c.die()
		return 0, net.ErrClosed
	}
	return n, err
}

func (c mortalConn) Write(p []byte) (int, error) {
	if c.left.Load() <= 0 {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// restart replaces all that the server has in memory.
func (b *moveBed) restart() {
	b.t.Helper()
	if b.c != nil {
		_ = b.c.Close() // It may be dead.
		b.server.Close()
	}
	left := new(atomic.Int64)
	left.Store(1 << 40)
	var c *client.Client
	die := sync.OnceFunc(func() { go c.Close() })
	wrap := func(conn net.Conn) net.Conn { return mortalConn{conn, left, die} }
	c = b.cluster.Open(wrapConns(client.Config{CloseTimeout: time.Millisecond}, wrap))
	move, err := moving.Open(b.t.Context(), moving.Config{Client: c, Store: b.store, Passed: b.passed})
	b.succeed(err)
	b.c, b.move, b.responsesLeft = c, move, left
	b.server = b.serve(s3.Config{Move: move})
}

// copyAll is the background copy. It advances the cursor after every few names.
func (b *moveBed) copyAll() {
	b.t.Helper()
	ctx := b.t.Context()
	var failed []moving.Position
	var last moving.Position
	pass := func(to moving.Position) error {
		for _, p := range failed {
			if err := b.move.Keep(ctx, p.Bucket, p.Name); err != nil {
				return err
			}
		}
		failed, b.passed = nil, to
		return b.move.Pass(ctx, to)
	}
	names := 0
	b.succeed(s3.Import{
		Client: b.c, Move: b.move,
		Problem: func(p s3.ImportProblem) {
			if p.LacksData && !strings.HasPrefix(p.Name, "secret") {
				b.t.Errorf("the background copy has a problem: %+v", p)
			} else if p.LacksData {
				failed = append(failed, moving.Position{Bucket: p.Bucket, Name: p.Name})
			}
		},
		BeforeName: func(bucket, name string, _ int64, await func() bool) {
			names++
			if names%5 == 0 && await() {
				if err := pass(last); err != nil {
					b.t.Error(err)
				}
			}
			last = moving.Position{Bucket: bucket, Name: name}
		},
	}.Run(ctx))
	b.succeed(pass(last))
}

func (b *moveBed) finish() {
	b.t.Helper()
	for _, bucket := range b.move.Buckets() {
		b.succeed(b.move.Finish(b.t.Context(), bucket))
	}
	if left := b.countMarks(); left > 0 {
		b.t.Errorf("%d marks outlive the move", left)
	}
}

func (b *moveBed) countMarks() (n int) {
	for _, err := range b.c.List(b.t.Context(), protocol.GatewayBucket, client.WithPrefix("minio-marks/")) {
		b.succeed(err)
		n++
	}
	return n
}

// countCopies returns how many versions Ashlar has under a path.
func (b *moveBed) countCopies(path string) (n int) {
	bucket, name, _ := strings.Cut(path[1:], "/")
	for _, err := range b.c.ListVersions(moving.Context(b.t.Context()), bucket, client.WithPrefix(name)) {
		b.succeed(err)
		n++
	}
	return n
}

// observe describes what clients see of the names that begin with a path, without what differs between equal histories.
func (b *moveBed) observe(path string) (state string) {
	b.t.Helper()
	bucket, name, _ := strings.Cut(path[1:], "/")
	var page struct {
		Entries []struct {
			XMLName        xml.Name
			Key, VersionId string
		} `xml:",any"`
	}
	b.succeed(xml.Unmarshal([]byte(b.must(200, "GET", "/"+bucket+"?versions&prefix="+name, "").body), &page))
	for _, e := range page.Entries {
		if e.Key == "" {
			continue
		}
		at := "/" + bucket + "/" + e.Key + "?versionId=" + e.VersionId
		state += fmt.Sprintf("%s%s", e.XMLName.Local, strings.TrimPrefix(e.Key, name))
		if len(e.VersionId) == len(versionOfFixture) {
			state += " " + e.VersionId
		}
		if e.XMLName.Local == "Version" {
			got := b.must(200, "GET", at, "")
			state += fmt.Sprintf(" %.8s tags=%s hold=%s", hashHex(got.body), got.header.Get("X-Amz-Tagging-Count"), got.header.Get("X-Amz-Object-Lock-Legal-Hold"))
		}
		state += "; "
	}
	return fmt.Sprint(state, b.do("HEAD", path, "").status)
}

const versionOfFixture = "d546677b-5ecb-4122-84a8-835e801ef4ff"

// moveStep sends one change of the object at path.
type moveStep func(b *moveBed, path string) reply

func sendStep(method, query, body string, header ...string) moveStep {
	return func(b *moveBed, path string) reply { return b.do(method, path+query, body, header...) }
}

var (
	putStep    = sendStep("PUT", "", "new")
	deleteStep = sendStep("DELETE", "", "")
	tagStep    = sendStep("PUT", "?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
)

func batchDeleteStep(b *moveBed, path string) reply {
	bucket, name, _ := strings.Cut(path[1:], "/")
	got := b.do("POST", "/"+bucket+"?delete", "<Delete><Object><Key>"+name+"</Key></Object></Delete>")
	if strings.Contains(got.body, "<Error>") {
		got.status = 500
	}
	return got
}

func copyFromStep(b *moveBed, path string) reply {
	return b.do("PUT", path+".copy", "", "X-Amz-Copy-Source", path)
}

func multipartStep(b *moveBed, path string) reply {
	got := b.do("POST", path+"?uploads", "")
	upload := path + "?uploadId=" + between(got.body, "<UploadId>", "<")
	if got.status == 200 {
		got = b.do("PUT", upload+"&partNumber=1", "part")
	}
	if got.status == 200 {
		got = b.do("POST", upload, completion(got.header.Get("ETag")))
	}
	return got
}

var moveStories = []struct {
	original string
	steps    []moveStep
}{
	{"plain/headers", []moveStep{putStep, deleteStep}},
	{"plain/headers", []moveStep{deleteStep, putStep}},
	{"plain/headers", []moveStep{batchDeleteStep}},
	{"plain/headers", []moveStep{tagStep, deleteStep}},
	{"plain/headers", []moveStep{sendStep("PUT", "", "new", "If-Match", "*")}},
	{"plain/headers", []moveStep{copyFromStep}},
	{"plain/headers", []moveStep{sendStep("PUT", "", "", "X-Amz-Copy-Source", "plain/public/a"), batchDeleteStep}},
	{"plain/headers", []moveStep{multipartStep}},
	{"versioned/a", []moveStep{putStep}},
	{"versioned/a", []moveStep{sendStep("DELETE", "?versionId="+versionOfFixture, ""), batchDeleteStep}},
	{"versioned/a", []moveStep{deleteStep, putStep}},
	{"suspended/a", []moveStep{deleteStep, sendStep("DELETE", "?versionId=null", ""), deleteStep}},
	{"locked/held", []moveStep{sendStep("PUT", "?legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>")}},
}

// nameStory returns the path of the nth object for a story.
func nameStory(story, n int) string {
	bucket, _, _ := strings.Cut(moveStories[story].original, "/")
	return fmt.Sprintf("/%s/story-%02d-%02d", bucket, n, story)
}

// duplicateStories makes n objects for each story, besides number 0 for tellStories.
func duplicateStories(n int) func(*moveBed) {
	return func(b *moveBed) {
		for i, story := range moveStories {
			for j := range n + 1 {
				b.duplicate(story.original, nameStory(i, j))
			}
		}
	}
}

// tellStories returns the state before and after each step of each story, in a store that has moved.
func (b *moveBed) tellStories() (states [][]string) {
	for i, story := range moveStories {
		path := nameStory(i, 0)
		told := []string{b.observe(path)}
		for _, step := range story.steps {
			if got := step(b, path); got.status >= 300 {
				b.t.Fatalf("story %d: %+v", i, got)
			}
			told = append(told, b.observe(path))
		}
		states = append(states, told)
	}
	return states
}

// TestChangesSurviveKillsDuringMove kills the server after each response of the cluster, in each story. Every prefix of the log
// is also what a restore of older metadata can leave.
func TestChangesSurviveKillsDuringMove(t *testing.T) {
	tier.Need(t, tier.Full)
	const mostResponses = 60
	b := newMoveBed(t, duplicateStories(mostResponses))
	type outcome struct {
		story, acknowledged int
		path, state         string
	}
	var outcomes []outcome
	for i, story := range moveStories {
		for n, done := 1, 0; done < len(story.steps); n++ {
			if n > mostResponses {
				t.Fatalf("story %d does not end", i)
			}
			path := nameStory(i, n)
			b.responsesLeft.Store(int64(n))
			done = 0
			for done < len(story.steps) && story.steps[done](b, path).status < 300 {
				done++
			}
			b.restart()
			outcomes = append(outcomes, outcome{i, done, path, b.observe(path)})
		}
	}
	t.Logf("%d kills", len(outcomes))
	b.copyAll()
	b.restart()
	b.finish()
	states := b.tellStories()
	for _, o := range outcomes {
		allowed := states[o.story][o.acknowledged:]
		allowed = allowed[:min(len(allowed), 2)]
		if !slices.Contains(allowed, o.state) {
			t.Errorf("%s after %d acknowledged steps and a kill: %s; want one of %q", o.path, o.acknowledged, o.state, allowed)
		}
		if now := b.observe(o.path); now != o.state {
			t.Errorf("the move has changed %s from %s to %s", o.path, o.state, now)
		}
	}
}

func TestChangesRaceWithBackgroundCopy(t *testing.T) {
	tier.Need(t, tier.CI)
	const rounds = 8
	b := newMoveBed(t, duplicateStories(rounds))
	seed := chance.Seed(t)
	var clients sync.WaitGroup
	for i, story := range moveStories {
		clients.Go(func() {
			for n := range rounds {
				path := nameStory(i, 1+(n+int(seed%rounds)+i)%rounds)
				for _, step := range story.steps {
					if got := step(b, path); got.status >= 300 {
						t.Errorf("%s: %+v", path, got)
					}
				}
			}
		})
	}
	b.copyAll()
	clients.Wait()
	b.restart()
	b.copyAll()
	b.finish()
	for i, states := range b.tellStories() {
		for n := range rounds {
			if got, want := b.observe(nameStory(i, n+1)), states[len(states)-1]; got != want {
				t.Errorf("%s is %s, not %s", nameStory(i, n+1), got, want)
			}
		}
	}
}

func TestRefusedChangesLoseAndCopyNothing(t *testing.T) {
	b := newMoveBed(t, func(*moveBed) {})
	const path = "/plain/headers"
	before := b.observe(path)
	for _, got := range []reply{
		b.anonymous("PUT", path, "new"), b.anonymous("DELETE", path, ""), b.anonymous("DELETE", path+"?tagging", ""),
		b.anonymous("PUT", path+"?tagging", "<Tagging><TagSet></TagSet></Tagging>"), b.anonymous("DELETE", "/versioned/a", ""),
		b.anonymous("POST", "/plain?delete", "<Delete><Object><Key>headers</Key></Object></Delete>"),
	} {
		if !strings.Contains(got.body, "AccessDenied") {
			t.Errorf("a stranger gets %+v", got)
		}
	}
	if n := b.countMarks() + b.countCopies(path) + b.countCopies("/versioned/a"); n > 0 {
		t.Errorf("strangers have caused %d marks and copies", n)
	}
	b.must(400, "PUT", path, "new", "Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==")
	b.restart()
	b.must(412, "PUT", path, "new", "If-None-Match", "*")
	b.must(412, "DELETE", path, "", "If-Match", `"other"`)
	b.must(403, "DELETE", "/locked/held?versionId=d084f034-b7ef-425b-ae2c-1109dfef2c62", "")
	if after := b.observe(path); after != before {
		t.Errorf("refused requests have changed %s into %s", before, after)
	}
}

func TestReadersCannotDeleteByMark(t *testing.T) {
	b := newMoveBed(t, func(*moveBed) {})
	b.server = b.serve(s3.Config{Move: b.move, AllowPublic: true})
	b.must(204, "DELETE", "/plain?policy", "") // An imported policy can only go while ACLs are ignored.
	b.must(204, "DELETE", "/plain?publicAccessBlock", "")
	b.must(204, "PUT", "/plain?policy", `{"Statement":[{"Effect":"Allow","Principal":"*","Action":["s3:GetObject","s3:ListBucket","s3:PutObject"],`+
		`"Resource":["arn:aws:s3:::plain","arn:aws:s3:::plain/*"]}]}`)
	b.anonymous("DELETE", "/plain/headers", "")
	b.anonymous("POST", "/plain?delete", "<Delete><Object><Key>headers</Key></Object></Delete>")
	b.must(404, "DELETE", "/plain/headers?versionId="+versionOfFixture, "")
	if got := b.anonymous("HEAD", "/plain/headers", ""); got.status != 200 || b.countMarks() > 0 {
		t.Errorf("refused deletes leave %d marks, and %+v", b.countMarks(), got)
	}
}

func TestFormsDuringMove(t *testing.T) {
	b := newMoveBed(t, func(b *moveBed) {
		b.duplicate("plain/headers", "plain/form")
		b.duplicate("versioned/a", "versioned/form")
	})
	for _, bucket := range []string{"plain", "versioned"} {
		path := "/" + bucket + "/form"
		before := b.observe(path)
		if got := b.postForm(bucket, `, ["content-length-range", 0, 1]`); got.status != 400 || b.observe(path) != before {
			t.Errorf("a form that is too large gets %+v, and changes %s into %s", got, before, b.observe(path))
		}
		if got := b.postForm(bucket, ""); got.status != 204 {
			t.Fatalf("a form gets %+v", got)
		}
	}
	for range 2 {
		b.restart()
		b.hasBody(b.must(200, "GET", "/plain/form", ""), "content")
		b.hasBody(b.must(200, "GET", "/versioned/form", ""), "content")
		if versions := b.observe("/versioned/form"); !strings.Contains(versions, versionOfFixture) {
			t.Errorf("a form has hidden MinIO's versions: %s", versions)
		}
		b.copyAll()
	}
}

func TestPolicyOnTagsDuringMove(t *testing.T) {
	b := newMoveBed(t, func(b *moveBed) { b.duplicate("plain/headers", "plain/tagged") })
	b.server = b.serve(s3.Config{Move: b.move, AllowPublic: true})
	b.must(204, "DELETE", "/plain?policy", "") // An imported policy can only go while ACLs are ignored.
	b.must(204, "DELETE", "/plain?publicAccessBlock", "")
	const statement = `{"Effect":%q,"Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::plain/%s",` +
		`"Condition":{"StringEquals":{"s3:ExistingObjectTag/a":"1"}}}`
	b.must(204, "PUT", "/plain?policy", `{"Version":"2012-10-17","Statement":[`+fmt.Sprintf(statement, "Allow", "*")+","+fmt.Sprintf(statement, "Deny", "headers")+"]}")
	b.must(403, "DELETE", "/plain/headers", "")
	b.must(200, "HEAD", "/plain/headers", "")
	for path, status := range map[string]int{"/plain/large": 403, "/plain/tagged": 204} {
		if got := b.anonymous("DELETE", path, ""); got.status != status {
			t.Errorf("deleting %s: %+v", path, got)
		}
	}
	b.must(404, "HEAD", "/plain/tagged", "")
}

func TestExceptionsStayWithMinIO(t *testing.T) {
	b := newMoveBed(t, func(*moveBed) {})
	const deleted, replaced, other = "/plain/secret-AES256/text.txt", "/plain/secret-AES256/one-part", "/plain/secret-context"
	before := b.observe(other)
	b.copyAll()
	b.restart()
	kept := len(b.move.Kept("plain"))
	if got := tagStep(b, other); got.status != 503 || !strings.Contains(got.body, "cannot be copied") {
		t.Errorf("changing what cannot be copied: %+v", got)
	}
	b.must(204, "DELETE", deleted, "")
	b.must(200, "PUT", replaced, "new")
	b.restart()
	b.hasBody(b.must(200, "GET", replaced, ""), "new")
	b.must(204, "DELETE", replaced, "")
	for range 2 {
		b.restart()
		b.must(404, "HEAD", deleted, "")
		b.must(404, "HEAD", replaced, "")
		if after := b.observe(other); after != before || len(b.move.Kept("plain")) != kept-2 {
			t.Errorf("%s has become %s, and of %d exceptions %q are left", before, after, kept, b.move.Kept("plain"))
		}
		b.copyAll()
	}
	if n := b.countMarks(); n != kept-2 {
		t.Errorf("%d exceptions have %d marks", kept-2, n)
	}
	b.finish()
}

func (b *moveBed) hasBody(got reply, want string) {
	b.t.Helper()
	if got.body != want {
		b.t.Errorf("the body is %q, not %q", got.body, want)
	}
}

func TestFreeingLearnsOfReaders(t *testing.T) {
	b := newMoveBed(t, func(*moveBed) {})
	ctx := t.Context()
	ended, cancel := context.WithCancel(ctx)
	cancel()
	read, err := b.move.Find(ctx, "plain", "large")
	b.succeed(err)
	later, err := b.move.Find(ctx, "versioned", "a")
	b.succeed(err)
	defer later.Release()
	view := b.move.View("plain")
	b.must(204, "DELETE", "/plain/headers", "")
	if err := b.move.Pass(ended, moving.Position{Bucket: "plain", Name: "large"}); err == nil || view.IsAshlars("headers") || view.IsAshlars("large") {
		t.Errorf("a view has changed, or was not awaited: %v", err)
	}
	if err := b.move.AwaitViews(ended); !errors.Is(err, context.Canceled) {
		t.Errorf("a view is not awaited: %v", err)
	}
	view.Close()
	b.succeed(b.move.AwaitViews(ended))
	before := b.move.ListRead()
	read.Release()
	if after := b.move.ListRead(); !slices.Equal(before, []string{"plain/large", "versioned/a"}) || !slices.Equal(after, before[1:]) {
		t.Errorf("%s are read, and then %s", before, after)
	}
	if err := b.move.Finish(ctx, "plain"); !errors.Is(err, client.ErrPreconditionFailed) {
		t.Errorf("finishing half a bucket: %v", err)
	}
}
