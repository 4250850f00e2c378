//go:build scenarios

package secure_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// TestStolenCertificate: a thief has copied the certificate of a blockserver and renewed it. One revocation ends both,
// and says how the blockserver gets a new one. After that, it works again with its blocks. Then all logins are ended.
func TestStolenCertificate(t *testing.T) {
	tier.Need(t, tier.Full)
	o := startOwn(t, "", "meta1", "block1")
	kill := o.start("block1", o.lines["blockserver"])
	o.must(o.lines["login"])
	wait.Within(t, o.ctx, "a blockserver that stores an object", func() bool {
		var err error
		o.last, err = o.try("ashlar put $(which ashlar) docs/program")
		return err == nil
	})
	kill()
	withoutToken, _, _ := strings.Cut(o.lines["blockserver"], " --token")
	kill = o.start("block1", withoutToken)
	reads := func() bool {
		var err error
		o.last, err = o.try("ashlar get docs/program - | cmp $(which ashlar)")
		return err == nil
	}
	wait.Within(t, o.ctx, "the blockserver without a token", reads)

	o.must("cp block1/ashlar-tls.pem stolen.pem")
	renew := func(file string) (*join.File, error) {
		source := trusttest.Open(t, join.Names(filepath.Join(o.dir, file)))
		return join.Renew(o.ctx, []string{o.hosts["meta1"].Address + ":7430"}, source)
	}
	renewed, err := renew("stolen.pem")
	if err != nil {
		t.Fatal(err)
	}
	if err := renewed.Save(filepath.Join(o.dir, "renewed.pem")); err != nil {
		t.Fatal(err)
	}
	if out := o.must("ashlar certificate revoke stolen.pem 2>&1"); !strings.Contains(out, "--join and a new --token, from `ashlar token create --role block`") {
		t.Errorf("the command does not say what to do next: %s", out)
	}
	wait.Within(t, o.ctx, "the metaserver to refuse the renewed certificate", func() bool {
		_, err := renew("renewed.pem")
		return protocol.KindOf(err) == protocol.Unauthorized
	})
	wait.Within(t, o.ctx, "the metaserver to refuse the blockserver too", func() bool {
		o.last, _ = o.try("ashlar status")
		return strings.Contains(o.last, "no reachable copy: objects that need them cannot be read") && strings.Contains(o.last, o.load("stolen.pem").ID.String()+" was revoked")
	})
	kill()
	line := withoutToken + " --token " + strings.TrimSpace(o.must("ashlar token create --role block"))
	o.start("block1", line)
	wait.Within(t, o.ctx, "the blockserver with a new certificate", reads)
	if o.load("block1/ashlar-tls.pem").ID == o.load("stolen.pem").ID {
		t.Error("the blockserver still has the stolen key")
	}

	// Nobody knows which logins were stolen.
	if out := o.must("ashlar certificate replace-authority --log-in-again 2>&1"); !strings.Contains(out, "no longer trusted") {
		t.Errorf("after all logins have ended, the command says: %s", out)
	}
	wait.Within(t, o.ctx, "the end of the old login", func() bool {
		var err error
		o.last, err = o.try("ashlar status")
		return err != nil && strings.Contains(o.last, "ashlar login")
	})
	o.must("ashlar login " + o.hosts["meta1"].Address + ":7430 --dir meta1")
	wait.Within(t, o.ctx, "a new login", reads)
}
