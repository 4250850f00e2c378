package localfs

import (
	"strconv"
	"strings"
	"time"
)

// KeyRcloneTime is the key of user metadata in which rclone keeps a file's time of modification:
// seconds since 1970 with a decimal fraction, as in "1700000000.25". Only sync writes this key, because S3 clients see
// it and it takes room from the user's metadata.
const KeyRcloneTime = "mtime"

// fractionDigits is the number of digits that nanoseconds need.
const fractionDigits = 9

// FormatRcloneTime returns the value of KeyRcloneTime. ok is false outside the years 1678 to 2262, which rclone cannot read.
func FormatRcloneTime(t time.Time) (text string, ok bool) {
	digits, negative := strings.CutPrefix(strconv.FormatInt(t.UnixNano(), 10), "-")
	digits = strings.Repeat("0", max(0, fractionDigits+1-len(digits))) + digits
	point := len(digits) - fractionDigits
	text = strings.TrimSuffix(digits[:point]+"."+strings.TrimRight(digits[point:], "0"), ".")
	if negative {
		text = "-" + text
	}
	return text, t.Equal(time.Unix(0, t.UnixNano()))
}

// parseRcloneTime parses rclone's "mtime" metadata. It returns the zero time for any other format, because other
// programs use the same key differently.
func parseRcloneTime(text string) time.Time {
	seconds, fraction, _ := strings.Cut(text, ".")
	ns, err := strconv.ParseInt(seconds+(fraction + "000000000")[:fractionDigits], 10, 64)
	if err != nil || strings.Trim(seconds, "+-") == "" {
		return time.Time{}
	}
	return time.Unix(0, ns)
}
