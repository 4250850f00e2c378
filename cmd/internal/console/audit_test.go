//go:build scenarios

package console_test

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
)

var rowID, nextLink = regexp.MustCompile(`id="row-([^"]*)"`), regexp.MustCompile(`href="([^"]*)" rel="next"`)

func TestAudit(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	overwrite := func(bucket, name string, times int) {
		for i := range times + 1 {
			if _, err := c.Client.Put(t.Context(), bucket, name, strings.NewReader(fmt.Sprint(i))); err != nil {
				t.Fatal(err)
			}
		}
	}
	overwrite("docs", "<script>a", 1)
	overwrite("docs", "b", 1)
	overwrite("busy", "c", web.PageRows+5)
	key, other := c.CreateKey("all:made"), c.CreateKey("read:docs")
	c.SignIn(key).Post("/buckets", "name", "made").Expect(200)
	op := c.SignInOperator()

	op.Get("/audit").Expect(200, "key-created", "bucket-created", "certificate admin", "Next page").ExpectNo("docs/b")
	if p := op.Get("/audit?bucket=docs").Expect(200, "docs/<script>a", "docs/b").ExpectNo("busy", "Next page"); strings.Contains(p.Body, "<script>a") {
		t.Error("a name has become markup")
	}
	op.Get("/audit?bucket=docs&name=b").Expect(200, "docs/b").ExpectNo("<script>a")
	op.Get("/audit?kind=key-created").Expect(200, key.ID, other.ID).ExpectNo("busy")
	op.Get("/audit?key="+key.ID).Expect(200, "key-created key "+key.ID+" (test); allow all:made", "bucket-created made", "from 127.0.0.1 via").ExpectNo(other.ID, "busy")
	op.Get("/audit?hash="+strings.Repeat("1", 64)).Expect(200, "No such rows")
	for query, text := range map[string]string{"name=b": "bucket of the object", "kind=x": "no kind", "after=1": "not a position", "since=2999-01-01": "future"} {
		op.Get("/audit?"+query).Expect(200, text, "Filter")
	}

	var want, got []string
	for row, err := range c.Client.Audit(t.Context(), client.AuditFilter{Bucket: "busy"}) {
		if err != nil {
			t.Fatal(err)
		}
		want = append(want, fmt.Sprintf("%s-%d", report.AuditOf(row).Version, row.GetSequence()))
	}
	slices.Reverse(want)
	first := op.Get("/audit?bucket=busy&kind=all").Expect(200, "Next page")
	second := op.Get(html.UnescapeString(nextLink.FindStringSubmatch(first.Body)[1])).Expect(200, "First page").ExpectNo("Next page")
	for _, found := range rowID.FindAllStringSubmatch(first.Body+second.Body, -1) {
		got = append(got, found[1])
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pages have %v, and the log %v", got, want)
	}
}

var beforeLink = regexp.MustCompile(`href="(/audit/before[^"]*)"`)

// TestAuditLeadsToThePast makes all changes within about a second.
func TestAuditLeadsToThePast(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	_, err := c.Client.SetBucket(t.Context(), "docs", client.BucketChange{TrashKeep: new(time.Hour)})
	consoletest.Must(t, err)
	for _, name := range []string{"reports/earlier", "reports/first", "reports/second", "other"} {
		_, err := c.Client.Put(t.Context(), "docs", name, strings.NewReader(name))
		consoletest.Must(t, err)
	}
	consoletest.Must(t, c.Client.Delete(t.Context(), "docs", "reports/earlier"))
	consoletest.Must(t, c.Client.Delete(t.Context(), "docs", "other"))
	_, err = c.Client.DeleteBatch(t.Context(), "docs", []string{"reports/first", "reports/second"})
	consoletest.Must(t, err)

	op := c.SignInOperator()
	op.Get("/audit?bucket=docs&until=1h").Expect(200, "No such rows", "oldest row")
	page := op.Get("/audit?bucket=docs&name=reports/&since=1h").Expect(200, "docs/reports/first", "docs/reports/earlier").ExpectNo("docs/other")
	op.Get(html.UnescapeString(beforeLink.FindStringSubmatch(page.Body)[1])).Expect(200, "first", "second").ExpectNo("earlier")
}

// TestAuditNamesTheBrowser: the console of these tests trusts its peer as a proxy.
func TestAuditNamesTheBrowser(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	op := c.SignInOperator()
	for bucket, b := range map[string]*consoletest.Browser{"by-key": c.SignIn(c.CreateKey("all:by-key")), "by-operator": op} {
		b.Do(http.MethodPost, "/buckets", strings.NewReader("name="+bucket),
			"Content-Type", "application/x-www-form-urlencoded", "X-Forwarded-For", "192.0.2.7").Expect(200)
		op.Get("/audit?who=192.0.2.7").Expect(200, "bucket-created "+bucket, "from 192.0.2.7 via 127.0.0.1")
	}
}

func TestAuditOfABatchWithoutHistory(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	var names []string
	for i := range 30 {
		names = append(names, s.put(fmt.Sprint("n", 10+i), "text").Name)
	}
	_, err := s.Client.DeleteBatch(t.Context(), "docs", names)
	must(t, err)
	s.Get("/audit?bucket=docs&name=n26").Expect(200, "delete docs/n26 of", "and 27 more").ExpectNo("just before this")
	s.Get("/audit?bucket=docs&until="+time.Now().UTC().Format(time.DateOnly)).Expect(200, "docs/n10")

	_, err = s.Client.SetBucket(t.Context(), "docs", withHistory)
	must(t, err)
	s.Get("/audit?bucket=docs").Expect(200, "docs/n10").ExpectNo("just before this")
}
