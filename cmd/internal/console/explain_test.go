//go:build scenarios

package console_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const blockSize = client.MinBlockSize

// putBlocks stores an object whose blocks all differ. With too few, it would be inline.
func putBlocks(t testing.TB, c *consoletest.Console, name string, blocks int) {
	t.Helper()
	content := make([]byte, blocks*blockSize)
	_, _ = rand.Read(content)
	_, err := c.Client.Put(t.Context(), "docs", name, bytes.NewReader(content), client.WithBlockSize(blockSize))
	must(t, err)
}

// repeat stores an object that has another one many times.
func repeat(t testing.TB, c *consoletest.Console, name, from string, times int) {
	t.Helper()
	_, err := c.Client.Compose(t.Context(), "docs", name, slices.Repeat([]client.Source{{Bucket: "docs", Name: from}}, times))
	must(t, err)
}

func addressOf(name string, pairs ...string) string {
	return web.URL("/explain", append(pairs, "bucket", "docs", "name", name)...)
}

// findLinks returns the addresses of the links whose text matches.
func findLinks(p *consoletest.Page, text string) (addresses []string) {
	for _, m := range regexp.MustCompile(`href="([^"]*)"[^>]*>`+text+`</a>`).FindAllStringSubmatch(p.Body, -1) {
		addresses = append(addresses, html.UnescapeString(m[1]))
	}
	return addresses
}

const shortHash = "[0-9a-f]{12}"

func TestCodedObject(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c := consoletest.Start(t)
	operator := c.SignInOperator()
	code, err := protocol.ParseCode("2+1")
	must(t, err)
	_, err = c.Client.CreateBucket(t.Context(), "docs", client.BucketChange{})
	must(t, err)
	_, err = c.Client.SetBucket(t.Context(), "docs", client.BucketChange{Code: &code})
	must(t, err)
	must(t, c.Client.Ask(t.Context(), protocol.PathWorkSet, &pb.WorkSetRequest{CodeAfterMs: new(uint64(1)), GraceMs: new(uint64(0))}, &pb.WorkSetAnswer{}))
	content := make([]byte, 2*protocol.DefaultBlockSize)
	_, _ = rand.Read(content)
	_, err = c.Client.Put(t.Context(), "docs", "one", bytes.NewReader(content))
	must(t, err)

	const whole = "Every block has all its copies or shards"
	p := operator.Await(addressOf("one"), whole, "2 of 2 coded")
	operator.Get(findLinks(p, shortHash)[0]).Expect(200, "2+1, sealed, whole", "This block data Node", "parity Node")

	operator.Get("/audit").Expect(200, "code from off to 2+1").ExpectNo(">sealed</span>")
	operator.Get("/audit?kind=sealed").Expect(200).ExpectNo("No such rows")
}

