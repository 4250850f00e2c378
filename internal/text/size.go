package text

import (
	"fmt"
	"math/bits"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"

	"github.com/ashlar/ashlar/protocol"
)

// Size prints a number of bytes, rounded, as in "1.5 GiB" or "120 MiB". It gives the same result on every machine.
func Size(n uint64) string {
	if n < 1<<10 {
		return fmt.Sprintf("%d B", n)
	}
	power := (bits.Len64(n) - 1) / 10
	unit, prefix := uint64(1)<<(10*power), "KMGTPE"[power-1]
	tenths := n/unit*10 + (n%unit*10+unit/2)/unit
	if tenths < 100 {
		return fmt.Sprintf("%d.%d %ciB", tenths/10, tenths%10, prefix)
	}
	return fmt.Sprintf("%.0f %ciB", float64(tenths)/10, prefix)
}

// ParseSize reads a size: a plain number of bytes, or one with a unit such as 64MiB or
// 1.5GB. Other text is InvalidArgument.
func ParseSize(text string) (uint64, error) {
	n, err := humanize.ParseBytes(text)
	switch {
	case err != nil && strings.HasPrefix(err.Error(), "too large"):
		return 0, protocol.Errorf(protocol.InvalidArgument, "%s is too large", protocol.Quote(text))
	case err != nil:
		return 0, protocol.Errorf(protocol.InvalidArgument, "%s is not a size; write a number of bytes, or a unit as in 64MiB", protocol.Quote(text))
	case hasDecimalComma(text):
		return 0, protocol.Errorf(protocol.InvalidArgument, "%s has a comma that does not separate thousands; write a fraction with a point, as in 1.5TB",
			protocol.Quote(text))
	}
	return n, nil
}

// minBareCapacity is the smallest capacity that may be written without a unit.
const minBareCapacity = 1_000_000

// ParseCapacity is ParseSize for a quota, a rate, or a size of memory or disk space. It refuses a small number without a
// unit, because 500 hardly means bytes there.
func ParseCapacity(text string) (uint64, error) {
	n, err := ParseSize(text)
	hasUnit := strings.ContainsFunc(text, unicode.IsLetter)
	if err == nil && !hasUnit && n > 0 && n < minBareCapacity {
		return 0, protocol.Errorf(protocol.InvalidArgument, "%s has no unit; write it as in %dMiB or %[2]dGiB, or %[2]dB for bytes", protocol.Quote(text), n)
	}
	return n, err
}

// hasDecimalComma finds the commas that humanize must not drop: it would read 1,5TB as 15 TB.
func hasDecimalComma(text string) bool {
	groups := strings.Split(text, ",")
	for i, group := range groups[1:] {
		digits := len(group) - len(strings.TrimLeft(group, "0123456789"))
		if digits != 3 || strings.Contains(groups[i], ".") || strings.Trim(groups[0], "0") == "" {
			return true
		}
	}
	return false
}
