//go:build scenarios

package product

import (
	"fmt"
	"slices"
)

// stepsBeforeUpgrade is how many steps a seed takes on the last release.
const stepsBeforeUpgrade = 8

// writeAndUpgrade stores objects with the last release, and then upgrades the active site one machine at a time. So the
// later steps meet block files, stripes and metadata of both releases.
func (w *world) writeAndUpgrade() {
	s, b := w.active, w.pickBucket(anyBucket)
	for _, name := range objectNames {
		s.put(b, name, pick(w, shiftedBytes, stripedBytes))
		s.checkChanges()
	}
	w.takeSome(stepsBeforeUpgrade, objectSteps)
	before := s.featureLevel()
	for _, h := range slices.Backward(s.hosts) {
		w.note("%s is upgraded", h.name)
		h.machine.Stop()
		h.machine.SetBinary(*binary)
		h.start()
	}
	s.runsLastRelease = false
	w.await(func() string {
		if r := s.ask("cluster", "upgrade", "finalize"); r.exit != 0 {
			return r.String()
		}
		if now, want := s.featureLevel(), w.standby.featureLevel(); now != want {
			return fmt.Sprintf("the feature level has gone from %d to %d, want %d", before, now, want)
		}
		return ""
	})
	s.awaitNodes()
	s.checkAll()
	w.done.add("upgrade")
}

func (s *site) featureLevel() int {
	return decode[struct {
		Level int `json:"feature_level"`
	}](s.w, s.try("status")).Level
}
