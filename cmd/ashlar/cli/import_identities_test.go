package cli_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// newIdentitiesTest is a cluster with TLS, and a gateway that takes its keys.
func newIdentitiesTest(t *testing.T) *importTest {
	tier.Need(t, tier.CI)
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
	t, archive := newIdentitiesTest(plain), filepath.Join("..", "..", "internal", "minio", "minioimport", "testdata", "old-iam-info.zip")
	said := t.expect(app.ExitPartial, "users: 6 to be created", "import", "--identities", archive, "--dry-run") +
		t.expect(app.ExitPartial, `"kind":"key","name":"svcroot"`, "import", "--identities", archive, "-o", "json") +
		t.expect(app.ExitPartial, "users: 1 created, 6 here already", "import", "--identities", archive, "--root-user", "rootadmin")
	if regexp.MustCompile(`secret-of-user|svc\w+-secret`).MatchString(said) {
		t.Error("the output has a secret")
	}
	t.expect(app.ExitUsage, "is not a zip file", "import", "--identities", t.keyFile)
	t.expect(app.ExitUsage, "a second command", "import", "--identities", archive, t.gateway.URL)
	t.expect(app.ExitUsage, "--delete is for buckets", "import", "--identities", archive, "--delete")
	t.expect(app.ExitUsage, "requires --identities", "import", t.gateway.URL, "--root-user", "root")
}

// minioPrincipal is a user, or with parent a service account.
type minioPrincipal struct {
	id, parent, policies string
	differs              []difference
}

// difference has a pattern of calls that only MinIO allows, and what the import says of them.
type difference struct {
	calls, named string
	// isWider means that only Ashlar allows them, as --accept-wider-access permits.
	isWider bool
}

// These are differences of several principals.
var (
	ofCopies     = difference{calls: `x-amz-copy-source`, named: "copying an object with its tags"}
	ofLegalHolds = difference{calls: `x-amz-object-lock-legal-hold`, named: "an upload with a legal hold"}
	ofACLs       = difference{calls: `^GET /app-logs/a/file\?acl`, named: "allows less about the ACLs of objects"}
)

// The policies are in testdata/minio-policies.
var minioPrincipals = []minioPrincipal{
	{id: "reader", policies: "readonly"},
	{id: "writer", policies: "writeonly", differs: []difference{ofLegalHolds}},
	{id: "everything", policies: "readwrite"},
	{id: "operator", policies: "consoleAdmin"},
	{id: "observer", policies: "diagnostics"},
	{id: "alice", policies: "home"},
	{id: "bob", policies: "home finance-read", differs: []difference{ofCopies}},
	{id: "carol", policies: "readwrite no-purge"},
	{id: "dave", policies: "teams", differs: []difference{ofACLs}},
	{id: "erin", policies: "tagged", differs: []difference{
		{calls: `/file\?attributes`, named: "or its attributes are read", isWider: true},
		{calls: `^PUT \S+{secret}\?tagging`, named: "both the old and the new tags"},
		{calls: `copy-source=/finance/audit/file x-amz-tagging-directive`, named: "also when it is copied"},
	}},
	{id: "frank", policies: "network"},
	{id: "grace", policies: "readwrite hidden", differs: []difference{{calls: `^GET /(\?|finance\?versions)`, named: "policy hidden: statement 1 denies"}}},
	{id: "heidi", policies: "until", differs: []difference{
		{calls: `^(GET|HEAD) /finance/`, named: "date or time are not supported"},
	}},
	{id: "ivan", policies: "all-but-finance"},
	{id: "judy", policies: "basic", differs: []difference{
		ofCopies, ofLegalHolds,
		{calls: `x-amz-object-lock-mode`, named: "the days of a retention also in an upload"},
		{calls: `retention x-amz-bypass`, named: "shortening a retention"},
	}},
	{id: "kim", policies: "by-client"},
	{id: "member"},
	{id: "suspended", policies: "readwrite"},
	{id: "of-old-group", policies: "readwrite"},
	{id: "alice-all", parent: "alice"},
	{id: "alice-home", parent: "alice", policies: "home"},
	{id: "alice-wide", parent: "alice", policies: "teams"},
	{id: "alice-off", parent: "alice"},
	{id: "carol-teams", parent: "carol", policies: "teams", differs: []difference{ofACLs}},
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

// TestIdentitiesOfMinIO moves a real MinIO, and sends the same requests of each principal to both stores.
func TestIdentitiesOfMinIO(plain *testing.T) {
	if tier.Raced {
		plain.Skip("the tests of package minioimport run the same code")
	}
	tier.Need(plain, tier.Full)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	plain.Cleanup(receiver.Close)
	address, t := startMinIO(plain, receiver.URL), newIdentitiesTest(plain)
	minio := "http://" + address
	archive, calls := fillMinIO(plain, address), fillBuckets(plain, minio)

	said := t.expect(app.ExitPartial, `policy consoleAdmin: statement 1 allows "admin:" actions`, "import", "--identities", archive, "--root-user", sourceKey.ID, "--accept-wider-access")
	said += t.expect(app.ExitPartial, fmt.Sprintf("keys: 0 created, %d here already\n", len(minioPrincipals)), "import", "--identities", archive, "--root-user", sourceKey.ID, "--accept-wider-access")
	if strings.Contains(said, "hush") {
		t.Error("the output has a secret")
	}
	t.expect(0, "finance: copied 4 versions", "import", minio, "--source-key", t.keyFile)

	stores := [2]*comparedStore{{endpoint: minio, root: sourceKey}, {endpoint: t.gateway.URL, root: minioPrincipal{id: "root-all"}.key()}}
	var allowed, named atomic.Int64
	var group errgroup.Group
	group.SetLimit(8)
	for _, p := range minioPrincipals {
		group.Go(func() error {
			met := map[difference]bool{}
			for _, call := range calls {
				there, errThere := stores[0].allows(t.Context(), call, p.key())
				here, errHere := stores[1].allows(t.Context(), call, p.key())
				i := slices.IndexFunc(p.differs, func(d difference) bool {
					return d.isWider == here && regexp.MustCompile(d.calls).MatchString(string(call))
				})
				switch err := cmp.Or(errThere, errHere); {
				case err != nil:
					return err
				case there && here:
					allowed.Add(1)
				case there == here:
				case i >= 0:
					met[p.differs[i]] = true
					named.Add(1)
				default:
					t.Errorf("%s: %s is allowed in MinIO: %t, here: %t", p.id, call, there, here)
				}
			}
			for _, d := range p.differs {
				if !met[d] || !strings.Contains(said, d.named) {
					t.Errorf("%s should differ in %s, and the import should say %q", p.id, d.calls, d.named)
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	all := int64(len(calls) * len(minioPrincipals))
	t.Logf("%d requests of each of %d principals: both allow %d, both refuse %d, and %d differ as named", len(calls), len(minioPrincipals), allowed.Load(), all-allowed.Load()-named.Load(), named.Load())
	if allowed.Load() < all/5 || allowed.Load() > all*4/5 {
		t.Errorf("both allow %d of %d requests, which compares too little", allowed.Load(), all)
	}
}
