package table

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/metaserver/state"
)

func TestDamagedManifestLeavesNoGap(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	original := vfs.NewMem()
	const keys = "abcdef"
	for run := 0; run < len(keys); run += 2 {
		p, err := openDatabase(PebbleConfig{Dir: "db", FS: original, Create: run == 0})
		check(err)
		check(p.Write([]state.Mutation{{Key: []byte{keys[run]}}}))
		check(p.db.Flush())
		check(p.Write([]state.Mutation{{Key: []byte{keys[run+1]}}}))
		check(p.Close())
		desc, err := pebble.Peek("db", original)
		check(err)
		f, err := original.Open(desc.ManifestFilename)
		check(err)
		manifest, err := io.ReadAll(f)
		check(errors.Join(err, f.Close()))

		for at := 0; at < len(manifest); at += 5 {
			damaged := vfs.NewMem()
			_, err := vfs.Clone(original, damaged, "db", "db")
			check(err)
			f, err := damaged.OpenReadWrite(desc.ManifestFilename, vfs.WriteCategoryUnspecified)
			check(err)
			_, err = f.WriteAt([]byte{manifest[at] ^ 4}, int64(at))
			check(errors.Join(err, f.Close()))
			p, err := openDatabase(PebbleConfig{Dir: "db", FS: damaged})
			if err != nil {
				continue
			}
			var found []byte
			check(p.Scan(nil, nil, func(key, _ []byte) bool {
				found = append(found, key...)
				return true
			}))
			check(p.Close())
			if !strings.HasPrefix(keys, string(found)) {
				t.Fatalf("with byte %d of %s damaged, the table has the rows %q", at, desc.ManifestFilename, found)
			}
		}
	}
}
