package export

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/internal/s3/remote"
)

func TestNestedFolder(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(w *world) {
		w.export()
		inside, link := w.path("plain/below"), filepath.Join(w.TempDir(), "link")
		check(os.MkdirAll(inside, 0o700))
		check(os.Symlink(inside, link))
		for _, w.dir = range []string{inside, link} {
			w.expectRefusal("must not be inside")
			w.equal("entries after a refusal", 0, len(must(os.ReadDir(inside))))
		}
	})
}

func TestNestedPrefix(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	key := s3.OneKey{ID: "export", Secret: "secret-of-the-export"}
	server := httptest.NewServer(must(s3.New(s3.Config{Client: newWorld(t).c, Keys: key})))
	defer server.Close()
	exportTo := func(place string) error {
		to := must(target.OpenS3(target.S3Config{URL: server.URL + place, Access: remote.Config{KeyID: key.ID, Secret: key.Secret}}))
		defer to.Close()
		_, err := Write(w.Context(), Config{Client: w.c, Target: to, Buckets: []string{"versioned"}})
		return err
	}
	check(exportTo("/plain/site"))
	check(exportTo("/plain/site2"))
	if err := exportTo("/plain/site/a/b"); err == nil || !strings.Contains(err.Error(), "inside the export in "+server.URL+"/plain/site;") {
		t.Fatalf("got %v, want a refusal that names the outer export", err)
	}
}
