package cli_test

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/internal/tier"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// newIdentitiesTest is a cluster with TLS, and a gateway that takes its keys.
func newIdentitiesTest(t *testing.T) *importTest {
	a := trusttest.New(t)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), func(c *embedded.Config) {
		c.MetaTLS, c.BlockTLS = a.Issue(trust.Meta), a.Issue(trust.Block)
	})
	operator, keyFile := a.Issue(trust.Admin), filepath.Join(t.TempDir(), "minio.key")
	keys, err := s3.NewClusterKeys(t.Context(), c.Client())
	if err := cmp.Or(err,
		os.WriteFile(filepath.Join(c.MetaDir(0), "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600),
		os.WriteFile(keyFile, []byte(sourceKey.ID+":"+sourceKey.Secret+"\n"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	g, err := s3.New(s3.Config{Client: c.Client(), Keys: keys})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	return &importTest{t, server, []string{"--endpoints", strings.Join(c.Endpoints(), ","), "--tls-cert", operator.Cert, "--tls-key", operator.Key, "--tls-ca", operator.CA}, keyFile}
}

func TestImportIdentitiesCommand(plain *testing.T) {
	t, archive := newIdentitiesTest(plain), filepath.Join("..", "minio", "testdata", "old-iam-info.zip")
	said := t.expect(app.ExitPartial, "users: 6 to be created", "import", "--identities", archive, "--dry-run") +
		t.expect(app.ExitPartial, `"kind":"key","name":"svcroot"`, "import", "--identities", archive, "-o", "json") +
		t.expect(app.ExitPartial, "users: 1 created, 6 here already", "import", "--identities", archive, "--root-user", "rootadmin")
	if regexp.MustCompile(`secret-of-user|svc\w+-secret`).MatchString(said) {
		t.Error("the output has a secret")
	}
	t.expect(app.ExitUsage, "is not a zip file", "import", "--identities", t.keyFile)
	t.expect(app.ExitUsage, "a second command", "import", "--identities", archive, t.gateway.URL)
	t.expect(app.ExitUsage, "--delete is for buckets", "import", "--identities", archive, "--delete")
	t.expect(app.ExitUsage, "goes with --identities", "import", t.gateway.URL, "--root-user", "root")
}

// minioPrincipal is a user, or with parent a service account.
type minioPrincipal struct {
	id, parent, policies string
	// differs matches the requests that are refused only here, and named is what the import says of them.
	differs, named string
}

// The policies are in testdata/minio-policies.
var minioPrincipals = []minioPrincipal{
	{id: "reader", policies: "readonly"},
	{id: "writer", policies: "writeonly"},
	{id: "everything", policies: "readwrite"},
	{id: "operator", policies: "consoleAdmin"},
	{id: "observer", policies: "diagnostics"},
	{id: "alice", policies: "home"},
	{id: "bob", policies: "home finance-read", differs: `^PUT /people/bob/.* x-amz-copy-source`, named: "copying an object with its tags"},
	{id: "carol", policies: "readwrite no-purge"},
	{id: "dave", policies: "teams"},
	{id: "erin", policies: "tagged"},
	{id: "frank", policies: "network"},
	{id: "grace", policies: "readwrite hidden", differs: `^GET /(\?|finance\?versions)`, named: "policy hidden: statement 1 denies"},
	{id: "heidi", policies: "until", differs: `^(GET|HEAD) /finance/`, named: "no clock decides"},
	{id: "ivan", policies: "all-but-finance"},
	{id: "member"},
	{id: "suspended", policies: "readwrite"},
	{id: "of-old-group", policies: "readwrite"},
	{id: "alice-all", parent: "alice"},
	{id: "alice-home", parent: "alice", policies: "home"},
	{id: "alice-wide", parent: "alice", policies: "teams"},
	{id: "alice-off", parent: "alice"},
	{id: "carol-teams", parent: "carol", policies: "teams"},
	{id: "member-all", parent: "member"},
	{id: "suspended-all", parent: "suspended"},
	{id: "root-all", parent: sourceKey.ID},
	{id: "root-home", parent: sourceKey.ID, policies: "home"},
}

func (p minioPrincipal) key() s3.OneKey { return s3.OneKey{ID: p.id, Secret: "hush-" + p.id + "-hush"} }

// fillMinIO makes the principals, and returns the archive.
func fillMinIO(t *testing.T, address string) string {
	home := t.TempDir()
	mc := func(args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), findTool("mc"), append([]string{"admin"}, args...)...)
		cmd.Dir, cmd.Env = home, []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "MC_HOST_old=http://" + sourceKey.ID + ":" + sourceKey.Secret + "@" + address}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("mc %q: %v\n%s", args, err, out)
		}
	}
	folder, _ := filepath.Abs(filepath.Join("testdata", "minio-policies"))
	files, _ := filepath.Glob(filepath.Join(folder, "*.json"))
	for _, file := range files {
		mc("policy", "create", "old", strings.TrimSuffix(filepath.Base(file), ".json"), file)
	}
	for _, p := range minioPrincipals {
		add := []string{"user", "svcacct", "add", "old", p.parent, "--access-key", p.id, "--secret-key", p.key().Secret}
		switch {
		case p.parent == "":
			if mc("user", "add", "old", p.id, p.key().Secret); p.policies != "" {
				mc(slices.Concat([]string{"policy", "attach", "old"}, strings.Fields(p.policies), []string{"--user", p.id})...)
			}
		case p.policies == "":
			mc(append(add, "--expiry", time.Now().AddDate(0, 1, 0).Format(time.RFC3339))...)
		default:
			mc(append(add, "--policy", filepath.Join(folder, p.policies+".json"))...)
		}
	}
	for _, line := range []string{
		"group add old staff member", "policy attach old readwrite --group staff", "group add old careful member", "policy attach old no-purge --group careful",
		"group add old former of-old-group", "group disable old former", "user disable old suspended", "user svcacct disable old alice-off", "cluster iam export old",
	} {
		mc(strings.Fields(line)...)
	}
	return filepath.Join(home, "old-iam-info.zip")
}

