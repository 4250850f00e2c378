package mount

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// readSelfBound returns the folders that are only bind-mounted onto themselves. systemd does that with each of
// ReadWritePaths, so the mount point of a missing disk looks mounted. now has the format of [Now].
func readSelfBound(now string) (places []string) {
	type entry struct{ parent, device, root, place string }
	lines, _ := os.ReadFile(now) // only Linux has it
	entries := map[string]entry{}
	for line := range strings.Lines(string(lines)) {
		if f := splitFields(line); len(f) > 4 {
			entries[f[0]] = entry{f[1], f[2], unescapePath(f[3]), unescapePath(f[4])}
		}
	}
	real := map[string]bool{}
	for id, e := range entries {
		parent, known := entries[e.parent]
		within, err := filepath.Rel(parent.place, e.place)
		if known && id != e.parent && err == nil && parent.device == e.device && filepath.Join(parent.root, within) == e.root {
			places = append(places, e.place)
		} else {
			real[e.place] = true
		}
	}
	return slices.DeleteFunc(places, func(place string) bool { return real[place] })
}

// bindsItself reports whether the table asks for a bind mount of place onto itself.
func bindsItself(table, place string) bool {
	lines, _ := os.ReadFile(table)
	for line := range strings.Lines(string(lines)) {
		if f := splitFields(line); len(f) > 1 && unescapePath(f[0]) == place && unescapePath(f[1]) == place {
			return true
		}
	}
	return false
}
