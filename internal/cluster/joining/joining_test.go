package joining

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestNeedTokenKeepsKindTextAndCause(t *testing.T) {
	refusal := protocol.Errorf(protocol.InvalidArgument, "no certificate: %w", fs.ErrNotExist)
	got := NeedToken(refusal)
	if got.Error() != refusal.Error() || protocol.KindOf(got) != protocol.InvalidArgument {
		t.Errorf("got %q, want %q", got, refusal)
	}
	if !errors.Is(got, ErrNeedsToken) || !errors.Is(got, fs.ErrNotExist) {
		t.Errorf("the causes are %q", errors.Unwrap(got))
	}
	if errors.Is(refusal, ErrNeedsToken) {
		t.Error("the original error was changed")
	}
}

func TestCheckLeavesNothingBehind(t *testing.T) {
	home := t.TempDir()
	for _, dir := range []string{home, filepath.Join(home, "not", "yet", "there")} {
		if err := CheckFolder(dir); err != nil {
			t.Error(err)
		}
		if left, err := os.ReadDir(home); err != nil || len(left) > 0 {
			t.Errorf("after the check of %s: %v, %v", dir, left, err)
		}
	}
}

func TestProbeOfACrashedServerIsNoObstacle(t *testing.T) {
	home := t.TempDir()
	if err := os.WriteFile(filepath.Join(home, ".ashlar-probe"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := ProbeWrite(home); err != nil {
		t.Error(err)
	}
}

func TestServersCanProbeOneFolderAtOnce(t *testing.T) {
	home := t.TempDir()
	var servers sync.WaitGroup
	for range 8 {
		servers.Go(func() {
			for range 10 {
				if err := ProbeWrite(home); err != nil {
					t.Error(err)
				}
			}
		})
	}
	servers.Wait()
}

// Permissions would not stop root. Creating a file behind a broken link fails as if the folder were missing, as it does in /proc.
func TestFolderThatRefusesNewFilesIsNotTakenForAMissingOne(t *testing.T) {
	home := t.TempDir()
	file, link := filepath.Join(home, "file"), filepath.Join(home, "link")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Join(home, "unmounted"), link); err != nil {
		t.Skip(err)
	}
	for _, dir := range []string{file, filepath.Join(file, "data"), link, filepath.Join(link, "data")} {
		err := CheckFolder(dir)
		if err == nil || protocol.KindOf(err) != protocol.Disk || !strings.Contains(err.Error(), "cannot write to "+dir+":") {
			t.Errorf("%s: got %v", dir, err)
		}
	}
}

func TestSecondNodeIsToldWhichNodeToGiveUp(t *testing.T) {
	err := RefuseSecondNode(7, "10.0.0.1:7420")
	if protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("got %v", err)
	}
	for _, want := range []string{"node 7 of the cluster is at 10.0.0.1:7420,", "check --data", "--format", "ashlar disk forget --node 7"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q lacks %q", err, want)
		}
	}
}
