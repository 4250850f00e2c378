//go:build scenarios

package miniomove

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

func TestLastOnlinePass(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, program := range miniotest.Releases(t) {
		t.Run(filepath.Base(program), func(t *testing.T) {
			testLastOnlinePass(t, newEmptyWorld(t, miniotest.Config{Program: program}))
		})
	}
}

func testLastOnlinePass(t *testing.T, w *world) {
	w.minio.WriteHistory(w.random.Uint64(), historySteps)
	// This header makes MinIO's listing with metadata invalid XML.
	w.minio.Do(http.MethodPut, "odd", nil)
	w.minio.Do(http.MethodPut, "odd/a", nil, "X-Amz-Meta-A!b", "1")
	target, err := url.Parse(w.minio.URL)
	must(t, err)
	var asked atomic.Int64
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = target.Scheme, target.Host
		if r.In.URL.Query().Has("tagging") && strings.Count(r.In.URL.Path, "/") > 1 {
			asked.Add(1)
		}
	}})
	defer proxy.Close()
	write := func(name string, content []byte) string {
		must(t, os.WriteFile(filepath.Join(w.Dir, name), content, 0o600))
		return name
	}
	w.start("data")
	w.Run("import", "--identities", write("iam.zip", w.minio.ExportIdentities()), "--root-user", rootKey.ID)
	w.Run("import", proxy.URL, "--from-env")
	w.Run("import", proxy.URL, "--from-env", "plain/outer/inner", "plain/outer/x/y")

	w.changeSome()
	first := asked.Swap(0)
	said := w.expect(0, "1 deleted", "import", proxy.URL, "--from-env", "--delete")
	const changed, hidden, buckets = 7, 2, 5
	if asked.Load() > changed+hidden+buckets {
		t.Errorf("the last pass has requested the tags of %d versions, and the first those of %d", asked.Load(), first)
	}
	_, uploads := w.minio.Do(http.MethodGet, "plain?uploads", nil) // MinIO of 2023 lists none.
	if strings.Contains(string(uploads), "<Upload>") && !strings.Contains(said, "plain: it has unfinished") {
		t.Error("the import does not name the unfinished upload")
	}
	for _, needless := range []string{"--allow-public", "--cors-origins", "never copies", "locked: it has unfinished"} {
		if strings.Contains(said, needless) {
			t.Errorf("the import says %q, which does not apply", needless)
		}
	}
	w.expectEqual(w.observe(w.endpoint), w.observe(w.minio.URL))

	// The listing hides a new tag from a key that may not read it.
	w.minio.Do(http.MethodPut, "minio/admin/v3/add-canned-policy?name=read-plain", []byte(`{"Version":"2012-10-17","Statement":[`+
		`{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]},{"Effect":"Deny","Action":["s3:GetObjectTagging"],"Resource":["arn:aws:s3:::*"]}]}`))
	w.expect(exitPartial, "reading its tags", "import", proxy.URL, "locked", "--source-key", write("bob.key", []byte("bob:bob-secret")))
}
