// Package bandwidth reads rates as people type them: in bytes as for disks, or in bits as for networks. Flags, setup
// files and the console share it, so a rate means the same in each.
package bandwidth

import (
	"math"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

var (
	inBits    = regexp.MustCompile(`^(.*[^Bb])(?:(?i:bits?(?:/s)?)|bps)$`)
	ambiguous = regexp.MustCompile(`^(.*\d *(?i:[kmgt]i?))b(?:/s)?$`)
)

// Parse returns the bytes per second of a rate such as 10MiB, 10MB/s, 100Mbit or 100Mbps. ok is false for other text,
// for a small number without a unit, and for less than a byte per second.
func Parse(input string) (bytes int64, ok bool) {
	size, unitsPerByte := strings.TrimSuffix(input, "/s"), uint64(1)
	if match := inBits.FindStringSubmatch(input); match != nil {
		size, unitsPerByte = match[1]+"B", 8
	} else if strings.HasSuffix(input, "Bps") {
		size = strings.TrimSuffix(input, "ps")
	}
	n, err := text.ParseCapacity(size)
	n /= unitsPerByte
	return int64(n), err == nil && n > 0 && n <= math.MaxInt64
}

// CheckUnit refuses a rate such as 100Mb/s, by which people mean bits or bytes. Parse reads bytes, as stored limits have it.
func CheckUnit(input string) error {
	match := ambiguous.FindStringSubmatch(input)
	if match == nil {
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument, "the rate %s is ambiguous; write %sB for bytes, or %[2]sbit for bits", protocol.Quote(input), match[1])
}
