package text

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

const day = 24 * time.Hour

// days maps the units that time.ParseDuration lacks to their length in days.
var days = map[string]int64{"d": 1, "w": 7}

// ParseDuration reads a duration such as 30s, 12h30m, 1d or 2w. It accepts the units of Go
// (ns, us, ms, s, m, h), whole days and weeks. Its error says what is wrong with the text
// and how to write a duration; the caller adds which value it is.
func ParseDuration(text string) (time.Duration, error) {
	wrong := func(why string) (time.Duration, error) {
		return 0, fmt.Errorf("%s %s; write a time as in 30s, 12h30m, 1d or 2w", protocol.Quote(text), why)
	}
	rest, negative := strings.CutPrefix(text, "-")
	if rest == "0" {
		return 0, nil
	}
	if rest == "" {
		return wrong("is not a duration")
	}
	var total time.Duration
	for rest != "" {
		const digits = "0123456789."
		number := rest[:len(rest)-len(strings.TrimLeft(rest, digits))]
		rest = rest[len(number):]
		unit := rest
		if at := strings.IndexAny(rest, digits); at >= 0 {
			unit = rest[:at]
		}
		rest = rest[len(unit):]
		if number == "" {
			return wrong("is not a duration")
		}
		if unit == "" {
			return wrong("has no unit")
		}
		times := int64(1)
		if n := days[unit]; n > 0 {
			if strings.Contains(number, ".") {
				return wrong("must not have a fraction of a day or a week")
			}
			unit, times = "h", 24*n
		}
		part, err := time.ParseDuration(number + unit)
		switch {
		case err != nil && strings.Contains(err.Error(), "unknown unit"):
			return wrong("has an unknown unit")
		case err != nil && strings.Trim(number, "0123456789") != "" && strings.Count(number, ".") != 1:
			return wrong("is not a duration")
		case err != nil, int64(part) > math.MaxInt64/times, part*time.Duration(times) > math.MaxInt64-total:
			return wrong("is too long: the limit is 106751 days")
		}
		total += part * time.Duration(times)
	}
	if negative {
		total = -total
	}
	return total, nil
}

// Duration prints a duration exactly, in a form that ParseDuration reads. Whole days are printed
// as in 7d.
func Duration(d time.Duration) string {
	switch {
	case d != 0 && d%day == 0:
		return strconv.FormatInt(int64(d/day), 10) + "d"
	case d > day:
		return Duration(d-d%day) + (d % day).String()
	}
	return d.String()
}

// Age prints a duration roughly, in its largest whole unit: 45s, 5 minutes, 30 hours, 3 days. A negative one is 0s.
func Age(d time.Duration) string {
	switch d = max(d, 0); {
	case d < time.Minute:
		return d.Truncate(time.Second).String()
	case d < time.Hour:
		return Count(d/time.Minute, "minute")
	case d < 2*day:
		return Count(d/time.Hour, "hour")
	}
	return Count(d/day, "day")
}
