//go:build scenarios

package minioaccess

import (
	"net/http"
	"net/url"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
)

// Release 0.5 has stored ACLs in MinIO mode, as this one does with --minio-access=false.
func TestStoredACLs(t *testing.T) {
	tier.Need(t, tier.Full)
	m := server.NewMachine(t, ashlar, nil)
	env := append(m.Env, "MINIO_ROOT_USER="+root, "MINIO_ROOT_PASSWORD="+secretOf(root), "ASHLAR_SERVER_WEBSITE_LISTEN=127.0.0.1:0")
	s, websites := &store{t: t, name: "MinIO mode"}, ""
	start := func(variables ...string) {
		m.Kill()
		m.Env = slices.Concat(env, variables)
		m.LaunchRole("minio", "server", "data", "--address", "127.0.0.1:0", "-o", "json")
		started := m.Await()
		s.endpoint, websites = started.Endpoint, started.Websites
	}
	const withACLs = "ASHLAR_SERVER_MINIO_ACCESS=false"
	start(withACLs)
	s.sendAsRoot("PUT /files x-amz-acl=public-read-write")
	s.sendAsRoot("PUT /files/old <data/> x-amz-acl=public-read")
	s.sendAsRoot("PUT /files?website <WebsiteConfiguration><IndexDocument><Suffix>old</Suffix></IndexDocument></WebsiteConfiguration>")
	m.Run("key", "create", "--owner", "stranger", "--allow", "all:*", "--save", "stranger.key")
	expectOpen := func(want bool) {
		t.Helper()
		native := m.Command("stat", "files/old", "--use-key", "stranger.key")
		for way, got := range map[string]bool{
			"a read":                      s.send(anonymous, "GET /files/old").isAllowed(),
			"a listing":                   s.send(anonymous, "GET /files").isAllowed(),
			"an upload":                   s.send(anonymous, "PUT /files/spam <data/>").isAllowed(),
			"the website":                 showsPage(t, websites),
			"another owner's native call": native.Run() == nil,
		} {
			if got != want {
				t.Errorf("%s is allowed: %t, want %t", way, got, want)
			}
		}
	}
	expectOpen(true)
	start()
	expectOpen(false)
	s.sendAsRoot("PUT /files/new <data/> x-amz-acl=public-read")
	start(withACLs)
	expectOpen(true)
	if s.send(anonymous, "GET /files/new").isAllowed() {
		t.Error("an ignored ACL was stored")
	}
}

func showsPage(t *testing.T, websites string) bool {
	u, err := url.Parse(websites)
	must(t, err)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1:"+u.Port(), nil)
	must(t, err)
	r.Host = "files.localhost"
	got, err := httpClient.Do(r)
	must(t, err)
	must(t, got.Body.Close())
	return got.StatusCode == http.StatusOK
}
