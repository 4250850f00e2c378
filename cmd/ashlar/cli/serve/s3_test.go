package serve

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/protocol"
)

func TestCacheSize(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "256MiB": 256 << 20, "4GiB": 4 << 30, "2PiB": -1, "-1": -1, "much": -1, "": -1, "512": -1} {
		got, err := (&gatewayFlags{cache: text}).cacheSize()
		if want < 0 && protocol.KindOf(err) != protocol.InvalidArgument || want >= 0 && (got != want || err != nil) {
			t.Errorf("--cache %q: %d, %v", text, got, err)
		}
	}
}

// TestAnnounce: whoever has made the key, the gateway prints all variables that a client needs, and says where the
// secret is.
func TestAnnounce(t *testing.T) {
	key := s3.OneKey{ID: "me", Secret: "hidden"}
	for _, c := range []struct {
		file        string
		keys        s3.Keys
		shown       s3.OneKey
		id, secret  string
		explanation string
	}{
		{keys: key, shown: key, id: "me", secret: "hidden"},
		{file: "keys/one", keys: key, id: "me", secret: "SECRET", explanation: "keys/one"},
		{keys: &s3.ClusterKeys{}, id: "ID", secret: "SECRET", explanation: "ashlar key create"},
	} {
		var out bytes.Buffer
		a := app.New(app.Config{Out: &out, Err: io.Discard, Env: func(string) (string, bool) { return "", false }})
		if err := (&s3Flags{keyFile: c.file, gatewayFlags: gatewayFlags{region: "here"}}).announce(a, server.GatewayStarted{Endpoint: "http://127.0.0.1:1"}, c.keys, c.shown); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"AWS_ENDPOINT_URL=http://127.0.0.1:1 AWS_REGION=here\n", "AWS_ACCESS_KEY_ID=" + c.id + "\n", "AWS_SECRET_ACCESS_KEY=" + c.secret + "\n", c.explanation} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("with the key file %q, it does not print %q: %s", c.file, want, out.String())
			}
		}
	}
}

func TestReadKey(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	for text, want := range map[string]s3.OneKey{
		"aws_access_key_id = me\naws_secret_access_key = a=b/c\n":                                    {ID: "me", Secret: "a=b/c"},
		"[default]\nregion=x\naws_access_key_id=me\naws_secret_access_key=s":                         {ID: "me", Secret: "s"},
		"aws_access_key_id = me\n":                                                                   {},
		"aws_access_key_id = me\naws_secret_access_key = s\n[other]\naws_access_key_id = somebody\n": {},
		"": {},
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := (&s3Flags{keyFile: file}).readKey()
		if got != want || (err == nil) != (want != s3.OneKey{}) {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}
