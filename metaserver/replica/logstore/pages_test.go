package logstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/protocol"
)

// cutShort fills a log and cuts off the end of its file, so that most of its pages cannot
// be read.
func cutShort(t *testing.T, s *Store, path string) {
	t.Helper()
	logs := entries(1, 400, 1)
	for _, l := range logs {
		l.Data = make([]byte, 4000)
	}
	mustStore(t, s, logs)
	if err := os.Truncate(path, 256<<10); err != nil {
		t.Fatal(err)
	}
}

// TestAPageThatCannotBeRead: a page that cannot be read ends the store, not the process.
func TestAPageThatCannotBeRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	told := make(chan error, 1)
	s, err := Open(Config{Key: folderKey, Path: path, OnFatal: func(err error) { told <- err }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	cutShort(t, s, path)
	if err := s.GetLog(100, &raft.Log{}); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("read: %v", err)
	}
	if err := <-told; protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("OnFatal was told %v", err)
	}
}

// TestAFileThatLostItsEnd: a file that has lost its end cannot be opened.
func TestAFileThatLostItsEnd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	s, err := Open(Config{Key: folderKey, Path: path})
	if err != nil {
		t.Fatal(err)
	}
	cutShort(t, s, path)
	_ = s.Close()
	if s, err := Open(Config{Key: folderKey, Path: path}); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("opened: %v", err)
		_ = s.Close()
	}
}

// TestAFailureBeforeAnswerHoldsNobody: before raft runs, a failed write returns at once, so
// that the start can end.
func TestAFailureBeforeAnswerHoldsNobody(t *testing.T) {
	s, err := Open(Config{Key: folderKey, Path: filepath.Join(t.TempDir(), "raft.db"), NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	full := errors.New("no space left on device")
	s.InjectFault(func() error { return full })
	ended := make(chan error, 1)
	go func() { ended <- s.EnsureIdentity(protocol.ID{1}, "m") }()
	select {
	case err := <-ended:
		if !errors.Is(err, full) {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("the start hangs")
	}
}
