package released_test

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// These lists have what the last release had, and this one has removed or changed on purpose. Each release empties them.
var (
	// removedNames has names of the supported packages, such as client.Open or client.Client.Put.
	removedNames = []string{"client.Client.Renew"}
	// removedRoutes has the paths of lines in routes.txt.
	removedRoutes = []string{}
	// removedSettings has the keys of lines in settings.txt.
	removedSettings = []string{}
)

func TestChangelogNamesRemovals(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	var wanted []string
	for _, name := range removedNames {
		// The changelog may name the package and the type once for several names.
		wanted = append(wanted, name[strings.LastIndex(name, ".")+1:])
	}
	for _, word := range slices.Concat(wanted, removedRoutes, removedSettings) {
		if !strings.Contains(string(changelog), word+"`") {
			t.Errorf("the changelog does not name `%s`", word)
		}
	}
}
