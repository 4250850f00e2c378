package literal

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
)

// longPeriods are the flags, fields and commands whose period may well be months. Timeouts are not among them.
var longPeriods = []string{
	"trash", "feed", "retention", "snapshots", "keep-uploads", "expect-every", "grace", "gc-grace", "code-after", "recode-within",
	"expires", "keep-old", "pause-keys", "pause-keys-after", "valid", "for",
	"at", "restore", "since", "until", "older-than", "newer-than",
}

// WarnOfPeriod warns if the value of the flag, field or command with this name has minutes that may be meant as months.
func WarnOfPeriod(name, value string) (warnings []string) {
	if !slices.Contains(longPeriods, name) {
		return nil
	}
	for period := range strings.FieldsFuncSeq(value, func(c rune) bool { return strings.ContainsRune(" ,:=", c) }) {
		n := text.LoneMinutes(period)
		if name == "snapshots" { // Only a schedule is read in any letter case.
			n = text.LoneMinutes(strings.ToLower(period))
		}
		if n > 0 && n <= 12 || n == 18 || n == 24 || n == 36 {
			warnings = append(warnings, fmt.Sprintf("%s means %s; write %dmo for months, or 0h%[3]dm to avoid this warning", period, text.Count(n, "minute"), n))
		}
	}
	return warnings
}
