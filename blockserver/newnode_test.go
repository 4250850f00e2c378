package blockserver

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
)

// A program may start its metaserver after Start has returned.
func TestStartOfANewNodeWaitsForNoLeader(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	mustDo(t, err)
	defer silent.Close()
	cfg := configFor(t, silent.Addr().String())
	cfg.RefuseEmpty, cfg.Data[0].Path = true, filepath.Join(t.TempDir(), "blocks")
	s, err := Start(ctx, cfg)
	mustDo(t, err)
	mustDo(t, s.Close(ctx))
}

func TestAWrongCapacityIsRefusedBeforeTheNodeJoins(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "disk", "blocks")
	_, err := store.Open(store.Config{Dirs: []store.Dir{{Path: dir, Capacity: 1 << 60}}, Marks: store.DefaultMarks, Admit: func(protocol.ID) error {
		t.Error("the join token is used")
		return nil
	}})
	if _, absent := os.Stat(dir); protocol.KindOf(err) != protocol.InvalidArgument || absent == nil {
		t.Errorf("the error is %v, and that of the folder %v", err, absent)
	}
}
