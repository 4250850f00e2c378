package cmdutil

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/text"
)

// PrintPolicy prints a policy document without sanitizing it. That is safe because valid JSON cannot contain raw
// terminal escape codes.
func PrintPolicy(a *app.App, policy string) {
	a.Screen.Printf("%s\n", strings.TrimSpace(strings.TrimPrefix(policy, "\uFEFF")))
}

// NoteDropped names the items of a replaced list that the new list lacks.
func NoteDropped(a *app.App, noun string, before, after []string) {
	for _, item := range before {
		if !slices.Contains(after, item) {
			a.Screen.Notef("dropped the %s %s", noun, text.SafeName(item))
		}
	}
}
