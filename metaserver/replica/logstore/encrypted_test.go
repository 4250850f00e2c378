package logstore

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

func TestFilesShowEntriesOnlyIfPlain(t *testing.T) {
	dir := t.TempDir()
	s := openStore(t, filepath.Join(dir, "raft.db"))
	logs := entries(1, 3, 1)
	mustStore(t, s, logs)
	if err := s.Close(); err != nil || string(logs[1].Data) != "entry 2" {
		t.Fatalf("raft's own entry is %q: %v", logs[1].Data, err)
	}
	shown := false
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		stored, err := os.ReadFile(path)
		shown = shown || bytes.Contains(stored, []byte("entry 2"))
		return err
	})
	if err != nil || shown != (folderKey == nil) {
		t.Errorf("encrypted: %v; an entry shows: %v; %v", folderKey != nil, shown, err)
	}
}

func TestSealedEntryFitsOnlyItsPlace(t *testing.T) {
	key := atrest.NewKey()
	// Disks have entries with this purpose and these authenticated bytes.
	data := key.Seal(nil, "log entry", []byte("data"), []byte{7: 1, 15: 2, 16: 0})
	for name, l := range map[string]raft.Log{
		"":           {Index: 1, Term: 2, Data: data},
		"index":      {Index: 2, Term: 2, Data: data},
		"term":       {Index: 1, Term: 3, Data: data},
		"type":       {Index: 1, Term: 2, Type: raft.LogNoop, Data: data},
		"not sealed": {Index: 1, Term: 2, Data: []byte("data")},
	} {
		bare := openFresh(t).disk
		if e, ok := bare.(encrypted); ok {
			bare = e.disk
		}
		if err := bare.StoreLog(&l); err != nil {
			t.Fatal(err)
		}
		var got raft.Log
		err := encrypt(bare, key).GetLog(l.Index, &got)
		if name == "" && (err != nil || string(got.Data) != "data") || name != "" && protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("changed %q: %q, %v", name, got.Data, err)
		}
	}
}
