//go:build scenarios

package embedded

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// TestChangeToPasses: blockservers begin to ask for passes while clients write and read. Nobody is refused, and
// no commit is repeated because its claims have no seal.
func TestChangeToPasses(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel() // it mostly waits for the clients to get passes
	a := trusttest.New(t)
	cfg := Config{Dir: t.TempDir(), MetaTLS: a.Issue(trust.Meta), BlockTLS: a.Issue(trust.Block)}
	cfg.passNotice = 40 * time.Second // clients that are at work ask for the layout every 30 seconds
	c := start(t, cfg)
	operator := openTLS(t, c, a.Issue(trust.Admin))
	if err := putText(t.Context(), operator, "bucket", "a"); err != nil { // all metaservers know by now that they have no secrets
		t.Fatal(err)
	}
	protectSecrets(t, c)
	made, err := admin.New(operator).CreateKey(t.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.Write | access.Read), Bucket: "bucket", Prefix: "1/"}}})
	if err != nil {
		t.Fatal(err)
	}
	limited := a.IssueAs(trust.Client, trusttest.Request{URI: "spiffe://test/ashlar/client/" + made.GetKey().GetId()})

	work := startWork(t, openTLS(t, c, a.Issue(trust.Client)), openTLS(t, c, limited))
	for i := range c.Endpoints() {
		// Otherwise each new leader may be killed at once, until a request has used up its retries.
		work.waitForMore(t, 10)
		if err := errors.Join(c.KillMetaserver(i), c.RestartMetaserver(t.Context(), i)); err != nil {
			t.Fatal(err)
		}
	}
	for i, s := range c.blockservers() {
		if !wait.For(func() bool { return work.Err() != nil || s.Status().GetSealsClaims() }) {
			t.Fatalf("blockserver %d does not ask for passes", i)
		}
	}
	work.waitForMore(t, 50)
	work.end(t)
	h := showing(t, a.Issue(trust.Admin))
	for _, addr := range append(c.AdminEndpoints(), c.BlockEndpoints()...) {
		resp, err := h.Get("https://" + addr + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		if err = errors.Join(err, resp.Body.Close()); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, `"claims-refused"`) || strings.Contains(line, `"unauthorized"`) {
				t.Errorf("%s refused clients: %s", addr, line)
			}
		}
	}
}
