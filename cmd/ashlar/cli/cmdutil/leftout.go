package cmdutil

import (
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/app"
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
	for _, sentence := range path.DescribeLeftOut(verb, counts) {
		a.Screen.Notef("ashlar: %s", sentence)
	}
}

// PathOfCopy returns the rules for which object properties a copy or a move preserves.
func PathOfCopy(moves bool) *carry.Path {
	if moves {
		return carry.Move
	}
	return carry.Copy
}
