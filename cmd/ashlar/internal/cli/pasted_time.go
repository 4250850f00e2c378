package cli

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// startOfTime matches a value such as 2026-01-31 or governance:2026-01-31, with a time of day but no zone.
	startOfTime = regexp.MustCompile(`^(--[a-z-]+=)?([a-zA-Z]+:)?\d{4}-\d\d-\d\d([ T][\d:.]+)?$`)
	restOfTime  = regexp.MustCompile(`^(\d\d?:\d\d[\d:.]*(Z|[+-][\d:]+)?|UTC|[+-]\d\d:?\d\d)$`)
)

// joinPastedTimes makes one argument of a time that was pasted without quotes. Otherwise `get --at DATE TIME` would read
// the object of midnight into a file with the name TIME. Only flags and `ashlar snapshot` take times, so names of files stay apart.
func joinPastedTimes(args []string) []string {
	joined := make([]string, 0, len(args))
	for _, arg := range args {
		if last := len(joined) - 1; last > 0 && startOfTime.MatchString(joined[last]) && restOfTime.MatchString(arg) {
			isOfFlag := strings.HasPrefix(joined[last], "--") || strings.HasPrefix(joined[last-1], "--") && joined[last-1] != "--"
			if isOfFlag || slices.Contains(joined, "snapshot") {
				joined[last] += " " + arg
				continue
			}
		}
		joined = append(joined, arg)
	}
	return joined
}
