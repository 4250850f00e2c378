package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/cmd/ashlar/cli"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

const siteHost = "www.example.test"

// siteUser runs commands in a cluster with TLS, whose bucket siteHost has a public website.
type siteUser struct {
	t     *testing.T
	ca    *trusttest.Authority
	login []string
}

func startSite(t *testing.T) (operator siteUser) {
	tier.Need(t, tier.CI)
	ca := trusttest.New(t)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	c, err := embedded.Start(ctx, embedded.Config{Dir: t.TempDir(), Metaservers: 1, Blockservers: 1, MetaTLS: ca.Issue(trust.Meta), BlockTLS: ca.Issue(trust.Block)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	trusttest.Write(t, filepath.Join(c.MetaDir(0), "ashlar-secrets.key"), bytes.Repeat([]byte("s"), 32))
	files, policy := ca.Issue(trust.Admin), filepath.Join(t.TempDir(), "public.json")
	operator = siteUser{t, ca, []string{"--endpoints", c.Endpoints()[0], "--tls-ca", files.CA, "--tls-cert", files.Cert, "--tls-key", files.Key}}
	trusttest.Write(t, policy, []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::`+siteHost+`/*"}]}`))
	operator.must("bucket", "create", siteHost, "--website", "index=index.html", "--policy", policy)
	return operator
}

// withKey returns a user with a new key.
func (u siteUser) withKey(flags ...string) siteUser {
	file := filepath.Join(u.t.TempDir(), "key")
	u.must(append([]string{"key", "create", "--save", file}, flags...)...)
	files := u.ca.Issue(trust.Client)
	u.login = append(u.login[:4:4], "--tls-cert", files.Cert, "--tls-key", files.Key, "--use-key", file)
	return u
}

func (u siteUser) run(input string, args ...string) (code int, printed string) {
	var out, notes bytes.Buffer
	cfg := app.Config{In: strings.NewReader(input), Out: &out, Err: &notes, Env: func(string) (string, bool) { return "", false }}
	code = cli.Run(u.t.Context(), cfg, slices.Concat(args, u.login))
	return code, out.String() + notes.String()
}

func (u siteUser) must(args ...string) string {
	u.t.Helper()
	code, printed := u.run("", args...)
	if code != 0 {
		u.t.Fatalf("%v ends with %d: %s", args, code, printed)
	}
	return printed
}

// snapshots returns their names, sorted.
func (u siteUser) snapshots() (names []string) {
	u.t.Helper()
	var past struct{ Snapshots []struct{ Name string } }
	if err := json.Unmarshal([]byte(u.must("snapshot", "list", siteHost, "-o", "json")), &past); err != nil {
		u.t.Fatal(err)
	}
	for _, s := range past.Snapshots {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return names
}

// switchSite runs `ashlar website`, and returns the snapshot that is served then.
func (u siteUser) switchSite(verb string, more ...string) string {
	u.t.Helper()
	var to struct{ Snapshot string }
	printed := u.must(append([]string{"website", verb, siteHost, "-o", "json"}, more...)...)
	if err := json.NewDecoder(strings.NewReader(printed)).Decode(&to); err != nil {
		u.t.Fatal(err)
	}
	return to.Snapshot
}

// TestS3ServesWebsites: the gateway has only the grant gateway, and a certificate whose only name is that of the site.
func TestS3ServesWebsites(t *testing.T) {
	tier.Need(t, tier.CI)
	operator := startSite(t)
	if printed := operator.must("bucket", "show", siteHost); !strings.Contains(printed, "with --website-listen") {
		t.Errorf("without a gateway: %s", printed)
	}
	operator.must("bucket", "create", "drafts")
	wantPublic := func(want string) {
		t.Helper()
		if printed := operator.must("bucket", "show", "drafts", "-o", "json"); !strings.Contains(printed, `"public": "`+want+`"`) {
			t.Errorf("a bucket without a policy must have the visibility %q: %s", want, printed)
		}
	}
	wantPublic("no")
	shown := operator.ca.IssueAs(trust.Client, trusttest.Request{Host: siteHost})
	cmd := command(t, append([]string{
		"s3", "--listen", "127.0.0.1:0", "--allow-public", "--website-listen", "127.0.0.1:0", "--website-exclude", "console.example.test",
		"--https-cert", shown.Cert, "--https-key", shown.Key, "-o", "json",
	}, operator.withKey("--allow", "gateway").login...)...)
	var log bytes.Buffer
	cmd.Stderr = &log
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	var up struct{ Websites string }
	if err := json.NewDecoder(out).Decode(&up); err != nil {
		t.Fatal(err, cmd.Wait(), &log)
	}
	announced, err := url.Parse(up.Websites)
	if err != nil {
		t.Fatal(err)
	}
	browser := operator.ca.HTTP().Transport.(*http.Transport)
	browser.TLSClientConfig.ServerName = siteHost
	wantPage := func(want string) {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://127.0.0.1:"+announced.Port()+"/", nil)
		r.Host = siteHost
		response, err := browser.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if got, err := io.ReadAll(response.Body); err != nil || string(got) != want {
			t.Errorf("the site has %.100q, not %.100q: %s, %v", got, want, response.Status, err)
		}
	}
	upload := func(content string) {
		t.Helper()
		if code, printed := operator.run(content, "put", "-", siteHost+"/index.html"); code != 0 {
			t.Fatal(printed)
		}
	}
	if printed := operator.must("website", "publish", siteHost, "--live"); strings.Contains(printed, "warning") || !strings.Contains(printed, "at https://"+siteHost) {
		t.Errorf("with a gateway: %s", printed)
	}
	wantPublic("maybe")
	first := strings.Repeat("too long to be inline ", 20000)
	upload(first)
	wantPage(first)
	operator.switchSite("publish")
	upload("second")
	wantPage(first)
	operator.switchSite("publish")
	wantPage("second")
	operator.switchSite("rollback")
	wantPage(first)

	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil || !strings.Contains(log.String(), "excluded_hosts=console.example.test\n") {
		t.Errorf("after a signal: %v: %s", err, &log)
	}
}

func TestPublishDeletesItsOldSnapshots(t *testing.T) {
	operator := startSite(t)
	// The names of deployments say nothing about their order.
	foreign, old := []string{"release-1", "site-20200101T000000Z", "site-auto-mine"}, []string{}
	for i := range protocol.MaxWebsiteRollbacks + 3 {
		old = append(old, fmt.Sprintf("site-auto-20200101T0000%02dZ", 50-i))
	}
	for _, name := range slices.Concat(foreign, old) {
		operator.must("snapshot", "create", siteHost, name)
	}
	want := func(names ...[]string) {
		t.Helper()
		if got, want := operator.snapshots(), slices.Sorted(slices.Values(slices.Concat(names...))); !slices.Equal(got, want) {
			t.Fatalf("the snapshots are %v, not %v", got, want)
		}
	}
	operator.must("snapshot", "publish", siteHost, old[1], "archive")
	operator.switchSite("publish", old[0])
	want(foreign, old)

	// old[0] was published, and old[1] is shown by a bucket.
	deployed := []string{operator.withKey("--allow", "configure,history,purge:"+siteHost).switchSite("publish")}
	want(foreign, old[:2], old[3:], deployed)
	if got := operator.switchSite("rollback"); got != old[0] {
		t.Errorf("the rollback has led to %s", got)
	}
	operator.switchSite("publish", deployed[0])

	printed := operator.withKey("--allow", "configure,history:"+siteHost).must("website", "publish", siteHost)
	if !strings.Contains(printed, "warning: old snapshots stay") || len(operator.snapshots()) != len(foreign)+len(old)+1 {
		t.Errorf("without the verb purge: %s", printed)
	}
	operator.must("bucket", "rm", "archive")
	operator.switchSite("publish")
	if got := operator.snapshots(); len(got) != len(foreign)+1+protocol.MaxWebsiteRollbacks || slices.Contains(got, old[4]) {
		t.Errorf("the snapshots are %v", got)
	}
}

func TestRefusedPublishLeavesNoSnapshot(t *testing.T) {
	operator := startSite(t)
	policy := filepath.Join(t.TempDir(), "deny.json")
	trusttest.Write(t, policy, []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"s3:PutBucketWebsite","Resource":"*"}]}`))
	code, printed := operator.withKey("--allow", "configure,history,purge:"+siteHost, "--policy", policy).run("", "website", "publish", siteHost)
	if left := operator.snapshots(); code == 0 || !strings.Contains(printed, "PutBucketWebsite") || len(left) > 0 {
		t.Errorf("it ends with %d and leaves %v: %s", code, left, printed)
	}
}

func TestWrongHostsOfWebsites(t *testing.T) {
	endpoint := freeAddress(t)
	for _, flag := range []string{"--website-domain", "--website-exclude"} {
		for _, name := range []string{"https://a.test", "a.test:7490", "*.a.test", ".a.test", "a.test/", "a.test *"} {
			// A wrong key file ends the gateway that has accepted the name.
			code, printed := siteUser{t: t}.run("", "s3", "--listen", "127.0.0.1:0", "--endpoints", endpoint, "--key-file", t.TempDir(), flag, name)
			if code == 0 || !strings.Contains(printed, flag+" must be a host name") {
				t.Errorf("%s %q: %s", flag, name, printed)
			}
		}
	}
}

func TestPublicBucketNamesTheMissingFlag(t *testing.T) {
	tier.Need(t, tier.CI)
	operator := startSite(t)
	if printed := operator.must("bucket", "set", siteHost, "--website", "off"); !strings.Contains(printed, "with --allow-public") {
		t.Errorf("a public policy: %s", printed)
	}
	if printed := operator.must("bucket", "set", siteHost, "--policy", "none"); strings.Contains(printed, "--allow-public") {
		t.Errorf("no policy: %s", printed)
	}
	if _, printed := operator.run("buckets: {open: {acl: public-read}}", "apply", "-"); !strings.Contains(printed, "open is public, but") {
		t.Errorf("a public ACL: %s", printed)
	}
}

func TestWrongPublicURLs(t *testing.T) {
	cases := map[string]string{"--s3-url https://s3.a.test --domain a.test": "--domain s3.a.test", "--website-url https://BUCKET.a.test": "needs --website-listen"}
	for wrong := range strings.FieldsSeq("a.test a.test:80 ftp://a.test https://a.test/s3 https://a.test?x https://u@a.test https://*.a.test http://0.0.0.0:1 http://:1 http://a.test:70000 http://a.test,b.test") {
		cases["--s3-url "+wrong] = "--s3-url must look like"
	}
	for flags, says := range cases {
		args := []string{"s3", "--listen", "127.0.0.1:0", "--endpoints", freeAddress(t), "--key-file", t.TempDir()}
		if code, printed := (siteUser{t: t}).run("", append(args, strings.Fields(flags)...)...); code == 0 || !strings.Contains(printed, says) {
			t.Errorf("%s: %s", flags, printed)
		}
	}
}
