//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
)

// Both releases continue one export until the upgrade is finalized, and all its runs restore afterwards.
func TestExportOutlastsAnUpgrade(t *testing.T) {
	needMachines(t)
	released := cluster.BuildReleased(t, t.Context(), cluster.FifthRelease)
	m := newMachines(t, "one")[0]
	must(t, os.Mkdir(filepath.Join(m.Dir, "usb"), 0o700))
	runs := 0
	night := func(format string) {
		runs++
		must(t, os.WriteFile(filepath.Join(m.Dir, "report"), []byte("night "+strconv.Itoa(runs)), 0o600))
		m.Run("put", "report", "docs/report")
		m.Run("put", "report", "docs/"+strconv.Itoa(runs))
		expect(t, m.Run("export", "usb"), "sent 2 files")
		expect(t, readFile(t, filepath.Join(m.Dir, "usb/.ashlar/manifest.json")), `"format":`+format)
		m.Run("export", "verify", "usb")
	}
	for i, binary := range []string{released, ashlar, released, ashlar} {
		if i > 0 {
			m.Stop()
		}
		m.SetBinary(binary)
		m.Start("disk")
		if i > 0 {
			m.Run("export", "verify", "usb")
		}
		night("1")
	}
	awaitPrinted(m, "", "cluster", "upgrade", "finalize")
	awaitUpgrade(m, "finalized")
	night("2")
	night("2")
	for i := range runs {
		run := strconv.Itoa(i + 1)
		m.Run("import", "usb", "docs", "--at", run, "--into", "back"+run)
		expect(t, m.Run("get", "back"+run+"/report", "-"), "night "+run)
	}
}
