package literal

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// longPeriods are the flags, fields and commands whose period may well be months. Timeouts are not among them.
var longPeriods = []string{
	"trash", "feed", "retention", "snapshots", "keep-uploads", "expect-every", "grace", "gc-grace", "code-after", "recode-within",
	"expires", "keep-old", "pause-keys", "pause-keys-after", "valid", "for",
	"at", "restore", "since", "until", "older-than", "newer-than",
}

// CheckPeriod refuses a value of the flag, field or command with this name if it has minutes that may be meant as months.
func CheckPeriod(name, value string) error {
	if !slices.Contains(longPeriods, name) {
		return nil
	}
	if name == "snapshots" { // Only a schedule is read in any letter case.
		value = strings.ToLower(value)
	}
	for period := range strings.FieldsFuncSeq(value, func(c rune) bool { return strings.ContainsRune(" ,:=", c) }) {
		if text.MayMeanMonths(period) {
			return protocol.Errorf(protocol.InvalidArgument, "%s is ambiguous; write %dmo for months, or 0h%[2]dm for minutes",
				period, text.LoneMinutes(period))
		}
	}
	return nil
}
