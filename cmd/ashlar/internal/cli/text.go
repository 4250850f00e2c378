package cli

import (
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/text"
)

// textOrDash makes text safe for a table. Empty text becomes "-".
func textOrDash(input string) string {
	if strings.TrimSpace(input) == "" {
		return "-"
	}
	return text.SafeName(input)
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func timeText(unixMs int64) string {
	if unixMs == 0 {
		return "-"
	}
	return time.UnixMilli(unixMs).UTC().Format(time.RFC3339)
}

func localTime(t time.Time) string { return t.Local().Format(time.DateTime) }

func numberText(n uint64) string { return strconv.FormatUint(n, 10) }
