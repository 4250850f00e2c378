package location

import "testing"

func TestLocalPathsOfWindows(t *testing.T) {
	for _, s := range []string{`C:\data`, `c:/data`, `D:notes.txt`, `.\notes.txt`, `..\up`, `\data`, `\\host\share`} {
		if !isLocalOn("windows", s) || isLocalOn("linux", s) {
			t.Errorf("%s must be a local path on Windows, and only there", s)
		}
	}
	for _, s := range []string{"docs/notes.txt", `docs/a\b`, "docs/c:", "ashlar://docs/x"} {
		if isLocalOn("windows", s) {
			t.Errorf("%s counts as a local path on Windows", s)
		}
	}
}
