//go:build scenarios

package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

type explainedPlace struct {
	Node  int
	State string
}

type explainedObject struct {
	Condition string
	Blocks    []struct {
		Offset  int
		Size    int `json:"plain_size"`
		Hash    string
		Copies  []explainedPlace
		Stripes []struct {
			State  string
			Shards []explainedPlace
		}
	}
}

// awaitExplained waits until the explanation of an object satisfies is, and checks that its blocks make up content.
func awaitExplained(m *Machine, name string, content []byte, is func(explainedObject) bool) (o explainedObject) {
	m.t.Helper()
	var text string
	if !wait.For(func() bool {
		text, _ = m.Try("explain", name, "-o", "json")
		o = explainedObject{}
		return json.Unmarshal([]byte(text), &o) == nil && is(o)
	}) {
		m.t.Fatalf("%s is explained as %s", name, text)
	}
	end := 0
	for _, b := range o.Blocks {
		if b.Offset != end || b.Hash != protocol.HashOf(content[end:][:b.Size]).String() {
			m.t.Fatalf("%s has no block %+v at byte %d", name, b, end)
		}
		end += b.Size
	}
	if end != len(content) {
		m.t.Fatalf("the blocks of %s have %d bytes, not %d", name, end, len(content))
	}
	return o
}

func TestExplainAnObject(t *testing.T) {
	all := newMachines(t, "one", "two", "three", "tenant")
	t.Parallel()
	one, three, tenant := all[0], all[2], all[3]
	first := one.Start("disk", "--listen", one.Address)
	for _, m := range all[1:3] {
		m.Start(append([]string{"disk", "--listen", m.Address}, one.JoinWords()...)...)
	}
	awaitStatus(one, "three voters respond", func(s status) bool { return s.voters() == 3 })
	one.Run("bucket", "create", "plain")
	one.AwaitSuccess("bucket", "create", "coded", "--code", "2+1", "--code-writes", "on")
	content := randomBytes(16 << 20)
	putInTwoParts(t, one.S3(first, first.Key()), "/plain/parts", content)
	must(t, os.WriteFile(filepath.Join(one.Dir, "file"), content[1:], 0o600))
	one.Run("put", "file", "coded/file")

	awaitExplained(one, "plain/parts", content, func(o explainedObject) bool { return o.Condition == "ok" && len(o.Blocks[0].Copies) == 3 })
	coded := awaitExplained(one, "coded/file", content[1:], func(o explainedObject) bool {
		stripes := o.Blocks[0].Stripes
		return len(stripes) == 1 && stripes[0].State == "sealed"
	})
	if shards := coded.Blocks[0].Stripes[0].Shards; len(shards) != 3 || shards[0].Node+shards[1].Node+shards[2].Node != 1+2+3 {
		t.Errorf("the shards are at %+v", shards)
	}
	expect(t, one.Run("explain", "coded/file"), "stripe 2+1 (sealed): ", three.Address+":")

	// A tenant who may read everything gets the same refusal for an object and for a missing one.
	one.Run("key", "create", "--allow", "all:*", "--save", filepath.Join(tenant.Dir, "key"))
	tenant.Run("login", one.Address+":7430", "--role", "client", "--token", createToken(one, "client"))
	tenant.Run("stat", "plain/parts", "--use-key", "key")
	for _, name := range []string{"plain/parts", "plain/missing"} {
		text, err := tenant.Try("explain", name, "--use-key", "key")
		if err == nil || text != "" || !strings.Contains(err.Error(), "admin") {
			t.Errorf("a tenant gets %q about %s: %v", text, name, err)
		}
	}

	three.Kill()
	awaitExplained(one, "plain/parts", content, func(o explainedObject) bool { return o.Condition == "degraded" })
	text := one.Run("explain", "coded/file")
	expect(t, text, "(silent)", "does not respond", "Readable, but with too few good copies or shards")
	t.Log(text)
}

// putInTwoParts stores more than 5 MiB by a multipart upload.
func putInTwoParts(t *testing.T, c *s3test.Client, path string, content []byte) {
	t.Helper()
	do := func(method string, query url.Values, body []byte) *s3test.Answer {
		a, err := c.Do(t.Context(), s3test.Request{Method: method, Path: path, Query: query, Body: body})
		must(t, err)
		if a.Status != http.StatusOK {
			t.Fatalf("%s %v: %s", method, query, a.Body)
		}
		return a
	}
	id, parts := findMatch(t, string(do(http.MethodPost, url.Values{"uploads": {""}}, nil).Body), "<UploadId>(.*)</UploadId>"), ""
	for i, part := range [][]byte{content[:5<<20], content[5<<20:]} {
		a := do(http.MethodPut, url.Values{"uploadId": {id}, "partNumber": {fmt.Sprint(i + 1)}}, part)
		parts += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, a.Header.Get("ETag"))
	}
	do(http.MethodPost, url.Values{"uploadId": {id}}, []byte("<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>"))
}
