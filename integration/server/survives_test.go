//go:build scenarios

package server

import (
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

// awaitWell waits until doctor finds nothing wrong, and the line "survives" of status ends with this loss.
func awaitWell(m *Machine, loss string) {
	m.t.Helper()
	var text string
	if !wait.For(func() bool {
		_, err := m.Try("doctor")
		text, _ = m.Try("status")
		return err == nil && strings.HasPrefix(text, "All is well") && strings.Contains(text, " the loss of "+loss+"\ncluster")
	}) {
		m.t.Fatalf("all is not well, with the loss of %s:\n%s", loss, text)
	}
}

func expectMayNotStop(m *Machine, node, why string) {
	m.t.Helper()
	if text, err := m.Try("node", "may-stop", node); err == nil || !strings.Contains(text, why) {
		m.t.Errorf("may node %s stop? %s, %v", node, text, err)
	}
}

func TestTwoFoldersAreNotTwoDisks(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	for _, dir := range []string{"a", "b"} {
		must(t, os.Mkdir(filepath.Join(m.Dir, dir), 0o700))
	}
	m.Start("a", "b")
	awaitWell(m, "a disk (several data folders are on one disk) nor of this machine")
}

func TestWhatOneMachineSurvives(t *testing.T) {
	bays := newBays(t, 3)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	var line []string
	for i, loss := range []string{
		"a disk nor", "one disk (stops, loses no data), but not", "one disk (keeps running, loses no data), but not",
	} {
		if line = append(line, bays[i].dir); m.IsRunning() {
			m.Stop()
		}
		m.Start(line...)
		awaitWell(m, loss+" of this machine")
		expectMayNotStop(m, "1", "no: ")
	}
	bays[2].pull()
	wait.Until(t, "status says what is left", func() bool {
		text, _ := m.Try("status")
		return strings.HasPrefix(text, "WRONG") && strings.Contains(text, "the loss of one disk (stops, loses no data)")
	})
	text, _ := m.Try("doctor")
	if !strings.Contains(text, "mount the disk at "+bays[2].dir) || strings.Contains(text, "ashlar blockserver") || strings.Contains(text, "ashlar metaserver") {
		t.Errorf("the advice is not for `ashlar server`:\n%s", text)
	}
}

func TestWhatSeveralMachinesSurvive(t *testing.T) {
	bays := newBays(t, 3)
	all := newMachines(t, "a", "b", "c")
	t.Parallel()
	a, b, c := all[0], all[1], all[2]
	start := func(m *Machine, i int, more ...string) {
		m.Start(append(more, bays[i].dir, "--listen", m.Address, "--zone", string(rune('a'+i)))...)
	}
	start(a, 0)
	start(b, 1, a.JoinWords()...)
	const stops, runs = " (stops, loses no data)", " (keeps running, loses no data)"
	awaitWell(a, "one disk"+stops+", of machine a"+stops+", of machine b"+runs)
	expectMayNotStop(a, "1", "the metaservers have no quorum")
	awaitMayStop(a, "2")
	start(c, 2, a.JoinWords()...)
	awaitWell(b, "one disk or one machine (keeps running, loses no data)")
	awaitMayStop(a, "1")
	awaitMirror(a, "")
}

func awaitMayStop(m *Machine, node string) {
	m.t.Helper()
	wait.Until(m.t, "node "+node+" may stop", func() bool {
		_, err := m.Try("node", "may-stop", node)
		return err == nil
	})
}

func TestAFullStoreSaysSo(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	must(t, os.Mkdir(filepath.Join(m.Dir, "a"), 0o700))
	first := m.Start("a=512KiB", "--buckets", "docs")
	content := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	a, err := m.S3(first, first.Key()).Do(t.Context(), s3test.Request{Method: http.MethodPut, Path: "/docs/large", Body: content})
	if err != nil || a.Code() != "InsufficientStorage" {
		t.Fatalf("%+v, %v", a, err)
	}
	expect(t, string(a.Body), "blockserver 1 is full", "What helps: add a disk")
}
