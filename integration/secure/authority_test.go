//go:build scenarios

package secure_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// TestReplaceAuthority: a cluster gets a new authority while a client writes and reads, and no operation fails. A
// metaserver that is away holds this up, and status names it. Another leader completes it when the command runs
// again. A client that was away the whole time is told to log in.
func TestReplaceAuthority(t *testing.T) {
	tier.Need(t, tier.Full)
	o := startOwn(t, "--require-keys", "meta1", "meta2", "meta3", "block1") // or a cluster with a key is not well
	o.lines["metaserver"] += " --require-keys"
	o.start("meta2", o.lines["metaserver"])
	killThird := o.start("meta3", o.lines["metaserver"])
	o.start("block1", o.lines["blockserver"])
	o.must(o.lines["login"])
	const all = "3 metaservers and 1 blockserver"
	wait.Within(t, o.ctx, "a cluster that is well", func() bool { return o.isWell(all) })
	o.must("cp config/ashlar/login.pem away.pem && ashlar key create --name reader --allow read:docs --save reader.key && ashlar put away.pem docs/file")
	old := o.load("meta1/ashlar-tls.pem").Authority
	login := filepath.Join(o.dir, "config/ashlar/login.pem")
	end := load(t, o.ctx, client.Config{Endpoints: o.load("config/ashlar/login.pem").Servers.Client, TLS: join.Names(login)})

	killThird()
	first := make(chan string, 1)
	go func() {
		out, err := o.try("ashlar certificate replace-authority --keep-old")
		if err != nil {
			out += err.Error()
		}
		first <- out
	}()
	wait.Within(t, o.ctx, "status to name the metaserver that is away", func() bool {
		o.last, _ = o.try("ashlar status")
		_, waits, found := strings.Cut(o.last, "do not use the new one yet: ")
		return found && strings.Contains(waits, o.hosts["meta3"].Address+":7400")
	})
	o.start("meta3", o.lines["metaserver"])
	if out := <-first; !strings.Contains(out, "all servers use the new CA") {
		t.Fatalf("the first command: %s", out)
	}

	// The old authority is still trusted. Another leader ends that.
	o.must("cp away.pem late.pem && ashlar --endpoints " + o.hosts["meta1"].Address + ":7400 --tls-cert late.pem --tls-key late.pem --tls-ca late.pem ls docs")
	o.must("ashlar member transfer")
	if out := o.must("ashlar certificate replace-authority 2>&1"); !strings.Contains(out, "no longer trusted") {
		t.Errorf("the second command: %s", out)
	}
	for _, file := range []string{"meta1/ashlar-tls.pem", "meta2/ashlar-tls.pem", "meta3/ashlar-tls.pem", "block1/ashlar-tls.pem", "config/ashlar/login.pem"} {
		wait.Within(t, o.ctx, "only the new CA in "+file, func() bool {
			o.must("ashlar status")
			return o.load(file).Chain == o.load("meta1/ashlar-tls.pem").Chain && o.load(file).Authority != old
		})
	}
	end()
	wait.Within(t, o.ctx, "a cluster that is well again", func() bool { return o.isWell(all) })
	o.must("ashlar --use-key reader.key get docs/file back && cmp back away.pem") // its secret is still known
	wait.Within(t, o.ctx, "every server to refuse a certificate from before", func() bool {
		o.must("cp away.pem config/ashlar/login.pem") // a server that has not read its files again renews it
		out, err := o.try("ashlar ls docs")
		return err != nil && strings.Contains(out, "ashlar login")
	})
}
