//go:build scenarios

package s3suite

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
)

// operator types commands in a folder of its own, which is also its home.
type operator struct {
	t           *testing.T
	binary, dir string
}

// environment leaves out the settings of this user's own clusters, S3 clients and proxies.
func (o operator) environment() []string {
	kept := slices.DeleteFunc(cluster.Environment(o.dir), func(one string) bool {
		name, _, _ := strings.Cut(strings.ToUpper(one), "=")
		return strings.HasPrefix(name, "ASHLAR_") || strings.HasPrefix(name, "AWS_") || strings.HasSuffix(name, "_PROXY")
	})
	return append(kept, "HOME="+o.dir, "AWS_EC2_METADATA_DISABLED=true")
}

func (o operator) command(program string, arguments ...string) *exec.Cmd {
	cmd := exec.Command(program, arguments...)
	cmd.Dir, cmd.Env = o.dir, o.environment()
	cluster.EndWithTest(cmd)
	return cmd
}

// run types a command of ashlar and returns its output.
func (o operator) run(line string) string {
	o.t.Helper()
	cmd := o.command(o.binary, strings.Fields(line)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		o.t.Fatalf("ashlar %s: %v: %s", line, err, out)
	}
	return strings.TrimSpace(string(out))
}

// serve starts a server and waits until its output has the text ready. It ends with stop, or with the test.
func (o operator) serve(line, ready string) (stop func()) {
	o.t.Helper()
	log, err := os.CreateTemp(o.dir, "log")
	if err != nil {
		o.t.Fatal(err)
	}
	defer log.Close()
	cmd := o.command(o.binary, strings.Fields(line)...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	}
	o.t.Cleanup(stop)
	var text []byte
	if !wait.For(func() bool {
		text, _ = os.ReadFile(log.Name())
		return strings.Contains(string(text), ready)
	}) {
		o.t.Fatalf("ashlar %s does not say %q:\n%s", line, ready, text)
	}
	return stop
}

// startGateway starts a cluster with TLS, and a gateway that uses its keys. It returns the address of the gateway.
// With encrypted, the cluster requires encryption, and the gateway speaks HTTPS.
func (o operator) startGateway(encrypted bool) string {
	o.t.Helper()
	free, err := cluster.FreeAddresses(5)
	if err != nil {
		o.t.Fatal(err)
	}
	client, raft, admin, block, gateway := free[0], free[1], free[2], free[3], free[4]
	metaserver := fmt.Sprintf("metaserver --dir meta --client-listen %s --raft-listen %s --admin-listen %s", client, raft, admin)
	disks, https := "", ""
	if encrypted {
		disks, https = " --disks-are-encrypted", " --https-cert "+o.writeCertificate()
	}
	// On loopback, a cluster begins without TLS.
	stop := o.serve(metaserver+" --bootstrap --listen-first 0s --redundancy 1 --quorum 1 --insecure", "leads")
	o.run("cluster make-authority --endpoints " + client)
	stop()
	o.serve(metaserver+disks, "leads")
	o.run("login " + admin + " --dir meta")
	o.serve(fmt.Sprintf("blockserver --data block --listen %s --join %s --token %s", block, admin, o.run("token create --role block"))+disks, "")
	up := regexp.MustCompile(regexp.QuoteMeta(block) + ` .* up +yes `)
	wait.Until(o.t, "a blockserver that answers", func() bool {
		out, _ := o.command(o.binary, "status").Output()
		return up.Match(out)
	})
	if encrypted {
		o.run("cluster set --encryption required")
	}
	// A key takes the place of the login's role, so the gateway has no rights of an operator.
	o.run("key create --allow gateway --save gateway.key")
	o.serve("s3 --endpoints "+client+" --use-key gateway.key --allow-public --region "+region+" --listen "+gateway+https, "S3 clients can use")
	return gateway
}

const certificateFile = "https.pem"

// writeCertificate returns a file with the certificate for loopback that package httptest has, and its key.
func (o operator) writeCertificate() string {
	o.t.Helper()
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err == nil {
		text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
		err = os.WriteFile(filepath.Join(o.dir, certificateFile), text, 0o600)
	}
	if err != nil {
		o.t.Fatal(err)
	}
	return certificateFile
}

// createKey makes a key of the owner name, which may do everything with that owner's buckets and identities.
func (o operator) createKey(name string) (id, secret string) {
	o.t.Helper()
	o.run("key create --allow all,purge,retain,bypass,configure:* --allow identity --owner " + name + " --save " + name + ".key")
	text, err := os.ReadFile(filepath.Join(o.dir, name+".key"))
	if err != nil {
		o.t.Fatal(err)
	}
	id, secret, _ = strings.Cut(strings.TrimSpace(string(text)), ":")
	return id, secret
}
