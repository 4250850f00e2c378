package target

import (
	"cmp"
	"context"
	"os"
	"path"
	"path/filepath"
	"strings"
)

func (f *folder) FindParent(_ context.Context, names []string) string {
	resolved, _ := filepath.EvalSymlinks(f.path) // It fails on some Windows volumes.
	for dir := cmp.Or(resolved, f.path); filepath.Dir(dir) != dir; {
		dir = filepath.Dir(dir)
		for _, name := range names {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				return dir
			}
		}
	}
	return ""
}

func (s *store) FindParent(ctx context.Context, names []string) string {
	for prefix := s.prefix; prefix != ""; {
		prefix, _ = path.Split(strings.TrimSuffix(prefix, "/"))
		for _, name := range names {
			if _, found, _ := s.client.Current(ctx, s.bucket, prefix+name); found { // The key may be limited to its prefix.
				return s.cfg.Access.Endpoint + "/" + path.Join(s.bucket, prefix)
			}
		}
	}
	return ""
}
