package cli

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/protocol"
)

var (
	// startOfTime matches a value such as 2026-01-31 or governance:2026-01-31, with a time of day but no zone.
	startOfTime = regexp.MustCompile(`^(--[a-z-]+=)?([a-zA-Z]+:)?\d{4}-\d\d-\d\d([ T][\d:.]+)?$`)
	restOfTime  = regexp.MustCompile(`^(\d\d?:\d\d[\d:.]*(Z|[+-][\d:]+)?|UTC|[+-]\d\d:?\d\d)$`)
	timeFlags   = []string{"--at", "--since", "--until", "--older-than", "--newer-than", "--expires", "--retention"}
)

// joinPastedTimes makes one argument of a time that was pasted without quotes. Otherwise `get --at DATE TIME` would read
// the object of midnight into a file with the name TIME.
func joinPastedTimes(args []string) []string {
	joined := make([]string, 0, len(args))
	for _, arg := range args {
		if restOfTime.MatchString(arg) && endsInTime(joined) {
			joined[len(joined)-1] += " " + arg
		} else {
			joined = append(joined, arg)
		}
	}
	return joined
}

// endsInTime reports whether the last argument is a time. Elsewhere than after timeFlags and in `ashlar snapshot restore`, a
// date may be the name of a file or a bucket.
func endsInTime(args []string) bool {
	last := len(args) - 1
	if last < 1 || !startOfTime.MatchString(args[last]) {
		return false
	}
	if at := slices.Index(args, "snapshot"); at >= 0 && slices.Contains(args[at:], "restore") {
		return true
	}
	flag, _, hasValue := strings.Cut(args[last], "=")
	if !hasValue {
		flag = args[last-1]
	}
	return slices.Contains(timeFlags, flag)
}

// refuseUnknownZone returns an error if args have a time without a zone, and Go has ignored TZ. It then uses UTC in
// silence, also for a POSIX rule such as CST-8, which `date` obeys.
func refuseUnknownZone(a *app.App, args []string) error {
	zone, _ := a.Env("TZ")
	if time.Local.String() != "UTC" || slices.Contains([]string{"", "UTC", "UTC0"}, strings.TrimPrefix(zone, ":")) {
		return nil
	}
	for i := 1; i < len(args); i++ {
		isAlwaysUTC := args[i-1] == "--retention" || strings.HasPrefix(args[i], "--retention=")
		if endsInTime(args[:i+1]) && !isAlwaysUTC {
			return protocol.Errorf(protocol.InvalidArgument,
				"TZ=%s names no time zone, so %q is ambiguous; use a name such as Europe/Berlin, or add an offset", zone, args[i])
		}
	}
	return nil
}
