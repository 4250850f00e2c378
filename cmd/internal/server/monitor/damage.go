package monitor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/repair"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// examineServer returns the damage to the metadata. If it cannot look, as without the root key, the error of the last
// start must do.
func (r Record) examineServer(ctx context.Context, m diagnosis.Machine) []string {
	var s repair.Stopped
	for _, d := range m.Disks {
		if d.Fault == diagnosis.Hung {
			return m.Damage
		}
		if !d.IsUnnamed {
			s.Folders = append(s.Folders, d.Path)
		}
	}
	if r.machine.File != "" {
		s.Memory = filepath.Dir(r.machine.File)
	}
	found, err := hung.Call(new(hung.Guard), disks.BriefTimeout, func() (repair.Examination, error) { return repair.Examine(ctx, s) })
	switch {
	case err != nil:
		return m.Damage
	case found.NeedsRebuild:
		return found.Faults
	}
	return nil
}

// examineMetaserver marks the folder of a metaserver that does not serve, if its metadata is damaged. With examines, it reads
// the log and opens the table. If it cannot, as without the root key, the error of the last run must do.
func (r Record) examineMetaserver(m *diagnosis.Machine, examines bool) {
	if r.Role != diagnosis.Metaserver || len(m.Disks) == 0 {
		return
	}
	d := &m.Disks[0]
	if d.Fault == diagnosis.DamagedFile {
		d.Fault = diagnosis.DamagedMetadata
	}
	if d.IsFaulty() {
		return
	}
	dir := d.Path
	damage, err := hung.Call(new(hung.Guard), disks.BriefTimeout, func() (string, error) { return readDamage(dir, examines) })
	if err != nil && r.IsDamaged && !m.IsRunning {
		damage = r.Error
	}
	if damage != "" {
		d.Fault, d.Error = diagnosis.DamagedMetadata, damage
	}
}

// errUnexamined means that nothing is known about damage.
var errUnexamined = errors.New("the metadata was not examined")

func readDamage(dir string, examines bool) (string, error) {
	if note, err := os.ReadFile(filepath.Join(dir, metadamage.NoteFile)); err == nil {
		return strings.TrimSpace(string(note)), nil
	}
	if !examines || metaserver.IsEmpty(dir) {
		return "", errUnexamined
	}
	defer disks.AwaitTurn(dir)()
	c, err := metaserver.Folder{Dir: dir}.Examine(protocol.ID{}, false)
	if damage := metadamage.Of(c.Damage); err == nil && damage != nil {
		return damage.Error(), nil
	}
	return "", err
}
