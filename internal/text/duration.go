package text

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

const day = 24 * time.Hour

// A month and a year have the days of the longest ones, so that no calendar period is longer than the same number of
// these units.
const daysInMonth, daysInYear, monthsInYear = 31, 366, 12

// days maps the units that time.ParseDuration lacks to their length in days.
var days = map[string]int64{"d": 1, "w": 7, "mo": daysInMonth, "y": daysInYear}

// unitWords maps the names of units, as Age prints them, to their symbols.
var unitWords = map[string]string{"second": "s", "minute": "m", "hour": "h", "day": "d", "week": "w", "month": "mo", "year": "y"}

// ParseDuration reads a duration such as 30s, 12h30m, 1d, 2w, 6mo, 1y or "3 days". It accepts the units of Go
// (ns, us, ms, s, m, h), and whole days, weeks, months and years. A month has 31 days, and a year or twelve months 366.
// Its error says what is wrong with the text and how to write a duration; the caller adds which value it is.
func ParseDuration(text string) (time.Duration, error) {
	wrong := func(why string) (time.Duration, error) {
		return 0, fmt.Errorf("%s %s; write a time as in 30s, 12h30m, 1d, 2w, 6mo or 1y", protocol.Quote(text), why)
	}
	rest, negative := strings.CutPrefix(text, "-")
	if rest == "0" {
		return 0, nil
	}
	if rest == "" {
		return wrong("is not a duration")
	}
	if strings.Contains(rest, "y") && LoneMinutes(rest) > 0 {
		return wrong("has minutes beside years, and months are written mo")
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
		if unit == "M" {
			return wrong("could mean minutes (m) or months (mo)")
		}
		unit = cmp.Or(unitWords[strings.TrimSuffix(strings.TrimSpace(unit), "s")], unit)
		times := int64(1)
		if n := days[unit]; n > 0 {
			if strings.Contains(number, ".") {
				return wrong("must not have a fraction of a day, a week, a month or a year")
			}
			if months, err := strconv.ParseInt(number, 10, 32); err == nil && unit == "mo" {
				number, n = strconv.FormatInt(months/monthsInYear*daysInYear+months%monthsInYear*daysInMonth, 10), 1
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

// ParseWithin is ParseDuration for a value whose limit is a number of years of 365 days. The same number of years, which
// has leap days, is read as that limit. The caller checks the range.
func ParseWithin(text string, limit time.Duration) (time.Duration, error) {
	d, err := ParseDuration(text)
	isInYears := strings.Contains(text, "mo") || strings.Contains(text, "y") && !strings.Contains(text, "day")
	if isInYears && d == limit/(daysInYear-1)*daysInYear {
		return limit, err
	}
	return d, err
}

// ParseDays is ParseDuration for a number of whole days that is not negative. ok is false for any other text.
func ParseDays(text string) (n int64, ok bool) {
	if digits, found := strings.CutSuffix(text, "d"); found { // A number of days may be beyond the range of a duration.
		if n, err := strconv.ParseInt(digits, 10, 64); err == nil {
			return n, n >= 0
		}
	}
	d, err := ParseDuration(text)
	return int64(d / day), err == nil && d > 0 && d%day == 0
}

// LoneMinutes returns the minutes in a duration such as 6m or 1y6m, whose writer may have meant months because no hours or
// seconds stand beside them. It returns 0 for other text.
func LoneMinutes(text string) int {
	before, after, found := strings.Cut(text, "m")
	if !found || strings.Trim(after, "0123456789wd") != "" {
		return 0
	}
	n, err := strconv.ParseUint(before[strings.Index(before, "y")+1:], 10, 31)
	if err != nil {
		return 0
	}
	return int(n)
}

// MayMeanMonths reports whether a duration has lone minutes whose number is usual for months.
func MayMeanMonths(text string) bool {
	n := LoneMinutes(text)
	return n > 0 && n <= monthsInYear || n == 18 || n == 24 || n == 36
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
