package logstore

import (
	"bytes"
	"errors"
	"os"
	"testing"
)

// After a failed sync, a file reads as if it had pages that the disk lacks. Here the writes go to a second file, which
// stands for that disk: it cannot be read, and has only the meta pages.
func TestATermDoesNotRelyOnThePageCache(t *testing.T) {
	cfg := configIn(t.TempDir(), true)
	s, err := Open(cfg)
	must(t, err)
	must(t, errors.Join(s.SetUint64([]byte(keyCurrentTerm), 7), s.Close()))
	u, err := cfg.openUnmapped()
	must(t, err)
	defer u.Close()
	cached, err := os.ReadFile(cfg.Path)
	must(t, err)
	disk := cfg.Path + ".disk"
	must(t, errors.Join(os.WriteFile(disk, cached[:metaPages*u.pageSize], 0o600), u.file.Close()))
	u.file, err = os.OpenFile(disk, os.O_WRONLY, 0)
	must(t, err)

	must(t, u.Set([]byte(keyCurrentTerm), []byte{7: 8}))
	want, err := u.content()
	must(t, err)
	if got, err := os.ReadFile(disk); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the disk lacks pages of the database: %v", err)
	}
}
