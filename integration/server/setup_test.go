//go:build scenarios

package server

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

// The flags and variables of a container have taken effect when the server says that it serves. A key that an
// operator has revoked stays so, although the same line starts the server again.
func TestSetUpAtStart(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first, fromFile := s3.OneKey{ID: "minioadmin", Secret: "hushhush"}, s3.OneKey{ID: "app", Secret: "the/secret+of-the-app"}
	for name, text := range map[string]string{
		"setup.yaml": "buckets:\n  photos: {tags: {team: web}}\nkeys:\n  made: {allow: 'all:photos'}\n",
		"wrong.yaml": "buckets:\n  photos: {tag: {}}\n",
		"app.env":    "AWS_ACCESS_KEY_ID=" + fromFile.ID + "\nAWS_SECRET_ACCESS_KEY=" + fromFile.Secret + "\n",
	} {
		must(t, os.WriteFile(filepath.Join(m.Dir, name), []byte(text), 0o600))
	}
	m.Refused("data", "--setup", "wrong.yaml")
	expect(t, m.Log(), "wrong.yaml: line 2", "did you mean tags?")
	if _, err := os.Stat(filepath.Join(m.Dir, "data")); err == nil {
		t.Error("a server with a wrong file has made its folder")
	}
	get := func(s Started, key s3.OneKey) string {
		t.Helper()
		a, err := m.S3(s, key).Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/"})
		must(t, err)
		return string(a.Body)
	}

	plain := m.Env
	m.Env = append(m.Env, "ASHLAR_SERVER_ACCESS_KEY="+first.ID, "ASHLAR_SERVER_SECRET_KEY="+first.Secret)
	line := []string{"data", "--buckets", "logs,2024", "--setup", "setup.yaml"}
	s := m.Start(line...)
	expect(t, get(s, first), "<Name>2024<", "<Name>logs<", "<Name>photos<")
	if s.SecretKey != "" || strings.Count(m.Output(), `"ashlar_`) != 1 || strings.Contains(m.Log(), "ashlar_") || strings.Contains(m.Log(), "is not a setting") {
		t.Errorf("only the secret of the key made must be shown, and not in the log: %s", m.Output())
	}
	m.Run("key", "revoke", first.ID)
	m.Kill()

	s = m.Start(line...)
	expect(t, get(s, first), "InvalidAccessKeyId")
	wait.Until(t, "a warning about the key", func() bool { return strings.Contains(m.Log(), "minioadmin was revoked") })
	found, _ := m.Try("doctor")
	expect(t, found, "is not in force", "minioadmin was revoked")
	if strings.Contains(m.Output(), "ashlar_") {
		t.Errorf("a second start shows a secret: %s", m.Output())
	}
	m.Kill()

	m.Env = plain
	expect(t, get(m.Start("data", "--key-file", "app.env"), fromFile), "<Name>photos<")
	m.Stop()
	must(t, filepath.WalkDir(m.Dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || e.Name() == "app.env" {
			return err
		}
		content, err := os.ReadFile(path)
		if text := string(content); strings.Contains(text, first.Secret) || strings.Contains(text, fromFile.Secret) {
			t.Errorf("%s has a secret in clear", path)
		}
		return err
	}))
}

// What a start skips is a finding until its step was followed, or the file is corrected.
func TestASkippedChangeIsAFinding(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	leaked, fresh := s3.OneKey{ID: "webapp", Secret: "the-leaked-secret"}, s3.OneKey{ID: "webapp", Secret: "the-fresh-secret-1"}
	var s Started
	start := func(versioning, more string, key s3.OneKey) {
		setup := "buckets:\n  photos: {versioning: " + versioning + "}\nkeys:\n  app: {id: webapp, secret-file: secret, allow: 'all:photos'" + more + "}\n"
		must(t, os.WriteFile(filepath.Join(m.Dir, "setup.yaml"), []byte(setup), 0o600))
		must(t, os.WriteFile(filepath.Join(m.Dir, "secret"), []byte(key.Secret), 0o600))
		s = m.Start("data", "--setup", "setup.yaml")
	}
	works := func(key s3.OneKey) bool {
		a, err := m.S3(s, key).Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/photos"})
		must(t, err)
		return a.Status == http.StatusOK
	}
	doctor := func() string { out, _ := m.Try("doctor"); return out }
	start("enabled", "", leaked)
	m.Stop()

	start("enabled", "", fresh)
	if works(leaked) || !works(fresh) {
		t.Fatal("the new secret has not replaced the leaked one")
	}
	m.Stop()

	start("suspended", "", leaked)
	found := doctor()
	expect(t, found, "key app: secret", "bucket photos: versioning: enabled -> suspended")
	if strings.Contains(found+m.Log(), leaked.Secret) || works(leaked) || !works(fresh) {
		t.Fatalf("the secret was shown or changed:\n%s", found)
	}
	must(t, os.WriteFile(filepath.Join(m.Dir, "line"), []byte(leaked.ID+":"+leaked.Secret), 0o600))
	for _, command := range regexp.MustCompile("`ashlar ((?:key import|bucket set) [^`]+)`").FindAllStringSubmatch(found, -1) {
		m.Run(strings.Fields(strings.Replace(command[1], " - ", " line ", 1))...)
	}
	wait.Until(t, "the findings end", func() bool { return !strings.Contains(doctor(), "is not in force") })
	wait.Until(t, "only the imported secret works", func() bool { return works(leaked) && !works(fresh) })
	m.Stop()

	start("suspended", ", revoked: true", fresh)
	m.Stop()
	start("suspended", "", leaked)
	expect(t, doctor(), "webapp was revoked", "revoked: true")
	if works(leaked) || works(fresh) {
		t.Error("an old file has brought the key back")
	}
	m.Stop()
	start("suspended", ", revoked: true", leaked)
	if found := doctor(); strings.Contains(found, "is not in force") {
		t.Errorf("the corrected file leaves a finding:\n%s", found)
	}
}
