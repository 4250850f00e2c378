//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
)

// This release and the last one continue a flat export of 0.5, and all its runs restore afterwards.
func TestExportOutlastsAnUpgrade(t *testing.T) {
	needMachines(t)
	fifth, last := cluster.BuildReleased(t, t.Context(), cluster.FifthRelease), cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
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
	m.SetBinary(fifth)
	m.Start("disk")
	night("1")
	night("1")
	for _, binary := range []string{ashlar, last, ashlar} {
		m.Stop()
		m.SetBinary(binary)
		m.Start("disk")
		if binary == ashlar {
			awaitUpgrade(m, "pending")
		}
		m.Run("export", "verify", "usb")
		night("2")
	}
	for i := range runs {
		run := strconv.Itoa(i + 1)
		m.Run("import", "usb", "docs", "--at", run, "--into", "back"+run)
		expect(t, m.Run("get", "back"+run+"/report", "-"), "night "+run)
	}
}
