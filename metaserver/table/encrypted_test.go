package table_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/metaserver/table/tablefile"
	"github.com/ashlar/ashlar/metaserver/table/tabletest"
)

// folderKey is the key of all tables that tests open.
var folderKey *atrest.Key

// plainAndEncrypted runs all tests twice.
type plainAndEncrypted struct{ *testing.M }

func (b plainAndEncrypted) Run() int {
	status := b.M.Run()
	folderKey = atrest.NewKey()
	return max(status, b.M.Run())
}

// Logs that pebble reuses, tables and the copies in a checkpoint must each have a salt of their own.
func TestFilesShowRowsOnlyIfPlain(t *testing.T) {
	dir := t.TempDir()
	p := openPebble(t, table.PebbleConfig{Dir: filepath.Join(dir, "db"), Create: true, MemTableBytes: 64 << 10})
	for i := range 1000 {
		tabletest.Write(t, p, tabletest.Set(fmt.Sprintf("planted-%04d", i), strings.Repeat("v", 1000)))
	}
	if err := p.Checkpoint(filepath.Join(dir, "checkpoint")); err != nil {
		t.Fatal(err)
	}
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	paths, _ := filepath.Glob(filepath.Join(dir, "*", "*"))
	shown, headers := map[string]bool{}, map[string]string{}
	for _, path := range paths {
		stored, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(stored, []byte("planted-")) {
			shown[filepath.Ext(path)] = true
		}
		if folderKey == nil || len(stored) == 0 {
			continue
		}
		header := string(stored[:tablefile.HeaderSize])
		if other, seen := headers[header]; seen && other != string(stored) {
			t.Errorf("%s has the salt of another file", path)
		}
		headers[header] = string(stored)
	}
	if folderKey != nil && len(shown) > 0 || folderKey == nil && !(shown[".log"] && shown[".sst"]) {
		t.Errorf("encrypted: %v; the rows show in %v", folderKey != nil, shown)
	}
}

// A crash may keep any pages of what was not synced, also those behind a lost header.
func TestACrashKeepsSomePages(t *testing.T) {
	const synced = 100
	mem := vfs.NewCrashableMem()
	p := openPebble(t, table.PebbleConfig{Dir: "db", Create: true, FS: mem, MemTableBytes: 256 << 10})
	for i := range 400 {
		tabletest.Write(t, p, tabletest.Set(fmt.Sprintf("%04d", i), strings.Repeat("v", 1000)))
		if i == synced-1 {
			if err := p.Sync(); err != nil {
				t.Fatal(err)
			}
		}
		if i < synced || i%10 != 0 {
			continue
		}
		crashed := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 70, RNG: rand.New(rand.NewPCG(uint64(i), 0))})
		after := openPebble(t, table.PebbleConfig{Dir: "db", FS: crashed})
		if rows := tabletest.Rows(t, after, "", ""); len(rows) < synced || !strings.HasPrefix(rows[len(rows)-1], fmt.Sprintf("%04d=", len(rows)-1)) {
			t.Errorf("seed %d: the %d rows that are left are not the first ones", i, len(rows))
		}
		_ = after.Close()
	}
}
