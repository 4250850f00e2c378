package store_test

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/protocol"
)

// TestScrubOfAFileWithoutPermissions: a real file that the node may not read is moved to
// quarantine.
func TestScrubOfAFileWithoutPermissions(t *testing.T) {
	dir := t.TempDir()
	s, err := store.Open(store.Config{Dirs: []store.Dir{{Path: dir}}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.SetRegistration(storetest.Cluster, storetest.Node, 1, []uint32{0}); err != nil {
		t.Fatal(err)
	}
	plain := storetest.Random(1, 5000)
	h := protocol.HashOf(plain)
	if _, err := s.Put(t.Context(), store.PutRequest{Hash: h, Version: version(1), Body: plain, PlainSize: -1}); err != nil {
		t.Fatal(err)
	}
	digits := h.String()
	if err := os.Chmod(filepath.Join(dir, "data", digits[:2], digits[2:4], digits), 0); err != nil {
		t.Fatal(err)
	}
	if err := runAsOrdinaryUser(func() error {
		var buf []byte
		_, err := s.Scrub(t.Context(), 0, h, &buf)
		return err
	}); protocol.KindOf(err) != protocol.Quarantined {
		t.Fatalf("scrub: %v", err)
	}
	if _, err := s.Stat(h); protocol.KindOf(err) != protocol.Quarantined {
		t.Fatalf("stat: %v", err)
	}
}

// TestBadSectorPastTheCache: a read past the page cache returns the device's own errors. A
// file in a bad sector is moved to quarantine. If the device does not respond, nothing is
// known about the file.
func TestBadSectorPastTheCache(t *testing.T) {
	for fault, want := range map[error]protocol.Kind{
		unix.ENODATA: protocol.Quarantined, unix.EREMOTEIO: protocol.Quarantined, unix.EILSEQ: protocol.Quarantined, unix.ETIMEDOUT: protocol.Disk,
	} {
		for name, check := range map[string]func(*store.Store, protocol.Hash) error{
			"scrub": func(s *store.Store, h protocol.Hash) error {
				var buf []byte
				_, err := s.Scrub(t.Context(), 0, h, &buf)
				return err
			},
			"verify": func(s *store.Store, h protocol.Hash) error {
				_, err := s.Verify(t.Context(), h)
				return err
			},
		} {
			w := &world{t: t, disk: crashfs.New(crashfs.Config{})}
			if err := runInOrder(w.open, w.register, func() error { return w.put(0, 3) }); err != nil {
				t.Fatal(err)
			}
			h := protocol.HashOf(crashBlocks[0])
			w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
				if op.Verb == crashfs.VerbRead && strings.HasSuffix(op.Name, h.String()) {
					return &crashfs.Fault{Err: fault}
				}
				return nil
			})
			if err := check(w.store, h); protocol.KindOf(err) != want {
				t.Errorf("%s with %v: %v, want %s", name, fault, err, want)
			}
			w.disk.SetHook(nil)
			if d := w.store.Disk(0); d.Failure != nil {
				t.Errorf("%s with %v: the disk works and counts as failed: %v", name, fault, d.Failure)
			}
			_ = w.close()
		}
	}
}

// runAsOrdinaryUser runs fn on a thread that has given up root's right to read every file.
// The thread ends with fn.
func runAsOrdinaryUser(fn func() error) error {
	ended := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
		var data [2]unix.CapUserData
		err := unix.Capget(&header, &data[0])
		if err == nil {
			data[0].Effective &^= 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_DAC_READ_SEARCH
			err = unix.Capset(&header, &data[0])
		}
		if err == nil {
			err = fn()
		}
		ended <- err
	}()
	return <-ended
}
