package cmdutil

import (
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/internal/backup/carry"
	"github.com/ashlar/ashlar/internal/text"
)

// NoteLeftOut prints a line for each property that a copy or restore did not preserve.
func NoteLeftOut(a *app.App, path *carry.Path, counts client.LeftOut) {
	printLeftOut(a, "left out", path, counts)
}

// PreviewLeftOut is NoteLeftOut for a dry run.
func PreviewLeftOut(a *app.App, path *carry.Path, counts client.LeftOut) {
	printLeftOut(a, "would leave out", path, counts)
}

func printLeftOut(a *app.App, verb string, path *carry.Path, counts client.LeftOut) {
	for _, p := range carry.VersionProperties {
		switch n := carry.Counter(&counts, p); {
		case n == nil || *n == 0:
		// A restore removes no locked version, so no lock is lost.
		case path == carry.Restore && p == carry.Retention:
			a.Screen.Notef("ashlar: the retention of %s stays on the old versions; the restored versions get the bucket's default retention, if it has one",
				text.Count(*n, "object"))
		case path == carry.Restore && p == carry.LegalHold:
			a.Screen.Notef("ashlar: the legal hold of %s stays on the old versions; `ashlar lock` sets one on a restored version", text.Count(*n, "object"))
		default:
			a.Screen.Notef("ashlar: %s the %s of %s: %s", verb, p.Name, text.Count(*n, "object"), path.Version[p].Explain())
		}
	}
}

// PathOfCopy returns the rules for which object properties a copy or a move preserves.
func PathOfCopy(moves bool) *carry.Path {
	if moves {
		return carry.Move
	}
	return carry.Copy
}
