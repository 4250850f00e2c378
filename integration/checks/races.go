package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// racingAccess matches one of the two accesses of a report, with the line of source that makes it.
var racingAccess = regexp.MustCompile(`(?m)^[A-Z][a-z ]+ at 0x.*\n.*\n +(\S+)`)

// harmlessRace is the only one that passes. When a member's address changes, hashicorp/raft also replaces its id by the
// same text, while updateLastAppended reads that id without the lock. Another version must be judged again.
var harmlessRace = []string{"github.com/hashicorp/raft@v1.7.3/raft.go:624", "github.com/hashicorp/raft@v1.7.3/replication.go:660"}

// raceReports is how the names of the race detector's files begin.
const raceReports = "data-race"

func checkRaces(dir string) (races error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, file := range files {
		if !strings.HasPrefix(file.Name(), raceReports) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			return err
		}
		for _, report := range strings.Split(string(text), "WARNING: DATA RACE")[1:] {
			var places []string
			for _, match := range racingAccess.FindAllStringSubmatch(report, -1) {
				places = append(places, match[1])
			}
			slices.Sort(places)
			if !slices.Equal(places, harmlessRace) {
				races = errors.Join(races, fmt.Errorf("%s has a data race:%s", file.Name(), report))
			}
		}
	}
	return races
}
