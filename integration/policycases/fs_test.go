//go:build scenarios

package policycases

import (
	"errors"
	"io/fs"
	"testing"
	"testing/fstest"
)

// testFileSystems: a refusal never looks like a missing file or an empty directory.
func (c *cluster) testFileSystems(t *testing.T) {
	clients := c.setUp(t, "tree", Case{
		Objects: []Object{{Name: "open/dir/a"}, {Name: "secret/b"}},
		Keys:    []Key{own, {Name: "part", Allow: "all:BUCKET/open/"}, {Name: "reader", Allow: "read:BUCKET"}, {Name: "lister", Allow: "list:BUCKET"}},
	})
	for _, s := range []struct {
		who, path string
		want      error
	}{
		{"part", "open", nil},
		{"part", "open/dir/a", nil},
		{"part", "open/missing", fs.ErrNotExist},
		{"part", ".", fs.ErrPermission},
		{"part", "secret/b", fs.ErrPermission},
		{"part", "secret/missing", fs.ErrPermission},
		{"reader", "secret/b", nil},
		{"reader", "secret", fs.ErrPermission},
		{"reader", "missing", fs.ErrPermission},
		{"lister", "secret", nil},
		{"lister", "secret/b", fs.ErrPermission},
		{"lister", "missing", fs.ErrNotExist},
	} {
		f, err := clients[s.who].FS(t.Context(), "tree").Open(s.path)
		if err == nil {
			err = f.Close()
		}
		if !errors.Is(err, s.want) || errors.Is(err, fs.ErrNotExist) && errors.Is(err, fs.ErrPermission) {
			t.Errorf("%s opens %s: %v, want %v", s.who, s.path, err, s.want)
		}
	}
	part, err := fs.Sub(clients["part"].FS(t.Context(), "tree"), "open")
	must(t, err)
	must(t, fstest.TestFS(part, "dir/a"))
}
