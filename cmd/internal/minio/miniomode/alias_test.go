//go:build scenarios

package miniomode

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAlias(t *testing.T) {
	for name, c := range map[string]struct {
		folders             []string
		before, want, never string
	}{
		"no file":        {want: `"http://localhost:9100"`},
		"mc's default":   {before: `{"version":"10","aliases":{"local":{"accessKey":""},"other":{"sessionToken":"kept"}}}`, want: "kept"},
		"a new password": {before: `{"version":"10","aliases":{"local":{"accessKey":"ann","secretKey":"former"}}}`, want: "password", never: "former"},
		"another key":    {before: `{"version":"10","aliases":{"local":{"accessKey":"bob"}}}`, want: "bob", never: "password"},
		"MinIO's image":  {folders: []string{"data"}, never: "password"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			path := filepath.Join("mc", "config.json")
			if c.before != "" {
				if err := os.Mkdir("mc", 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(c.before), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			line := CommandLine{Folders: c.folders, Bitnami: c.folders == nil, Expand: keepNames, root: "."}
			s, err := Translate(line, strings.Fields("HOME=. MC_CONFIG_DIR=mc MINIO_DATA_DIR=data MINIO_ADDRESS=0.0.0.0:9100 MINIO_ROOT_USER=ann MINIO_ROOT_PASSWORD=password"))
			if err != nil {
				t.Fatal(err)
			}
			err = s.writeAlias()
			content, _ := os.ReadFile(path)
			if got := string(content); err != nil || !strings.Contains(got, c.want) || c.never != "" && strings.Contains(got, c.never) {
				t.Errorf("%v: %s", err, got)
			}
		})
	}
}
