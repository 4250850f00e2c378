//go:build scenarios

package minioaccess

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

var ashlar string

func TestMain(m *testing.M) {
	if !tier.Includes(tier.Full) { // No test needs the binary.
		os.Exit(m.Run())
	}
	os.Exit(cluster.PlainMain(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const users, serviceAccounts, maxDraws = 9, 7, 100

// world has the four stores, and what they were given.
type world struct {
	dice
	t                            *testing.T
	minio, mode, imported, moved *store
	keys                         []string
	// policies has the texts of all policies that apply to a key or a bucket.
	policies map[string]string
	// untranslated has the keys with a policy that MinIO mode has refused. The import narrows such a policy, and says so.
	untranslated map[string]bool
}

func newWorld(t *testing.T) *world {
	w := &world{dice: dice{chance.New(t)}, t: t, policies: map[string]string{}, untranslated: map[string]bool{}}
	mode, importer := server.NewMachine(t, ashlar, nil), server.NewMachine(t, ashlar, nil)
	mode.Env = append(mode.Env, "MINIO_ROOT_USER="+root, "MINIO_ROOT_PASSWORD="+secretOf(root))
	mode.LaunchRole("minio", "server", "data", "--address", "127.0.0.1:0", "-o", "json")
	keyFile := w.writeFile(root + ":" + secretOf(root))
	importer.Launch("data", "--allow-public", "--key-file", keyFile)
	mover := server.NewMachine(t, ashlar, nil)
	w.moved = &store{t, "the store from MinIO's folder", mover.Start("data", "--allow-public", "--key-file", keyFile).Endpoint, t.TempDir()}
	minio := miniotest.Start(t, miniotest.Config{Program: otherstores.FindProgram(t, "minio")})
	w.minio = &store{t, "MinIO", minio.URL, t.TempDir()}
	w.mode = &store{t, "MinIO mode", mode.Await().Endpoint, t.TempDir()}
	w.imported = &store{t, "the imported store", importer.Await().Endpoint, t.TempDir()}
	w.addBuckets()
	w.addUsers()
	w.addServiceAccounts()
	for _, s := range []*store{w.minio, w.mode} {
		s.sendAsRoot(adminCall + "set-user-status?status=disabled&accessKey=" + w.keys[users-1])
		s.sendAsRoot(adminCall + "update-group-members " + toJSON(object{"group": "suspended", "members": []string{w.keys[users-2]}}))
		s.sendAsRoot(adminCall + "set-group-status?status=disabled&group=suspended")
		must(t, s.admin("user", "svcacct", "disable", "store", "service6")) // It has no policy, so both stores have it.
	}

	must(t, w.minio.admin("cluster", "iam", "export", "store"))
	w.importUsers(importer, "--identities", filepath.Join(w.minio.home, "store-iam-info.zip"))
	for _, verify := range []string{"--verify=false", "--verify"} {
		if out, err := importer.Try("import", w.minio.endpoint, "--source-key", keyFile, verify); err != nil {
			t.Error(out, err)
		}
	}
	minio.Stop()
	w.importUsers(mover, minio.Folders...)
	mover.Run(append([]string{"import", "--verify", minio.Folders[0]}, buckets...)...)
	minio.Restart()
	w.minio.endpoint = minio.URL
	return w
}

// importUsers accepts that the import narrows a policy.
func (w *world) importUsers(m *server.Machine, source ...string) {
	const partial = 10
	out, err := m.Try(append([]string{"import", "--root-user", root}, source...)...)
	if exit := (*exec.ExitError)(nil); err != nil && (!errors.As(err, &exit) || exit.ExitCode() != partial) {
		w.t.Fatal(out, err)
	}
}

func (w *world) writeFile(text string) string {
	path := filepath.Join(w.t.TempDir(), "file")
	must(w.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *world) addBuckets() {
	both := func(call string) {
		w.minio.sendAsRoot(call)
		w.mode.sendAsRoot(call)
	}
	for i, bucket := range buckets {
		both("PUT /" + bucket + " " + w.drawACL())
		if strings.HasPrefix(bucket, "team-") {
			both("PUT /" + bucket + "?versioning <VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
		}
		for _, folder := range folders {
			both("PUT /" + bucket + "/" + folder + "/file <data/> " + w.drawACL() + " " + w.drawTags())
		}
		if i >= 2 {
			w.policies[bucket] = w.drawAccepted(bucket, func(policy string) bool {
				call := "PUT /" + bucket + "?policy " + policy
				return w.minio.send(root, call).isAllowed() && w.mode.send(root, call).isAllowed()
			})
		}
	}
}

func (w *world) drawAccepted(bucket string, accepts func(policy string) bool) string {
	for range maxDraws {
		if policy := w.drawPolicy(bucket); accepts(policy) {
			return policy
		}
	}
	w.t.Fatal("no policy is accepted")
	return ""
}

// Only the admin calls with encrypted bodies go through mc, which is slow.
const adminCall = "PUT /minio/admin/v3/"

func (w *world) runMC(stores []*store, args ...string) {
	var group errgroup.Group
	for _, s := range stores {
		group.Go(func() error { return s.admin(args...) })
	}
	must(w.t, group.Wait())
}

// addPolicy creates a policy that has the name of its key, and returns the stores that have accepted it.
func (w *world) addPolicy(key string) (policy string, stores []*store) {
	call := adminCall + "add-canned-policy?name=" + key + " "
	policy = w.drawAccepted("", func(policy string) bool { return w.minio.send(root, call+policy).isAllowed() })
	w.policies[key] += policy
	if r := w.mode.send(root, call+policy); r.isAllowed() {
		return policy, []*store{w.minio, w.mode}
	} else if !strings.Contains(r.body, "cannot be translated") {
		w.t.Fatal(policy, r.body)
	}
	w.untranslated[key] = true
	return policy, []*store{w.minio}
}

func (w *world) addUsers() {
	for i := range users {
		user, stores := fmt.Sprint("user", i), []*store{w.minio, w.mode}
		w.keys = append(w.keys, user)
		w.runMC(stores, "user", "add", "store", user, secretOf(user))
		var attached []string
		if i == 0 || w.oneIn(3) {
			w.policies[user] = w.pick("readonly", "writeonly", "readwrite", "consoleAdmin")
			attached = append(attached, w.policies[user])
		}
		if i > 0 {
			_, stores = w.addPolicy(user)
			attached = append(attached, user)
		}
		hasGroup := w.oneIn(3)
		for _, s := range stores {
			holder := "isGroup=false&userOrGroup=" + user
			if hasGroup {
				s.sendAsRoot(adminCall + "update-group-members " + toJSON(object{"group": "with-" + user, "members": []string{user}}))
				holder = "isGroup=true&userOrGroup=with-" + user
			}
			s.sendAsRoot(adminCall + "set-user-or-group-policy?" + holder + "&policyName=" + strings.Join(attached, ","))
		}
	}
}

func (w *world) addServiceAccounts() {
	for i := range serviceAccounts {
		key, parent, stores := fmt.Sprint("service", i), w.pick(w.keys[:users]...), []*store{w.minio, w.mode}
		if i < 2 {
			parent = root
		}
		w.keys = append(w.keys, key)
		w.policies[key], w.untranslated[key] = "of "+parent+": "+w.policies[parent], w.untranslated[parent]
		add := []string{"user", "svcacct", "add", "store", parent, "--access-key", key, "--secret-key", secretOf(key)}
		if i%3 > 0 {
			var policy string
			policy, stores = w.addPolicy(key)
			add = append(add, "--policy", w.writeFile(policy))
		}
		w.runMC(stores, add...)
	}
}
