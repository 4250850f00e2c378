package web

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// contentTypes maps the assets' file extensions to MIME types. Package mime is not used, because it consults the
// system, and Windows may report text/plain for scripts.
var contentTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

// assets has the scripts, styles and images of all sections by name.
type assets map[string]asset

type asset struct {
	content []byte
	etag    string
}

func (a assets) add(files fs.FS) error {
	names, err := fs.Glob(files, "assets/*")
	for _, name := range names {
		content, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		if _, taken := a[path.Base(name)]; taken || contentTypes[path.Ext(name)] == "" {
			return protocol.Errorf(protocol.Internal, "%s is in two sections, or of an unknown type", name)
		}
		sum := sha256.Sum256(content)
		a[path.Base(name)] = asset{content, fmt.Sprintf(`"%x"`, sum[:8])}
	}
	return err
}

func (a assets) url(name string) (string, error) {
	if _, found := a[name]; !found {
		return "", protocol.Errorf(protocol.NotFound, "the console has no file %s", protocol.Quote(name))
	}
	return "/assets/" + name, nil
}

func (a assets) serve(r *Request) error {
	name := r.PathValue("name")
	if _, err := a.url(name); err != nil {
		return err
	}
	h := r.W.Header()
	h.Set("Content-Type", contentTypes[path.Ext(name)])
	h.Set("Cache-Control", "no-cache")
	h.Set("Etag", a[name].etag)
	http.ServeContent(r.W, r.Request, name, time.Time{}, bytes.NewReader(a[name].content))
	return nil
}
