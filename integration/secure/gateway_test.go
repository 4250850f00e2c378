//go:build scenarios

package secure_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// joined is a cluster that requires keys, with a gateway on the machine web.
type joined struct {
	*own
	// line starts the gateway without a token.
	line string
	// curl signs with a key for all buckets.
	curl string
}

const gatewayFile = "web/" + join.FileName

func startJoined(t *testing.T, flags string) *joined {
	t.Helper()
	tier.Need(t, tier.Full)
	tier.NeedProgram(t, "curl")
	j := &joined{own: startOwn(t, "--require-keys "+flags, "meta1", "block1", "web")}
	j.start("block1", j.lines["blockserver"])
	j.must(j.lines["login"])
	var key struct{ ID, Secret string }
	j.check(json.Unmarshal([]byte(j.must("ashlar key create --allow 'all:*' -o json 2>/dev/null")), &key))
	j.curl = "curl -sS --fail-with-body --noproxy '*' --cacert ca.pem --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD" +
		" --user " + key.ID + ":" + key.Secret + " https://" + j.hosts["web"].Address + ":7480"
	j.line = "ashlar s3 --dir DIR --listen HOST --join " + j.hosts["meta1"].Address + ":7430"
	j.must("ashlar certificate ca >ca.pem; head -c 100000 /dev/urandom >object")
	j.start("web", j.lines["s3"]+" --dir DIR")
	j.awaitSuccess(j.curl + "/docs -X PUT")
	j.awaitServing()
	return j
}

