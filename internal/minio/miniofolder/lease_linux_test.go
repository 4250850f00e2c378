package miniofolder

import (
	"os"
	"os/signal"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAFileWithALeaseIsReadOnceItsHolderLetsGo(t *testing.T) {
	path := filepath.Join(t.TempDir(), "xl.meta")
	holder, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close()
	if _, err := holder.WriteString("content"); err != nil {
		t.Fatal(err)
	}
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, unix.SIGIO)
	defer signal.Stop(broken)
	if _, err := unix.FcntlInt(holder.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skipf("the file system grants no lease: %v", err)
	}
	go func() {
		select {
		case <-broken:
			_ = holder.Close()
		case <-t.Context().Done():
		}
	}()
	if content, err := readDocument(path); err != nil || string(content) != "content" {
		t.Errorf("%q, %v", content, err)
	}
}
