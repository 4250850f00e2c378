//go:build scenarios

package console_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// finishScan updates a page as its script does, until the page asks for no more.
func (s *site) finishScan(address string) *consoletest.Page {
	s.t.Helper()
	for range 20 {
		if p := s.Do(http.MethodGet, address, nil, "Ashlar-Refresh", "1").Expect(200); !strings.Contains(p.Body, "data-live") {
			return p
		}
	}
	s.t.Fatalf("the scan of %s does not end", address)
	return nil
}

func TestSizesOfFolders(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", withHistory)
	s.Get(s.url("/sizes")).Expect(200, "No current objects", "S3 endpoint "+s.S3)
	s.Get("/buckets/missing/sizes").Expect(404, "no bucket missing")
	for name, size := range map[string]int{"top": 1, "open/a": 2, "open/sub/a": 3, "secret/a": 94} {
		s.put(name, strings.Repeat("x", size))
	}
	s.put("top", "y")
	s.Get(s.url("/sizes")).ExpectNo("data-live").
		Expect(200, "100 B in 4 current objects", "secret/ 1 94 B 94% open/ 2 5 B 5% Objects in no folder 1 1 B 1%", "another 1 B in old versions")
	s.Get(s.url("/sizes", "prefix", "open/")).Expect(200, "5 B in 2 current objects", "sub/ 1 3 B 60%").ExpectNo("another")

	t.Run("a key sees only what it may list", func(t *testing.T) {
		limited := s.as("list:docs/open/")
		limited.Get(s.url("/sizes")).Expect(200, "Choose a folder", "open/").ExpectNo("secret", "100 B", "another")
		limited.Get(s.url("/sizes", "prefix", "open/")).Expect(200, "sub/ 1 3 B")
		limited.finishScan(s.url("/sizes", "prefix", "secret/")).ExpectNo("94 B")
		s.as("read:docs").Get(s.url("/sizes")).Expect(200).ExpectNo("secret", "100 B")
		s.SignIn(s.CreateKeyAs(&pb.KeyCreateRequest{Owner: "rival"}, "all:*")).Get(s.url("/sizes")).Expect(200, "may not list").ExpectNo("secret", "100 B")

		const oneLevel = `{"Statement": [{"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::docs",
			"Condition": {"StringEquals": {"s3:delimiter": "/", "s3:prefix": ""}}}]}`
		b := s.SignIn(s.CreateKeyAs(&pb.KeyCreateRequest{Policy: oneLevel}))
		b.Get(s.url("")).Expect(200, "secret/")
		b.Get(s.url("/sizes")).Expect(200, "may not list").ExpectNo("94 B")
	})

	t.Run("a large folder takes several steps", func(t *testing.T) {
		const folders, each = web.PageRows + 2, 10
		inParallel(t, folders*each, func(i int) error {
			_, err := s.Client.Put(t.Context(), "docs", fmt.Sprintf("many/%03d/%d", i/each, i), strings.NewReader(strings.Repeat("x", i/each)))
			return err
		})
		address := s.url("/sizes", "prefix", "many/")
		s.Get(address).Expect(200, "Still counting: 1,000 objects so far", "At least", "ashlar du --depth 1 docs/many/")
		s.as("list:docs/open/").finishScan(address).ExpectNo("current objects")

		// The scan resumes, so it does not see a name that it has passed.
		s.put("many/000/late", "")
		s.finishScan(address).Expect(200, fmt.Sprintf("in 1,%03d current objects", folders*each-protocol.MaxListPage),
			"Share 101/ 10 1010 B", "Not shown: 2 smaller folders").ExpectNo("At least", "Still counting")
		s.Get(address).Expect(200, "Still counting")
		s.finishScan(address).Expect(200, "in 1,021 current objects")
	})
}

func TestBucketsBySize(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	for bucket, sizes := range map[string][]int{"docs": {5}, "large": {90}, "many": {1, 1, 1}} {
		for i, size := range sizes {
			_, err := s.Client.Put(t.Context(), bucket, fmt.Sprint("part/", i), strings.NewReader(strings.Repeat("x", size)))
			must(t, err)
		}
	}
	expect := func(who *site, address string, want ...string) {
		t.Helper()
		got, _ := who.walk(address)
		for i := range got {
			got[i] = strings.TrimPrefix(got[i], "/buckets/")
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has %q, not %q", address, got, want)
		}
	}
	bySize := s.link(s.Get("/buckets"), "sort=-size")
	expect(s, bySize, "large", "docs", "many")
	expect(s, s.link(s.Get(bySize), "sort=size"), "many", "docs", "large")
	expect(s, "/buckets?sort=-objects", "many", "docs", "large")
	expect(s, "/buckets?sort=-size&q=d", "docs")
	s.Get("/buckets?sort=color").Expect(400, "name, objects or size")

	// The position of a bucket must not tell the size that its row hides.
	expect(s.as("list:docs", "list:many", "list:large/part/"), bySize, "docs", "many", "large")
	expect(s.as("list:docs"), bySize, "docs")

	want := []string{"large", "docs", "many"}
	for i := range web.PageRows {
		want = append(want, fmt.Sprintf("empty-%03d", i))
	}
	inParallel(t, web.PageRows, func(i int) error {
		_, err := s.Client.CreateBucket(t.Context(), want[3+i], client.BucketChange{})
		return err
	})
	expect(s, bySize, want...)
}

func TestTheFirstKeyLearnsOfTheOtherPages(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	s.SignIn(s.CreateKeyAs(&pb.KeyCreateRequest{Grants: apply.FirstKeyGrants()})).Get("/").Expect(200, "Overview, Keys", "ashlar console link "+s.Console.URL)
	s.Get("/buckets").ExpectNo("console link")
	s.as("all:docs").Get("/buckets").ExpectNo("console link")
	s.SignIn(s.CreateKeyAs(&pb.KeyCreateRequest{Owner: "tenant"}, "all:*")).Get("/buckets").ExpectNo("console link")
}

func TestAQuotaKeepsItsUnit(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{Owner: new("acme"), QuotaBytes: new(int64(10e9))})
	_, _, err := admin.New(s.Client).SetLimit(t.Context(), identities.OwnerLimit("acme"), func(l *pb.Limit) { l.QuotaBytes = 10e9 })
	must(t, err)
	for _, address := range []string{"/buckets", s.url("/settings"), "/load/quotas"} {
		s.Get(address).Expect(200, "of 10 GB").ExpectNo("9.3 GiB")
	}
	s.SignIn(s.CreateKeyAs(&pb.KeyCreateRequest{Owner: "acme"}, "all:*")).Get("/buckets").Expect(200, "Size quota 10 GB").ExpectNo("9.3 GiB")
}
