package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOnlyUnexpectedSkipsAreListed(t *testing.T) {
	const log = `=== RUN   TestLong
    a_test.go:1: takes long; ASHLAR_TIER=release runs it
--- SKIP: TestLong (0.00s)
=== RUN   TestPrograms
=== RUN   TestPrograms/mc
=== PAUSE TestPrograms/mc
=== RUN   TestPrograms/aws
=== CONT  TestPrograms/mc
    a_test.go:2: mc is not installed
=== NAME  TestPrograms/aws
    a_test.go:3: done
--- PASS: TestPrograms (0.00s)
    --- SKIP: TestPrograms/mc (0.00s)
    --- PASS: TestPrograms/aws (0.00s)
`
	if got := findSkips(log); !slices.Equal(got, []string{"TestPrograms/mc: a_test.go:2: mc is not installed"}) {
		t.Errorf("the skips are %q", got)
	}
}

func TestOnlyTheHarmlessRacePasses(t *testing.T) {
	report := func(reader, writer string) string {
		return "WARNING: DATA RACE\nRead at 0x01 by goroutine 1:\n  read()\n      " + reader + " +0xc9\n\n" +
			"Previous write at 0x01 by goroutine 2:\n  write()\n      " + writer + " +0x4c4\n"
	}
	harmless, other := report(harmlessRace[1], harmlessRace[0]), report("machine.go:1", harmlessRace[0])
	for text, passes := range map[string]bool{harmless: true, harmless + other: false, "WARNING: DATA RACE\nRead at": false} {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, raceReports+".1"), []byte(text), 0o600))
		if err := checkRaces(dir); (err == nil) != passes {
			t.Errorf("%q gives %v", text, err)
		}
	}
}
