package monitor

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func write(t *testing.T, file, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestTheRecordsOfRelease07AreRead(t *testing.T) {
	memory := t.TempDir()
	write(t, filepath.Join(memory, "one.start"),
		`{"folders": ["/a"], "listen": "h", "advertise": "h", "base_port": 7400, "uid": 7, "gid": 8, "place": {}, "error": "rot", "is_damaged": true}`)
	m := readRecord(filepath.Join(memory, "one.start")).Describe()
	if m.User != "7:8" || m.Host != "h" || m.BasePort != 7400 || !slices.Equal(m.Damage, []string{"rot"}) {
		t.Errorf("%+v", m)
	}
	write(t, filepath.Join(memory, roleFolder, "blockserver-1.json"),
		`{"role": "blockserver", "folders": ["/a"], "address": "h:7420", "place": {}, "user": {"UID": 7, "GID": 8}, "node": 3, "has_served": true, "needs_token": true}`)
	r := ReadRecords(memory)[0]
	if m := r.Describe(); m.User != "7:8" || m.Address != "h:7420" || !m.NeedsToken || r.Node != 3 || !r.HasServed {
		t.Errorf("%+v", r)
	}
}

func TestTheRecordOfAServerKeepsItsFields(t *testing.T) {
	memory, id := t.TempDir(), protocol.ID{1}
	r := Record{Start: Start{Folders: []string{"/a"}, BasePort: 7400}, User: &disks.Owner{UID: 7, GID: 8}, Ending: Ending{Error: "why"}}
	r.SaveServer(memory, id)
	var old struct {
		Folders  []string
		BasePort int `json:"base_port"`
		UID, GID int
		Error    string
	}
	content, err := os.ReadFile(filepath.Join(memory, id.String()+".start"))
	err = errors.Join(err, json.Unmarshal(content, &old))
	if err != nil || len(old.Folders) != 1 || old.BasePort != 7400 || old.UID != 7 || old.GID != 8 || old.Error != "why" {
		t.Errorf("%+v, %v", old, err)
	}
}

// newBlockserver returns the record of node 1, which has served on two folders.
func newBlockserver(t *testing.T) Record {
	r := NewRecord(Start{Role: diagnosis.Blockserver, Address: "127.0.0.1:1"})
	r.Node, r.HasServed = 1, true
	ids := []string{protocol.ID{1}.String(), protocol.ID{2}.String()}
	for _, id := range ids {
		dir := t.TempDir()
		r.Folders = append(r.Folders, dir)
		write(t, filepath.Join(dir, "data/ashlar-disk.json"), `{"node": 1, "disk": "`+id+`", "disks": ["`+strings.Join(ids, `", "`)+`"]}`)
		write(t, filepath.Join(dir, "data/ashlar-lock"), "")
	}
	return r
}

func listFaults(m diagnosis.Machine) (faults []diagnosis.Fault) {
	for _, d := range m.Disks {
		faults = append(faults, d.Fault)
	}
	return faults
}

func TestTheFoldersOfAStoppedRole(t *testing.T) {
	for name, c := range map[string]struct {
		removed string
		want    diagnosis.Fault
	}{
		"intact":    {"other", ""},
		"empty":     {"data", diagnosis.Missing},
		"no marker": {"data/ashlar-disk.json", diagnosis.DamagedFile},
	} {
		r := newBlockserver(t)
		if err := os.RemoveAll(filepath.Join(r.Folders[1], c.removed)); err != nil {
			t.Fatal(err)
		}
		// The third folder is that of a new disk, unless a former one is not found.
		r.Folders = append(r.Folders, t.TempDir())
		want := []diagnosis.Fault{"", c.want, ""}
		if c.want != "" {
			want[2] = diagnosis.Missing
		}
		if m := r.InspectEnded(t.Context(), new(hung.Guards)); m.IsRunning || !slices.Equal(listFaults(m), want) {
			t.Errorf("%s: %+v", name, m)
		}
	}
}

type fixedState State

func (s fixedState) ReadState() State { return State(s) }

func (fixedState) FindGroup() *replica.Status { return nil }

func TestOnlyADiskThatHasFailedIsWoken(t *testing.T) {
	r, second, long := newBlockserver(t), protocol.ID{2}, time.Now().Add(-time.Hour)
	lockOf := func(i int) string { return filepath.Join(r.Folders[i], "data/ashlar-lock") }
	if err := errors.Join(os.Chtimes(lockOf(0), long, long), os.Chtimes(lockOf(1), long, long)); err != nil {
		t.Fatal(err)
	}
	isWoken := func(i int) bool {
		info, err := os.Stat(lockOf(i))
		return err != nil || info.ModTime().After(long.Add(time.Minute))
	}
	status := &pb.BlockserverStatus{Disks: []*pb.DiskStatus{{Disk: second[:], Path: r.Folders[1], Failure: "I/O errors"}}}
	state := fixedState{Record: r, IsReady: true, ReadBlockserver: func() *pb.BlockserverStatus { return status }}
	m := New(state, new(hung.Guards), slog.New(slog.DiscardHandler))

	led := reading{IsCurrent: true, Status: &pb.ClusterStatus{Members: []*pb.MetaMember{{Id: "m", Leader: true}}}}
	facts := m.collectAfter(t.Context(), led)
	if !slices.Equal(listFaults(facts.Machine), []diagnosis.Fault{"", diagnosis.Failing}) || isWoken(0) || !isWoken(1) {
		t.Errorf("woken: %v and %v: %+v", isWoken(0), isWoken(1), facts.Disks)
	}
	m.collectAfter(t.Context(), reading{})
	if !isWoken(0) {
		t.Error("without a leader, a disk is not probed")
	}
}
