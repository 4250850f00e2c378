// Package bandwidth reads rates as people type them: in bytes as for disks, or in bits as for networks. Flags, setup
// files and the console share it, so a rate means the same in each.
package bandwidth

import (
	"fmt"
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

// WarnOfUnit warns of a rate such as 100Mb/s. People often mean bits, but it has always been read as bytes.
func WarnOfUnit(input string) []string {
	match := ambiguous.FindStringSubmatch(input)
	if match == nil {
		return nil
	}
	return []string{fmt.Sprintf("the rate %s is read as bytes, which is eight times as much as bits; write %sB for bytes, or %[2]sbit for bits",
		protocol.Quote(input), match[1])}
}
