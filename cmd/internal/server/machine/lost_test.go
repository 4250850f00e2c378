package machine

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// openTwoDisks returns a machine whose record has the metaserver "m1" on the first disk. No server runs.
func openTwoDisks(t *testing.T, cluster protocol.ID) *Machine {
	t.Helper()
	if err := durablefile.CheckServerSystem(); err != nil {
		t.Skip(err)
	}
	m, err := Open(Config{Disks: []store.Dir{{Path: t.TempDir()}, {Path: t.TempDir()}}, BasePort: ports.DefaultBase, Format: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	if err := m.disks.Update(func(r *disks.Record) { r.Cluster, r.Disks[0].Meta = cluster, disks.MetaEntry{Number: 1, ID: "m1"} }); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestAStartWithoutTheOnlyMetaserver(t *testing.T) {
	for name, c := range map[string]struct {
		cluster        protocol.ID
		lost, accepted bool
		refusal        string
	}{
		"founding":           {refusal: "a second one"},
		"founding, given up": {lost: true},
		"given up":           {cluster: protocol.ID{1}, lost: true, refusal: "all metadata"},
		"loss accepted":      {cluster: protocol.ID{1}, lost: true, accepted: true},
	} {
		m := openTwoDisks(t, c.cluster)
		m.Close()
		cfg := Config{Disks: m.cfg.Disks[1:], BasePort: ports.DefaultBase, AcceptLoss: c.accepted}
		if c.lost {
			cfg.Lost = []string{m.disks.All()[0].ID}
		}
		again, err := Open(cfg)
		if err == nil {
			again.Close()
		}
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}

func TestTheOnlyMetaserverIsKeptIfItWasASpare(t *testing.T) {
	m := openTwoDisks(t, protocol.ID{1})
	// The record has no number for a spare.
	if err := m.disks.Update(func(r *disks.Record) { r.Disks[0].Meta = disks.MetaEntry{ID: "m4"} }); err != nil {
		t.Fatal(err)
	}
	m.Close()
	_, err := Open(Config{Disks: m.cfg.Disks[1:], BasePort: ports.DefaultBase, Lost: []string{m.disks.All()[0].ID}})
	if err == nil || !strings.Contains(err.Error(), "all metadata") {
		t.Errorf("the error is %v", err)
	}
}
