package machine

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

func TestBetterMetadataIsNotDeleted(t *testing.T) {
	at := func(generation uint32, counter uint64) protocol.Version {
		return protocol.Version{Generation: generation, Counter: counter}
	}
	for _, c := range []struct {
		name          string
		held, present protocol.Version
		kept          int
	}{
		{"retired", at(1, 7), at(1, 7), 0},
		{"never caught up", at(0, 0), at(1, 7), 0},
		{"left behind by a recovery", at(1, 7), at(9, 100), 1},
		{"the leader runs on an old copy", at(1, 7), at(1, 6), 1},
		{"the cluster does not tell", at(1, 7), at(0, 0), 1},
	} {
		d := &disks.Disk{Path: t.TempDir()}
		if err := os.MkdirAll(filepath.Join(d.File(disks.MetaFolder), "replica"), 0o700); err != nil {
			t.Fatal(err)
		}
		err := clearMetaFolder(d, "id", c.held, c.present, slog.New(slog.DiscardHandler))
		left, _ := filepath.Glob(filepath.Join(d.Path, "*", "replica"))
		if err != nil || len(left) != c.kept || !metaserver.IsEmpty(d.File(disks.MetaFolder)) {
			t.Errorf("%s: %v is left; %v", c.name, left, err)
		}
	}
}
