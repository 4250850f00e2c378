package durable

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func TestReadsLeaveAccessTimesAlone(t *testing.T) {
	root, old := t.TempDir(), time.Unix(1e9, 0)
	dir, file := filepath.Join(root, "dir"), filepath.Join(root, "dir", "file")
	fs, err := OpenReal(root)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = fs.Close() }()
	if err := errors.Join(fs.Mkdir("dir"), WriteFile(fs, "dir/file", []byte("content")), os.Chtimes(file, old, old), os.Chtimes(dir, old, old)); err != nil {
		t.Fatal(err)
	}
	if _, err := fs.(*real).openat2("absent", os.O_RDONLY); hasNoOpenat2(err) {
		t.Skip("the system has no openat2")
	}
	_, errRead := ReadFile(fs, "dir/file", 100)
	_, errPast := fs.ReadPastCache("dir/file", 100, nil)
	_, errList := fs.ReadDir("dir")
	if err := errors.Join(errRead, errPast, errList); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, file} {
		var st syscall.Stat_t
		if err := syscall.Stat(path, &st); err != nil || !time.Unix(st.Atim.Unix()).Equal(old) {
			t.Errorf("%s was accessed at %v: %v", path, time.Unix(st.Atim.Unix()), err)
		}
	}
}
