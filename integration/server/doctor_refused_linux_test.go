//go:build scenarios

package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/health/advice"
)

func TestDoctorNamesTheCauseOfARefusedFirstStart(t *testing.T) {
	m := newMachines(t, "one")[0]
	t.Parallel()
	must(t, os.MkdirAll(filepath.Join(m.Dir, "foreign", "photos"), 0o700))
	m.Refused("foreign")
	expect(t, fmt.Sprint(awaitCause(m, "server-stopped", advice.ActionStartServer).Evidence), "photos")

	// As after a reinstalled system: the disks have a store, the home folder is new, and a flag is forgotten.
	m.Start("disk", "--metadata-dir", "ssd")
	m.Stop()
	must(t, os.RemoveAll(filepath.Join(m.Dir, "home")))
	m.Refused("disk")
	expect(t, fmt.Sprint(awaitCause(m, "server-stopped", advice.ActionStartServer).Evidence), "--metadata-dir")

	// This start is refused before it could leave a record.
	must(t, os.Remove(filepath.Join(m.Dir, "home/.config/ashlar/servers/refused.start")))
	m.Refused("disk", "--raft-log", "mistyped")
	_, err := m.Try("doctor")
	expect(t, fmt.Sprint(err), "in its log", "ashlar doctor FOLDER")
	if strings.Contains(fmt.Sprint(err), "`ashlar doctor`") {
		t.Errorf("doctor advises itself: %v", err)
	}
}
