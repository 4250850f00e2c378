package gateway

import (
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// TestIssuedCertificate follows a certificate from its issue to the replacement of its CA.
func TestIssuedCertificate(t *testing.T) {
	dir, files := t.TempDir(), t.TempDir()
	ca := servers.WriteAuthority(t, dir)
	meta := servers.StartMeta(t, metaserver.Config{Dir: dir, Bootstrap: true, NoRequireKeys: true})
	t.Cleanup(func() { servers.Close(t, meta) })
	logIn := func(role trust.Roles) *client.Client {
		key, _ := join.NewKey()
		text, err := ca.Issue(key.Public(), role, "", nil, time.Now())
		path := filepath.Join(files, role.String())
		if err != nil || join.NewFile(text, key).Save(path) != nil {
			t.Fatal(err)
		}
		c, err := client.Open(t.Context(), client.Config{Endpoints: []string{meta.ClientAddr()}, TLS: join.Names(path)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	cluster, file, bundle := logIn(trust.Admin), filepath.Join(files, "https.pem"), filepath.Join(files, "ca.pem")
	t.Run("a disk that was erased gets no new key", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "https.pem")
		c, _ := NewIssuedCertificate(nil, file, nil, slog.New(slog.DiscardHandler))
		for _, isSaved := range []bool{true, false} {
			if err := c.renew(t.Context(), cluster); err != nil {
				t.Fatal(err)
			}
			if err := os.Remove(file); (err == nil) != isSaved {
				t.Errorf("the file must exist: %v; %v", isSaved, err)
			}
		}
	})
	hosts := []string{"Host1", "0.0.0.0", "192.0.2.1", "s3.example.com", "*.s3.example.com"}
	open := func(hosts ...string) *IssuedCertificate {
		c, err := NewIssuedCertificate(hosts, file, nil, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	authorities := func() (all [][]byte) {
		var resp pb.CertificateHttpsAnswer
		wait.Until(t, "the cluster names its CAs", func() bool {
			resp.Reset()
			return cluster.Ask(t.Context(), protocol.PathCertificateHTTPS, &pb.CertificateHttpsRequest{}, &resp) == nil
		})
		return resp.GetAuthorities()
	}
	issued := open(hosts...)
	// verify checks the certificate as Go does, and as OpenSSL does for Python 3.13.
	verify := func(authorities [][]byte) {
		t.Helper()
		var text []byte
		for _, der := range authorities {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
		trusttest.Write(t, bundle, text)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(text)
		for _, host := range []string{"host1", "192.0.2.1", "docs.s3.example.com", "localhost", "127.0.0.1"} {
			if _, err := issued.used.Load().Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host}); err != nil {
				t.Error(err)
			}
		}
		if _, err := exec.LookPath("openssl"); err == nil {
			if out, err := exec.Command("openssl", "verify", "-x509_strict", "-purpose", "sslserver", "-CAfile", bundle, file).CombinedOutput(); err != nil {
				t.Errorf("openssl: %s", out)
			}
		}
	}

	if _, err := issued.keep(t.Context(), logIn(trust.Client)); protocol.KindOf(err) != protocol.Unauthorized {
		t.Errorf("with the role client: %v", err)
	}
	issued.every = 10 * time.Millisecond
	stop, err := issued.keep(t.Context(), cluster)
	if err != nil {
		t.Fatal(err)
	}
	first, old := issued.used.Load(), authorities()
	verify(old)
	if _, err := trust.OpenFiles(trust.Files{Cert: file, Key: file, CA: bundle}, nil); err == nil || !strings.Contains(err.Error(), "no role") {
		t.Errorf("as a certificate for the cluster: %v", err)
	}
	if !slices.Equal(first.Leaf.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}) || first.Leaf.IsCA {
		t.Errorf("it has the usages %v", first.Leaf.ExtKeyUsage)
	}
	day := func(n time.Duration) time.Time { return time.Now().Add(n * 24 * time.Hour) }
	if open(hosts...).isDue(old, day(9)) || !open(hosts...).isDue(old, day(11)) || !open("host2").isDue(old, day(0)) {
		t.Error("after a restart, the saved certificate is not kept exactly while it is young and for these hosts")
	}

	folderKey, sealedFile := atrest.NewKey(), filepath.Join(files, "sealed.pem")
	sealed, _ := NewIssuedCertificate(hosts, sealedFile, folderKey, issued.log)
	if err := sealed.renew(t.Context(), cluster); err != nil {
		t.Fatal(err)
	}
	withKey, _ := NewIssuedCertificate(hosts, sealedFile, folderKey, issued.log)
	withoutKey, _ := NewIssuedCertificate(hosts, sealedFile, nil, issued.log)
	if withKey.used.Load() == nil || withoutKey.used.Load() != nil {
		t.Error("on an encrypted disk, the saved certificate does not open exactly with the folder key")
	}

	if err := admin.New(cluster).ReplaceAuthority(t.Context(), true, false); err != nil {
		t.Fatal(err)
	}
	var both [][]byte
	wait.Until(t, "there are two CAs", func() bool { both = authorities(); return len(both) == 2 })
	verify(both)
	if issued.isDue(both, day(20)) || !issued.isDue(both, day(28)) || issued.used.Load() != first {
		t.Error("during the replacement, the old certificate is not kept until shortly before its end")
	}
	if err := admin.New(cluster).ReplaceAuthority(t.Context(), false, false); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the gateway has a certificate of the new CA", func() bool { return issued.used.Load() != first })
	stop()
	verify(both)
	verify(both[:1])
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file with the key: %v, %v", info, err)
	}
}