// s3Call is METHOD PATH?QUERY, then headers as NAME=VALUE, and a body that begins with <.
type s3Call string

func (c s3Call) send(t *testing.T, endpoint string, key s3.OneKey) *s3test.Answer {
	t.Helper()
	f := strings.Fields(string(c))
	path, query, _ := strings.Cut(f[1], "?")
	q := s3test.Request{Method: f[0], Path: path, Header: http.Header{}}
	q.Query, _ = url.ParseQuery(query)
	for _, more := range f[2:] {
		if name, value, _ := strings.Cut(more, "="); more[0] != '<' {
			q.Header.Set(name, value)
		} else {
			sum := md5.Sum([]byte(more))
			q.Body = []byte(more)
			q.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
		}
	}
	ans, err := (&s3test.Client{Endpoint: endpoint, Key: key}).Do(t.Context(), q)
	if err != nil || ans.Status == http.StatusInternalServerError || ans.Status == http.StatusServiceUnavailable {
		t.Fatalf("%s of %s at %s: %+v, %v", c, key.ID, endpoint, ans, err)
	}
	return ans
}

// fillBuckets stores objects in MinIO, and returns requests about them. None changes what another is decided by.
func fillBuckets(t *testing.T, endpoint string) (calls []s3Call) {
	add := func(format string, args ...any) { calls = append(calls, s3Call(fmt.Sprintf(format, args...))) }
	do := func(format string, args ...any) string {
		ans := s3Call(fmt.Sprintf(format, args...)).send(t, endpoint, sourceKey)
		if ans.Status != http.StatusOK {
			t.Fatalf("%s: %s", format, ans.Body)
		}
		return ans.Header.Get("X-Amz-Version-Id")
	}
	const tags = "<Tagging><TagSet><Tag><Key>level</Key><Value>%s</Value></Tag></TagSet></Tagging>"
	add("GET /?")
	for _, bucket := range []string{"finance", "people", "team-red", "app-logs"} {
		do("PUT /%s x-amz-bucket-object-lock-enabled=true", bucket)
		for _, query := range strings.Fields("list-type=2&prefix= prefix=alice/ prefix=bob/&delimiter=/ prefix=source/ versions&prefix= uploads location versioning tagging acl policy policyStatus lifecycle object-lock notification encryption cors") {
			add("GET /%s?%s", bucket, query)
		}
		for _, query := range []string{"", "tagging", "policy", "lifecycle"} {
			add("DELETE /%s?%s", bucket, query)
		}
		add("HEAD /%s", bucket)
		add("PUT /%s", bucket)
		add("PUT /%s?tagging "+tags, bucket, "x")
		add("PUT /%s?acl x-amz-acl=private", bucket)
		add("PUT /%s?versioning <VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>", bucket)
	}
	for i, folder := range strings.Fields("finance/2026 finance/audit people/alice people/bob people/source people/alice-home team-red/a app-logs/a people/app-logs") {
		level, name := []string{"public", "secret"}[i%2], "/"+folder+"/file"
		old := do("PUT %s x-amz-tagging=level=%s <old/>", name, level)
		do("PUT %s x-amz-tagging=level=%s <new/>", name, level)
		for _, query := range []string{"", "versionId=" + old, "tagging", "tagging&versionId=" + old, "acl", "retention", "legal-hold"} {
			add("GET %s?%s", name, query)
		}
		add("HEAD %s", name)
		add("PUT %s?tagging "+tags, name, level)
		add("PUT %s?acl x-amz-acl=private", name)
		add("PUT %s?legal-hold <LegalHold><Status>OFF</Status></LegalHold>", name)
		add("PUT %s.new <new/>", name)
		add("PUT %s.new x-amz-acl=private x-amz-tagging=level=public <new/>", name)
		add("PUT %s.new x-amz-copy-source=/finance/2026/file", name)
		add("POST %s.new?uploads", name)
		add("DELETE %s.new", name)
		add("DELETE %s.new?versionId=%s", name, old)
		bucket, rest, _ := strings.Cut(folder, "/")
		add("POST /%s?delete <Delete><Object><Key>%s/gone</Key></Object></Delete>", bucket, rest)
	}
	return calls
}

