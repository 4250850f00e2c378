package overview_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/console/consoletest"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestOverview(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	operator := c.SignInOperator()
	await := func(texts ...string) {
		t.Helper()
		var p *consoletest.Page
		wait.For(func() bool {
			p = operator.Get("/")
			return strings.Contains(p.Text(), texts[0]) && strings.Contains(p.Text(), texts[1])
		})
		p.Expect(200, texts...)
	}
	await("All is well", "3 blockservers answer", "Create a bucket", "If one machine is lost Data would be lost")

	for _, name := range []string{"a", "b", "c"} {
		if _, err := c.Client.Put(t.Context(), "docs", name, bytes.NewReader(make([]byte, 1<<20))); err != nil {
			t.Fatal(err)
		}
	}
	operator.Get("/").Expect(200, "Objects 3", "Logical size 3.0 MiB", "Saved by deduplication 2.0 MiB", "Saved 99%")

	if err := c.Cluster.KillBlockserver(0); err != nil {
		t.Fatal(err)
	}
	await(c.Cluster.BlockEndpoints()[0], "needs attention")

	if p := c.SignIn(c.CreateKey("all:docs")).Get("/"); p.URL != "/buckets" {
		t.Errorf("a key without admin is at %s", p.URL)
	}
}
