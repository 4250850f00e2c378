package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/access"
)

func TestKeyFileWithASessionToken(t *testing.T) {
	want := access.Key{ID: access.MakeSessionID([10]byte{1}), Secret: access.Secret{2}, Token: "AQ-_token"}
	read := func(content string) (access.Key, error) {
		path := filepath.Join(t.TempDir(), "key")
		content = strings.NewReplacer("<id>", want.ID, "<secret>", want.SecretText(), "<token>", string(want.Token)).Replace(content)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return readKeyOf("--use-key", path)
	}
	for _, content := range []string{
		"[default]\naws_access_key_id = <id>\naws_secret_access_key = <secret>\naws_session_token = <token>\n",
		"export AWS_ACCESS_KEY_ID=<id>\nexport AWS_SECRET_ACCESS_KEY=<secret>\nexport AWS_SESSION_TOKEN=<token>\nexport AWS_CREDENTIAL_EXPIRATION=2030-01-02T03:04:05Z\n",
	} {
		if got, err := read(content); err != nil || got != want {
			t.Errorf("%q: %v", content, err)
		}
	}
	if _, err := read("<id>:<secret>\n"); err == nil || !strings.Contains(err.Error(), "aws_session_token") {
		t.Errorf("without the token: %v", err)
	}
}
