package bucketsetting

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// ParseQuota reads a size, or off, which is 0. It refuses 0 itself, which some read as no limit and others as no space.
func ParseQuota(input string) (int64, error) {
	if strings.EqualFold(input, "off") {
		return 0, nil
	}
	n, err := text.ParseCapacity(input)
	if err != nil || n == 0 || n > math.MaxInt64 {
		return 0, fmt.Errorf("a size above 0 with a unit, as in 500GiB or 2TB, or off; not %s", protocol.Quote(input))
	}
	return int64(n), nil
}

// ParseObjectQuota reads a number of objects, or off, which is 0.
func ParseObjectQuota(text string) (int64, error) {
	if strings.EqualFold(text, "off") {
		return 0, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("a number above 0, or off; not %s", protocol.Quote(text))
	}
	return n, nil
}

// ObjectQuotaText returns the text that ParseObjectQuota reads as n.
func ObjectQuotaText(n int64) string {
	if n == 0 {
		return "off"
	}
	return strconv.FormatInt(n, 10)
}
