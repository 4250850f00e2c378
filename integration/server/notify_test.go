//go:build scenarios

package server

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// notifyIntoFile makes a server append its messages to the file that readMessages reads.
var notifyIntoFile = []string{"--notify-every", "500ms", "--notify-command", "sh -c 'cat >>messages'"}

func readMessages(m *Machine) string {
	text, _ := os.ReadFile(filepath.Join(m.Dir, "messages"))
	return string(text)
}

func awaitMessage(m *Machine, part string) {
	m.t.Helper()
	wait.For(func() bool { return strings.Contains(readMessages(m), part) })
	expect(m.t, readMessages(m), part)
}

func TestNotifiesOfALostQuorumAndItsReturn(t *testing.T) {
	all := newMachines(t, "a", "b", "c")
	t.Parallel()
	line := func(m *Machine, more ...string) []string {
		return append([]string{"disk", "--listen", m.Address}, more...)
	}
	// The survivor is the last in turn, so it must notice that the others are gone.
	survivor, others := all[2], all[:2]
	survivor.Start(line(survivor, notifyIntoFile...)...)
	for _, m := range others {
		m.Start(line(m, survivor.JoinWords()...)...)
	}
	awaitStatus(survivor, "three voters", func(s status) bool { return s.voters() == 3 })
	for _, m := range others {
		m.Kill()
	}
	awaitMessage(survivor, "BEGAN no-leader (critical")
	expect(t, survivor.Run("notify", "test"), "sent")
	for _, m := range others {
		m.Launch(line(m)...)
	}
	awaitMessage(survivor, "ENDED no-leader")
	got := readMessages(survivor)
	t.Log(got)
	if strings.Count(got, "BEGAN no-leader") != 1 || strings.Contains(got, "--accept-loss") {
		t.Error("the messages repeat themselves, or advise a loss")
	}
}

func TestNotifiesFromASeparateMetaserver(t *testing.T) {
	m := newMachines(t, "one")[0]
	t.Parallel()
	m.LaunchRole("metaserver", slices.Concat([]string{"--dir", "meta", "--listen", m.Address, "--bootstrap", "--require-keys"}, notifyIntoFile)...)
	awaitMessage(m, "BEGAN no-write-quorum")
	expect(t, m.Run("notify", "test"), "sent", "from metaserver")
	awaitMessage(m, "test message")
	m.Stop()
}

func TestNotifiesOnceOfARefusedStart(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	line := append([]string{"disk"}, notifyIntoFile...)
	m.Start(line...)
	m.Stop()
	disk := filepath.Join(m.Dir, "disk")
	must(t, os.Rename(disk, disk+".away"))
	must(t, os.Mkdir(disk, 0o700))
	before := strings.Count(readMessages(m), "Subject:")
	for range 4 {
		m.Refused(line...)
	}
	got := readMessages(m)
	t.Log(got)
	if strings.Count(got, "Subject:") != before+1 || !strings.Contains(got, "BEGAN disk-missing") {
		t.Fatal("want one message about the disk")
	}
	must(t, os.Remove(disk))
	must(t, os.Rename(disk+".away", disk))
	m.Start(line...)
	awaitMessage(m, "ENDED disk-missing")
}

func TestNotifiesInMinIOModeAndShowsAFailingReceiver(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	var works atomic.Bool
	var got atomic.Value
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got.Store(r.URL.Path + " " + string(body))
		if !works.Load() {
			http.Error(w, r.URL.Path, http.StatusBadGateway)
		}
	}))
	defer receiver.Close()
	url := "json+" + receiver.URL + "/hush-hush"
	m := NewMachine(t, ashlar, nil)
	m.Env = append(m.Env, "ASHLAR_SERVER_NOTIFY="+url, "MINIO_ROOT_USER=operator", "MINIO_ROOT_PASSWORD=a-password-of-this-test")
	m.LaunchRole("minio", "server", "data", "--address", "127.0.0.1:0")
	m.AwaitSuccess("doctor")
	awaitRefusal(m, "has not accepted", "notify", "test")
	shown, _ := m.Try("doctor")
	expect(t, shown, "status 502", "notify test")
	works.Store(true)
	shown += m.Run("notify", "test")
	expect(t, fmt.Sprint(got.Load()), "/hush-hush", `"test":true`)
	awaitNoFinding(m, "notify-failed")

	must(t, os.WriteFile(filepath.Join(m.Dir, "file"), []byte("metaserver:\n  dir: kept\n  notify:\n    - "+url+"\n  notify-command: >\n    send\n    hush-hush\n"), 0o600))
	shown += m.Run("config", "view", "--config", "file") + m.Run("config", "view", "--config", "file", "--resolved") + m.Log() + m.Output()
	expect(t, shown, "dir: kept", "notify: (hidden)")
	if strings.Contains(shown, "hush-hush") {
		t.Error(shown)
	}
}
