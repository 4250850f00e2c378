//go:build scenarios

package server

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// One store goes through the restarts of a compose file whose variables change.
func TestMinIOMode(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	program := filepath.Join(t.TempDir(), "minio")
	must(t, os.Symlink(ashlar, program))
	m := NewMachine(t, ashlar, nil)
	plain := m.Env
	launch := func(variables ...string) {
		m.Kill()
		m.Env = slices.Concat(plain, variables)
		m.SetBinary(program)
		m.LaunchRole("minio", "--quiet", "server", "data", "-address", "127.0.0.1:0", "-o", "json")
		m.SetBinary(ashlar)
	}
	expectRefusal := func(text string) {
		t.Helper()
		wait.Until(t, "the server ends", func() bool { return !m.IsRunning() })
		expect(t, m.Log(), text)
	}
	send := func(key s3.OneKey, r s3test.Request) *s3test.Answer {
		t.Helper()
		a, err := m.S3(m.Await(), key).Do(t.Context(), r)
		must(t, err)
		return a
	}
	list := func(key s3.OneKey) string {
		return string(send(key, s3test.Request{Method: http.MethodGet, Path: "/"}).Body)
	}
	allowsOrigin := func(key s3.OneKey, path, origin string) bool {
		header := http.Header{"Origin": {origin}, "Access-Control-Request-Method": {http.MethodPut}}
		a := send(key, s3test.Request{Method: http.MethodOptions, Path: path, Header: header})
		return a.Status == http.StatusOK && a.Header.Get("Access-Control-Allow-Origin") == origin
	}
	warnsOfDefault := func() bool {
		out, _ := m.Try("doctor", "-o", "json")
		return strings.Contains(out, "default-credentials")
	}

	first := s3.OneKey{ID: "minioadmin", Secret: "minioadmin"}
	must(t, os.MkdirAll(filepath.Join(m.Dir, "data", "blocks"), 0o700))
	launch("MINIO_DEFAULT_BUCKETS=site:download")
	expect(t, list(first), "<Name>blocks<", "<Name>site<")
	policy := send(first, s3test.Request{Method: http.MethodGet, Path: "/site", Query: map[string][]string{"policy": {""}}})
	expect(t, string(policy.Body), "s3:GetObject")
	must(t, os.Mkdir(filepath.Join(m.Dir, "data", "late"), 0o700))
	wait.Until(t, "a late folder is a bucket", func() bool { return strings.Contains(list(first), "<Name>late<") })
	const rules = "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>"
	send(first, s3test.Request{Method: http.MethodPut, Path: "/late", Query: map[string][]string{"cors": {""}}, Body: []byte(rules)})
	if !allowsOrigin(first, "/site/a", "https://any.example") || allowsOrigin(first, "/late/a", "https://any.example") {
		t.Error("all origins must be allowed, except in a bucket with CORS rules")
	}
	if allowsOrigin(first, "/minio/admin/v3/add-user", "https://any.example") {
		t.Error("web pages may send admin calls")
	}
	if !warnsOfDefault() {
		t.Error("the default credentials are no finding")
	}

	second := s3.OneKey{ID: first.ID, Secret: "another-password"}
	launch("MINIO_ROOT_USER="+second.ID, "MINIO_ROOT_PASSWORD="+second.Secret, "MINIO_API_CORS_ALLOW_ORIGIN=https://app.example")
	expect(t, list(first), "SignatureDoesNotMatch")
	expect(t, list(second), "<Name>site<")
	if !allowsOrigin(second, "/site/a", "https://app.example") || allowsOrigin(second, "/site/a", "https://any.example") {
		t.Error("only the named origin must be allowed")
	}
	if warnsOfDefault() {
		t.Error("the finding outlasts the default password")
	}
	launch()
	expectRefusal("does not fall back")

	launch("MINIO_ROOT_USER="+first.ID, "MINIO_ROOT_PASSWORD="+first.Secret)
	expectRefusal("has had this secret before")

	third := s3.OneKey{ID: "root", Secret: "a-third-password"}
	launch("MINIO_ACCESS_KEY="+third.ID, "MINIO_SECRET_KEY="+third.Secret)
	expect(t, list(second), "InvalidAccessKeyId")
	expect(t, list(third), "<Name>site<")
	launch("MINIO_ROOT_USER="+second.ID, "MINIO_ROOT_PASSWORD="+second.Secret)
	expectRefusal("was revoked")
	launch()
	expectRefusal("does not fall back")

	encryption := "MINIO_KMS_SECRET_KEY=name:" + strings.Repeat("A", 43) + "="
	launch(encryption)
	expectRefusal("was created without it")
	must(t, os.RemoveAll(filepath.Join(m.Dir, "data")))
	launch(encryption)
	expect(t, list(first), "ListAllMyBucketsResult")
	expect(t, m.Output(), "root_key_name")
}

func TestMinIOModeKeepsAStoreWithADiskLeft(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	launch := func(args ...string) {
		m.LaunchRole("minio", append([]string{"server", "--address", "127.0.0.1:0", "-o", "json"}, args...)...)
	}
	launch("a", "b")
	m.Await()
	m.Kill()
	must(t, os.RemoveAll(filepath.Join(m.Dir, "a")))
	launch("a")
	wait.Until(t, "the server ends", func() bool { return !m.IsRunning() })
	expect(t, m.Log(), "is empty now")
	launch("a", "--format")
	m.Await()
}
