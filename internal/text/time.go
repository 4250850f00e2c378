package text

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/protocol"
)

// timeLayout is RFC 3339 with a space. The offset follows without one, so that a time is two columns for awk and cut.
const timeLayout = "2006-01-02 15:04:05-07:00"

// TimeWidth is the length of what Time returns.
const TimeWidth = len(timeLayout)

// maxSkew is how far the clock that dated a change may be ahead of the clock that ParsePast is given.
const maxSkew = time.Minute

// ErrNotTime is wrapped by the errors of ParseTime and ParsePast for text that does not have the form of a time.
var ErrNotTime = errors.New("is not a time")

// Time prints t to the second, in its own zone, as in 2026-01-31 14:00:05-05:00. ParseTime reads that in any zone.
func Time(t time.Time) string {
	if _, offset := t.Zone(); offset%60 != 0 { // Some zones had such offsets until 1972, and the layout has no seconds for them.
		t = t.UTC()
	}
	return t.Format(timeLayout)
}

// Moment returns "version 1.4711" for a log version, and the time in UTC for a version that stands for one (package pointintime).
func Moment(v protocol.Version) string {
	if t, ok := pointintime.Parse(v); ok {
		return Time(time.Unix(t.Second, 0).UTC())
	}
	return "version " + v.String()
}

// ParseTime reads a date, which may be followed by a time of day and by a zone: an offset, Z or UTC. Without one, it is
// in zone, and a time that occurs twice or never there is refused. A date alone means the beginning of that day.
func ParseTime(input string, zone *time.Location) (time.Time, error) {
	words := strings.NewReplacer("UTC", "Z", "GMT", "Z", "T", " ").Replace(strings.ToUpper(input))
	words = strings.Join(strings.Fields(words), " ")
	for _, layout := range []string{time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if wall, err := time.Parse(layout, words); err == nil {
			return placeInZone(wall, zone, layout == time.DateOnly)
		}
		for _, offset := range []string{"Z07:00", " Z07:00", "Z0700", " Z0700", "Z07", " Z07"} {
			// An offset needs a space after a date, because 2026-01-31-14:00 is more likely a time of day.
			if t, err := time.Parse(layout+offset, words); err == nil && (layout != time.DateOnly || offset[0] == ' ') {
				return t, nil
			}
		}
	}
	return time.Time{}, fmt.Errorf(`%s %w; write it as in "2026-01-31 14:00", and a zone as in "2026-01-31 14:00-05:00" or "2026-01-31 14:00 UTC"`,
		protocol.Quote(input), ErrNotTime)
}

// placeInZone returns the instant at which the clocks of zone show what wall shows in UTC.
func placeInZone(wall time.Time, zone *time.Location, isDate bool) (time.Time, error) {
	withOffsetOf := func(near time.Time) (t time.Time, occurs bool) {
		_, offset := near.In(zone).Zone()
		t = wall.Add(-time.Duration(offset) * time.Second)
		_, actual := t.In(zone).Zone()
		return t.In(time.FixedZone("", offset)), actual == offset
	}
	before, occursBefore := withOffsetOf(wall.Add(-day))
	after, occursAfter := withOffsetOf(wall.Add(day))
	switch {
	case occursAfter && !occursBefore:
		return after.In(zone), nil
	case occursBefore && !occursAfter, before.Equal(after), isDate:
		return before.In(zone), nil
	}
	why := "does not occur in this time zone, because the clocks were put forward"
	if occursBefore {
		why = "occurs twice in this time zone, because the clocks were put back"
	}
	return time.Time{}, fmt.Errorf("%s %s; write %q or %q", wall.Format(time.DateTime), why, Time(before), Time(after))
}

// ParsePast reads a time as ParseTime does in the zone of now, or a period before now, such as 90m or "2 days ago".
// It refuses the future, except for a minute by which clocks may differ. So a caller that changes data must also ask the
// clock that dated the changes.
func ParsePast(input string, now time.Time) (time.Time, error) {
	if ago, err := ParseDuration(strings.TrimSuffix(input, " ago")); err == nil && ago > 0 {
		return now.Add(-ago), nil
	}
	t, err := ParseTime(input, now.Location())
	switch {
	case errors.Is(err, ErrNotTime):
		return t, fmt.Errorf("%w, or a time ago as in 90m, 2d or 6mo", err)
	case err == nil && t.Sub(now) > maxSkew:
		return time.Time{}, fmt.Errorf("%s is %s in the future: it was read as %s, and now it is %s; for another time zone, add its offset or UTC",
			protocol.Quote(input), Age(t.Sub(now)), Time(t), Time(now))
	}
	return t, err
}