func TestExplain(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := consoletest.Start(t)
	operator := c.SignInOperator()
	const name = "<script>a//b"
	putBlocks(t, c, name, 7)
	repeat(t, c, "long", name, 40)

	// From an object to its blocks and their holders.
	details := web.BucketURL("docs", "/object", "name", name)
	p := operator.Await(findLinks(operator.Get(details), "Show where")[0], "Every block has all its copies")
	p.Expect(200, "in 7 blocks", "zone-1", "zone-3", "localhost", "Node 2", "7 copies", "3 of 3").ExpectNo("Next page")
	if n := strings.Count(p.Body, `<rect class="mark-good"`); n != 3*7+1 || strings.Contains(p.Body, "<script>") { // one is the legend
		t.Errorf("%d copies are drawn in %s", n, p.Body)
	}
	p = operator.Get(findLinks(p, shortHash)[0]).Expect(200, "live, 41 references", "docs/"+name+" object", "upload 40", "A large object appears")
	hash := regexp.MustCompile("[0-9a-f]{64}").FindString(p.Text())
	operator.Get(web.URL("/explain", "q", " "+hash)).Expect(200, "Referenced by")
	operator.Get(web.URL("/explain", "q", "docs/"+name)).Expect(200, "in 7 blocks")

	reader := c.SignIn(c.CreateKey("all:docs"))
	reader.Get(details).Expect(200).ExpectNo("Show where")
	reader.Get(addressOf(name)).Expect(403)
	reader.Get(web.URL("/explain", "hash", hash)).Expect(403)

	// Pages have each block once.
	var got []string
	for next := []string{addressOf("long")}; len(next) > 0 && len(got) < 1000; {
		p := operator.Get(next[0]).Expect(200, "in 280 blocks")
		got, next = append(got, findLinks(p, shortHash)...), findLinks(p, "Next page")
	}
	if len(got) != 280 || !slices.Equal(got, slices.Repeat(got[:7], 40)) {
		t.Errorf("the pages have %d blocks: %q", len(got), got)
	}
	operator.Get(addressOf("long", "after", fmt.Sprint(278*blockSize+1))).Expect(200, "This page has 2 blocks", "First page")

	// The past.
	putBlocks(t, c, "changed", 7)
	_, err := c.Client.CreateSnapshot(t.Context(), "docs", "monday")
	must(t, err)
	putBlocks(t, c, "changed", 8)
	then := operator.Get(web.BucketURL("docs", "/object", "name", "changed", "at", "monday")).Expect(200)
	operator.Get(findLinks(then, "Show where")[0]).Expect(200, "in 7 blocks")

	// Nothing to draw.
	for name, content := range map[string]string{"small": "text", "empty": ""} {
		_, err := c.Client.Put(t.Context(), "docs", name, strings.NewReader(content))
		must(t, err)
		operator.Get(addressOf(name)).Expect(200, "has no blocks")
	}
	operator.Get("/explain").Expect(200, "Object or block")
	operator.Get("/explain?q=docs").Expect(200, "is neither")
	operator.Get("/explain?hash="+strings.Repeat("7", 64)).Expect(200, "no record")
	operator.Get("/explain?hash=7").Expect(400)
	operator.Get(addressOf("missing")).Expect(404)
	operator.Get(addressOf("long", "after", "far")).Expect(400)
	operator.Get(addressOf("long", "after", "1TiB")).Expect(416, "out of range")

	// Garbage.
	putBlocks(t, c, "garbage", 7)
	block := findLinks(operator.Get(addressOf("garbage")), shortHash)[0]
	must(t, c.Client.Delete(t.Context(), "docs", "garbage"))
	operator.Await(block, "Nothing refers to it").ExpectNo("No trusted copy")

	// Nodes fail.
	node := c.Cluster.NodeOf(0)
	must(t, c.Cluster.KillBlockserver(0))
	operator.Await(addressOf(name), "too few good copies: 7 of the 7 blocks", fmt.Sprintf("2 of 3 Node %d does not respond", node), "Copy on a node that does not respond")
	must(t, c.Cluster.KillBlockserver(1))
	must(t, c.Cluster.KillBlockserver(2))
	operator.Await(addressOf(name), "No trusted copy is reachable: 7 of the 7 blocks")
}

// BenchmarkLargeObject measures pages of an object with 100,000 blocks. Each should take less than 200 ms.
func BenchmarkLargeObject(b *testing.B) {
	c := consoletest.Start(b)
	operator := c.SignInOperator()
	putBlocks(b, c, "part", 200)
	repeat(b, c, "large", "part", 500)
	last := addressOf("large", "after", fmt.Sprint((100_000-64)*blockSize))
	for _, page := range [][2]string{{"first", addressOf("large")}, {"last", last}, {"block", findLinks(operator.Get(last).Expect(200, "100,000 blocks"), shortHash)[0]}} {
		b.Run(page[0], func(b *testing.B) {
			for b.Loop() {
				if p := operator.Get(page[1]); p.Status != 200 {
					b.Fatal(p.Text())
				}
			}
		})
	}
}
