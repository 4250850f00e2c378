package apply

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Files and flags write these values in the same way. An error completes a sentence such as "--copies is".

// ParseCopies reads a number of copies, or default, which is 0.
func ParseCopies(text string) (int, error) {
	if strings.EqualFold(text, "default") {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > protocol.MaxRedundancy {
		return 0, fmt.Errorf("a number from 1 to %d, or default, not %s", protocol.MaxRedundancy, protocol.Quote(text))
	}
	return n, nil
}

// CopiesText returns the text that ParseCopies reads as n.
func CopiesText(n int) string {
	if n == 0 {
		return "default"
	}
	return strconv.Itoa(n)
}

// ParseNumberOrAuto reads the replication factor or the quorum of a cluster. auto is 0.
func ParseNumberOrAuto(text string) (uint32, error) {
	if strings.EqualFold(text, "auto") {
		return automatic, nil
	}
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n < 1 || n > protocol.MaxRedundancy {
		return 0, fmt.Errorf("a number from 1 to %d, or auto; not %s", protocol.MaxRedundancy, protocol.Quote(text))
	}
	return uint32(n), nil
}

// ParseTrash reads off or a duration, which it rounds up to milliseconds as the cluster does.
func ParseTrash(text string) (time.Duration, error) { return parseKeep(text, protocol.MaxTrashKeepMs) }

func parseKeep(input string, mostMs int64) (time.Duration, error) {
	if strings.EqualFold(input, "off") {
		return 0, nil
	}
	d, err := text.ParseDuration(input)
	switch {
	case err != nil:
		return 0, fmt.Errorf("a time or off: %w", err)
	case d <= 0 || d.Milliseconds() > mostMs:
		return 0, fmt.Errorf("more than 0 and at most %s, not %s; write off to keep nothing",
			text.Duration(time.Duration(mostMs)*time.Millisecond), protocol.Quote(input))
	}
	return (d + time.Millisecond - 1).Truncate(time.Millisecond), nil
}

// TrashText returns the text that ParseTrash reads as d.
func TrashText(d time.Duration) string {
	if d == 0 {
		return "off"
	}
	return text.Duration(d)
}

// ParseKeyTime reads for how long a key or a secret is valid, in milliseconds.
func ParseKeyTime(input string) (uint64, error) {
	d, err := text.ParseDuration(input)
	if err != nil || d < time.Millisecond || d.Milliseconds() > protocol.MaxKeyKeepMs {
		return 0, fmt.Errorf("a time of at most %s, as in 30d or 12h, not %s", text.Duration(protocol.MaxKeyKeepMs*time.Millisecond), protocol.Quote(input))
	}
	return uint64(d.Milliseconds()), nil
}

// ParseGrant reads VERBS:PLACE.
func ParseGrant(text string) (*pb.Grant, error) {
	g, err := access.ParseGrant(text)
	return &pb.Grant{Verbs: uint32(g.Verbs), Bucket: g.Bucket, Prefix: g.Prefix}, err
}
