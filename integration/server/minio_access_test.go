//go:build scenarios

package server

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestIgnoredACLIsReported(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first := m.Start("data", "--allow-public", "--minio-access")
	expectBadge := func(console string, want bool) {
		t.Helper()
		page := signIn(t, http.Client{}, console, url.Values{"id": {first.AccessKey}, "secret": {first.SecretKey}})
		expect(t, page, " /buckets\n", "leaflets")
		if strings.Contains(page, "gives access to anybody") != want {
			t.Errorf("the bucket should be marked as public: %t\n%s", want, page)
		}
	}
	must(t, os.WriteFile(filepath.Join(m.Dir, "setup.yaml"), []byte("buckets: {leaflets: {acl: public-read}}"), 0o600))
	expect(t, m.Run("apply", "setup.yaml", "-o", "json"), "the ACL of leaflets has no effect")
	wait.Until(t, "the log warns of the ACL", func() bool { return strings.Contains(m.Log(), "no effect with --minio-access") })
	expectBadge(first.Console, false)
	m.Stop()
	withoutFlag := m.Start("data", "--allow-public")
	expectBadge(withoutFlag.Console, false)
	expect(t, postUnsignedForm(t, withoutFlag.Endpoint+"/leaflets"), "a form must be signed")
	m.Stop()
	expectBadge(m.Start("data", "--allow-public", "--minio-access=false").Console, true)
}

func postUnsignedForm(t *testing.T, bucketURL string) (response string) {
	const form = "--x\r\nContent-Disposition: form-data; name=key\r\n\r\nspam\r\n" +
		"--x\r\nContent-Disposition: form-data; name=file; filename=spam\r\n\r\ntext\r\n--x--\r\n"
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, bucketURL, strings.NewReader(form))
	must(t, err)
	r.Header.Set("Content-Type", "multipart/form-data; boundary=x")
	resp, err := http.DefaultClient.Do(r)
	must(t, err)
	body, err := io.ReadAll(resp.Body)
	must(t, errors.Join(err, resp.Body.Close()))
	return string(body)
}