// TestIdentitiesOfMinIO moves a real MinIO, and sends the same requests of each principal to both stores.
func TestIdentitiesOfMinIO(plain *testing.T) {
	if tier.Raced {
		plain.Skip("the tests of package minio run the same code")
	}
	tier.Need(plain, tier.Full)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	plain.Cleanup(receiver.Close)
	address, t := startMinIO(plain, receiver.URL), newIdentitiesTest(plain)
	minio := "http://" + address
	archive, calls := fillMinIO(plain, address), fillBuckets(plain, minio)

	said := t.expect(app.ExitPartial, `policy consoleAdmin: statement 1 allows "admin:" actions`, "import", "--identities", archive, "--root-user", sourceKey.ID)
	said += t.expect(app.ExitPartial, fmt.Sprintf("keys: 0 created, %d here already\n", len(minioPrincipals)), "import", "--identities", archive, "--root-user", sourceKey.ID)
	if strings.Contains(said, "hush") {
		t.Error("the output has a secret")
	}
	t.expect(0, "finance: copied 4 versions", "import", minio, "--source-key", t.keyFile)

	allowed, named := 0, 0
	for _, p := range minioPrincipals {
		differences := 0
		for _, call := range calls {
			allows := func(endpoint string) bool {
				ans := call.send(plain, endpoint, p.key())
				return ans.Status != http.StatusForbidden && !strings.Contains(string(ans.Body), "<Code>AccessDenied</Code>") &&
					(call != "GET /?" || strings.Contains(string(ans.Body), "<Bucket>"))
			}
			switch there, here := allows(minio), allows(t.gateway.URL); {
			case there && here:
				allowed++
			case there == here:
			case there && p.differs != "" && regexp.MustCompile(p.differs).MatchString(string(call)):
				differences++
			default:
				t.Errorf("%s: %s is allowed in MinIO: %t, here: %t", p.id, call, there, here)
			}
		}
		if named += differences; p.differs != "" && (differences == 0 || !strings.Contains(said, p.named)) {
			t.Errorf("%s has %d differences, and the import should say %q", p.id, differences, p.named)
		}
	}
	all := len(calls) * len(minioPrincipals)
	t.Logf("%d requests of each of %d principals: both allow %d, both refuse %d, and %d differ as named", len(calls), len(minioPrincipals), allowed, all-allowed-named, named)
	if allowed < all/5 || allowed > all*4/5 {
		t.Errorf("both allow %d of %d requests, which compares too little", allowed, all)
	}
}
