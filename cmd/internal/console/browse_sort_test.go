//go:build scenarios

package console_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
)

func (s *site) copyPrefix(from, to string) {
	job, err := s.Client.CopyPrefix(s.t.Context(), s.bucket, from, s.bucket, to)
	must(s.t, err)
	_, err = s.Client.WaitPrefix(s.t.Context(), job, nil)
	must(s.t, err)
}

func TestSort(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	const count = 125
	name := func(size int) string { return fmt.Sprintf("n%03d", size*7%count) }
	inParallel(t, count, func(size int) error {
		_, err := s.Client.Put(t.Context(), "docs", name(size), strings.NewReader(strings.Repeat("x", size)))
		return err
	})
	s.put("z/a", "")
	want := []string{s.url("", "prefix", "z/")}
	for size := count - 1; size >= 0; size-- {
		want = append(want, s.url("/object", "name", name(size)))
	}
	largestFirst := s.link(s.Get(s.url("")), "sort=-size")
	if got, pages := s.walk(largestFirst); !slices.Equal(got, want) || pages != 2 {
		t.Errorf("the largest first, on %d pages: %q", pages, got)
	}
	slices.Reverse(want[1:])
	if got, _ := s.walk(s.link(s.Get(largestFirst), "sort=size")); !slices.Equal(got, want) {
		t.Errorf("the smallest first: %q", got)
	}
	s.put("n050", "newest")
	for order, first := range map[string]string{"-modified": "n050", "-name": "n124", "name": "n000"} {
		if got, _ := s.walk(s.url("", "q", "n", "sort", order)); got[0] != s.url("/object", "name", first) {
			t.Errorf("%s begins with %s", order, got[0])
		}
	}
	s.Get(s.url("", "sort", "color")).Expect(400, `not "color"`)

	if tier.Includes(tier.Full) {
		for i := range 8 {
			s.copyPrefix("n", fmt.Sprint("big/0", i))
		}
		for i := range 9 {
			s.copyPrefix("big/0", fmt.Sprint("big/", i+1))
		}
		sorted := s.url("", "prefix", "big/", "sort", "-size")
		s.Get(sorted).Expect(200, "124 B").ExpectNo("122 B", "listed by name")
		s.put("big/one more", "")
		s.Get(sorted).Expect(200, "sorts up to 10,000", "listed by name").ExpectNo("sort=")
	}
}
