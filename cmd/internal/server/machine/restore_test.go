package machine

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/protocol"
)

// A restore into generation 5 has begun. The machine starts again with --restore-from.
func TestARestoreRunsOnce(t *testing.T) {
	for name, c := range map[string]struct {
		formed, folderGone bool
		generation         uint32
		refusal            string
	}{
		"interrupted":                  {generation: 5},
		"interrupted, folder gone":     {folderGone: true, generation: 5},
		"complete":                     {formed: true, generation: 5},
		"complete, folder gone":        {formed: true, folderGone: true, generation: 5, refusal: "Start without --restore-from"},
		"complete, a lower generation": {formed: true, folderGone: true, generation: 4, refusal: "generation 5 already"},
		"a new restore":                {formed: true, folderGone: true, generation: 6},
		"a new restore over the old":   {formed: true, generation: 6, refusal: "does not overwrite"},
	} {
		m := openTwoDisks(t, protocol.ID{1})
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		dir := m.disks.All()[0].File(disks.MetaFolder)
		identity := fmt.Appendf(nil, `{"format":1,"cluster":"%s","server":"%s","restored":true,"formed":%t}`, protocol.ID{1}, protocol.ID{2}, c.formed)
		must(os.Mkdir(dir, 0o700))
		must(os.WriteFile(filepath.Join(dir, "ashlar-meta.json"), identity, 0o600))
		must(m.disks.Update(func(r *disks.Record) { r.Restored = 5 }))
		must(m.recordRestoreEnd())
		m.Close()
		if c.folderGone {
			must(os.RemoveAll(dir))
		}
		again, err := Open(Config{Disks: m.cfg.Disks, BasePort: ports.DefaultBase, Restore: Restore{From: "backup", Generation: c.generation}})
		if err == nil {
			again.Close()
		}
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}