func (j *joined) check(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

func (j *joined) tokenFlag(role string) string {
	return " --token " + joinToken.FindString(j.must("ashlar token create --role "+role))
}

func (j *joined) awaitSuccess(script string) {
	j.t.Helper()
	wait.Within(j.t, j.ctx, script, func() bool {
		var err error
		j.last, err = j.try(script)
		return err == nil
	})
}

func (j *joined) awaitServing() {
	j.t.Helper()
	j.awaitSuccess(j.curl + "/docs/object -T object && " + j.curl + "/docs/object | cmp object")
}

// wantRefused starts the gateway, which must end with this message.
func (j *joined) wantRefused(flags, says string) {
	j.t.Helper()
	if out := j.readRefusal(flags); !strings.Contains(out, says) {
		j.t.Fatalf("with the flags %q, the gateway must fail with %q: %s", flags, says, out)
	}
}

// readRefusal starts the gateway, which must fail, and returns what it has printed.
func (j *joined) readRefusal(flags string) string {
	j.t.Helper()
	line := strings.NewReplacer("DIR", "web", "HOST", j.hosts["web"].Address).Replace(j.line) + flags
	out, err := j.command(j.hosts["web"], line).CombinedOutput()
	if err == nil {
		j.t.Fatalf("%s must fail: %s", line, out)
	}
	return string(out)
}

// expire replaces the certificate of the gateway on a machine by one that ended a year ago.
func (j *joined) expire(name string) {
	j.t.Helper()
	file := name + "/" + join.FileName
	path := filepath.Join(j.dir, file)
	pair, err := tls.LoadX509KeyPair(path, path)
	j.check(err)
	text, err := os.ReadFile(filepath.Join(j.dir, "meta1/ashlar-authority.pem"))
	j.check(err)
	ca, err := authority.Parse(text)
	j.check(err)
	old, err := ca.Revive(pair.Leaf, time.Now().Add(-400*24*time.Hour))
	j.check(err)
	j.check(os.WriteFile(filepath.Join(j.dir, "old.pem"), old, 0o600))
	j.must("sed '/BEGIN CERTIFICATE/,/END CERTIFICATE/d' " + file + " >>old.pem; mv old.pem " + file)
}

func (j *joined) gatewayKeys() []string {
	return regexp.MustCompile(`(?m)^\w+(?: +gateway )`).FindAllString(j.must("ashlar key list"), -1)
}

// TestThePrintedLinesOfAGatewayWork runs those before the first request, and then sends one as the AWS CLI would.
func TestThePrintedLinesOfAGatewayWork(t *testing.T) {
	j := startJoined(t, "")
	j.awaitSuccess("grep 'stops the gateway' web.log")
	j.must(`eval "$(sed '/^  aws /,$d' web.log | grep '^  ')"
		curl -sS --noproxy '*' --cacert "$AWS_CA_BUNDLE" "$AWS_ENDPOINT_URL"`)
}

// TestGatewayJoins: one token is enough for good, also after a year off. Other hosts and a revoked key need a new one.
func TestGatewayJoins(t *testing.T) {
	j := startJoined(t, "")
	j.awaitSuccess("ashlar status | grep -A1 ^GATEWAY | grep /" + j.hosts["web"].Address + ":7480")
	j.kills["web"]()
	j.expire("web")
	j.start("web", j.line)
	j.awaitServing()
	j.kills["web"]()

	j.start("web", j.line+j.tokenFlag("gateway"))
	j.awaitServing()
	keys := j.gatewayKeys()
	if len(keys) != 1 {
		t.Fatalf("the gateway has the keys %q", keys)
	}
	j.kills["web"]()

	j.wantRefused(" --domain s3.example.com", "has not joined for the host s3.example.com; start the gateway with --join and a --token")
	j.must("ashlar key revoke " + strings.Fields(keys[0])[0])
	j.wantRefused("", "ashlar token create --role gateway")
	j.expire("web")
	j.wantRefused("", "was revoked")
	j.wantRefused(j.tokenFlag("client"), "needs one for the role gateway")
	j.start("web", j.line+" --domain s3.example.com"+j.tokenFlag("gateway"))
	j.awaitServing()
	j.kills["web"]()

	j.must("ashlar certificate replace-authority --log-in-again")
	j.wantRefused("", "ashlar token create --role gateway")
	// A little later, the metaserver no longer presents a chain that leads to the old CA.
	wait.Until(t, "the gateway refuses the metaserver's certificate", func() bool {
		return strings.Contains(j.readRefusal(""), "has replaced its CA; start the gateway with --join and a --token")
	})
	j.must("ashlar login " + j.hosts["meta1"].Address + ":7430 --dir meta1; ashlar certificate ca >ca.pem")
	former, err := os.ReadFile(filepath.Join(j.dir, gatewayFile))
	j.check(err)
	j.start("web", j.line+j.tokenFlag("gateway"))
	j.awaitServing()
	j.kills["web"]()

	// The same works if the last metaserver that the gateway remembers is gone, for example because it was stolen.
	former = addAdminAddress(t, former, j.hosts["meta1"].Address+":7439")
	j.check(os.WriteFile(filepath.Join(j.dir, gatewayFile), former, 0o600))
	j.start("web", j.line+j.tokenFlag("gateway"))
	j.awaitServing()
}

// TestGatewaysThatAreGoneLeaveNoKey: one that was only cut off serves again without a restart, and one that was off
// without a token. One that was revoked meanwhile, or whose certificate has expired, stays out.
func TestGatewaysThatAreGoneLeaveNoKey(t *testing.T) {
	j := startJoined(t, "")
	unrecord := "ashlar rm --force ashlar.s3/gateway/$(hostname)/" + j.hosts["web"].Address + ":7480; "
	for _, name := range []string{"off", "revoked", "expired"} {
		var err error
		j.hosts[name], err = j.network.Add(name)
		j.check(err)
		j.start(name, j.line+j.tokenFlag("gateway"))
		j.awaitSuccess("grep -q 'serves S3 clients' " + name + ".log")
		j.kills[name]()
		unrecord += "ashlar rm --force ashlar.s3/gateway/$(hostname)/" + j.hosts[name].Address + ":7480; "
	}
	revoked := strings.Fields(j.must("ashlar key list | grep 'gateway " + j.hosts["revoked"].Address + " '"))[0]
	j.check(j.network.Isolate(j.hosts["web"]))
	_, _ = j.try(unrecord) // as at a clean stop; a gateway that ran only for a moment has no record
	j.awaitSuccess("while ashlar key list | grep -q ' gateway '; do sleep 5; done")
	if keys := j.gatewayKeys(); len(keys) > 0 {
		t.Fatalf("the gateways have the keys %q", keys)
	}

	j.check(j.network.Heal())
	j.awaitServing()
	j.start("off", j.line)
	wait.Within(t, j.ctx, "two keys", func() bool { return len(j.gatewayKeys()) == 2 })
	j.must("ashlar key list | grep 'gateway " + j.hosts["off"].Address + " '")

	j.must("ashlar key list 2>&1 | grep 'is gone.*ashlar key revoke " + revoked + "' && ashlar key revoke " + revoked)
	j.expire("expired")
	for name, says := range map[string]string{"revoked": "was revoked", "expired": "has ended"} {
		line := strings.NewReplacer("DIR", name, "HOST", j.hosts[name].Address).Replace(j.line)
		if out, err := j.command(j.hosts[name], line).CombinedOutput(); err == nil || !strings.Contains(string(out), says) {
			t.Errorf("the gateway %s must fail with %q: %v: %s", name, says, err, out)
		}
	}
}

func TestAForgottenGatewayNeedsANewToken(t *testing.T) {
	j := startJoined(t, "")
	id := "$(hostname)/" + j.hosts["web"].Address + ":7480"
	j.awaitSuccess("ashlar stat ashlar.s3/gateway/" + id)
	j.kills["web"]()
	j.must("ashlar cp ashlar://ashlar.s3/gateway/" + id + " ashlar://ashlar.s3/gateway/moved/10.0.0.1:7480")
	j.must("ashlar s3 forget moved/10.0.0.1:7480 2>&1 | grep 'stays valid'")
	j.must("ashlar s3 forget " + id + " 2>&1 | grep 'is revoked'")
	j.wantRefused("", "was revoked")
	j.start("web", j.line+j.tokenFlag("gateway"))
	j.awaitServing()
}

// addAdminAddress returns a login file that remembers one more metaserver.
func addAdminAddress(t *testing.T, login []byte, address string) []byte {
	for block, rest := pem.Decode(login); block != nil; block, rest = pem.Decode(rest) {
		var servers join.Servers
		if json.Unmarshal(block.Bytes, &servers) != nil {
			continue
		}
		servers.Admin = append(servers.Admin, address)
		block.Bytes, _ = json.Marshal(servers)
		return append(login, pem.EncodeToMemory(block)...) // The last list counts.
	}
	t.Fatal("the login has no list of metaservers")
	return nil
}

// TestGatewayRenews: a running gateway renews both certificates.
func TestGatewayRenews(t *testing.T) {
	j := startJoined(t, "--certificate-lifetime 30s")
	j.must("cp -r web first")
	j.awaitSuccess("! cmp -s first/https.pem web/https.pem")
	first := j.load("first/" + join.FileName)
	wait.Within(t, j.ctx, "the end of the first certificate", func() bool { return !first.IsValid(time.Now()) })
	j.awaitServing()
}

// TestRightsOfGateway: its token and its certificate are good for nothing else.
func TestRightsOfGateway(t *testing.T) {
	j := startJoined(t, "")
	meta := j.hosts["meta1"].Address
	flags := " --endpoints " + meta + ":7400 --tls-cert " + gatewayFile + " --tls-key " + gatewayFile + " --tls-ca " + gatewayFile
	for _, command := range []string{
		"get docs/object -" + flags, "put object docs/other" + flags, "rm docs/object" + flags,
		"key create --allow all:docs" + flags, "key list" + flags, "token create --role gateway" + flags,
		"login " + meta + ":7430 --save admin.pem" + j.tokenFlag("gateway"),
		"login " + meta + ":7430 --save client.pem --role client" + j.tokenFlag("gateway"),
	} {
		if out, err := j.try("ashlar " + command); err == nil || !strings.Contains(out, "unauthorized") {
			t.Errorf("%s: %v: %s", command, err, out)
		}
	}

	c, err := client.Open(j.ctx, client.Config{Endpoints: []string{meta + ":7400"}, TLS: join.Names(filepath.Join(j.dir, gatewayFile))})
	j.check(err)
	defer func() { _ = c.Close() }()
	key, err := join.NewKey()
	j.check(err)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	j.check(err)
	for host, want := range map[string]protocol.Kind{j.hosts["web"].Address: 0, meta: protocol.Unauthorized, "*.localhost": protocol.Unauthorized} {
		_, err := admin.New(c).HTTPSCertificate(j.ctx, &pb.CertificateHttpsRequest{Key: public, Hosts: []string{host}})
		if protocol.KindOf(err) != want {
			t.Errorf("an HTTPS certificate for %s: %v", host, err)
		}
	}

	// A retry makes no second access key, and does not bring back a revoked one.
	token, err := join.ParseToken(joinToken.FindString(j.tokenFlag("gateway")))
	j.check(err)
	enroll := func() error {
		_, err := join.Enroll(j.ctx, []string{meta + ":7430"}, token, key, join.Request{Role: "gateway", Hosts: []string{"retried"}})
		return err
	}
	j.check(enroll())
	j.check(enroll())
	if keys := j.gatewayKeys(); len(keys) != 2 {
		t.Errorf("two gateways have the keys %q", keys)
	}
	j.must("ashlar key revoke $(ashlar key list | awk '/retried/ {print $1}')")
	if err := enroll(); err == nil || !strings.Contains(err.Error(), "was revoked") {
		t.Errorf("after a revocation: %v", err)
	}
}
