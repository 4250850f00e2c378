package apply

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These parsers serve both setup files and flags. Their errors are fragments that describe the expected value, to
// follow a text such as "--copies is".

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

// ParseKeyTime reads for how long a key or a secret is valid, in milliseconds.
func ParseKeyTime(input string) (uint64, error) {
	d, err := text.ParseWithin(input, protocol.MaxKeyKeepMs*time.Millisecond)
	if err != nil || d < time.Millisecond || d.Milliseconds() > protocol.MaxKeyKeepMs {
		return 0, fmt.Errorf("a time of at most %s, as in 30d or 12h, not %s", text.Duration(protocol.MaxKeyKeepMs*time.Millisecond), protocol.Quote(input))
	}
	return uint64(d.Milliseconds()), nil
}

// ParseKeyExpiry reads a period, or the time at which it ends, as milliseconds from now. never is 0.
func ParseKeyExpiry(input string, now time.Time) (ms uint64, err error) {
	end, err := text.ParseTime(input, now.Location())
	switch left := end.Sub(now).Milliseconds(); {
	case strings.EqualFold(input, "never"):
		return 0, nil
	case errors.Is(err, text.ErrNotTime):
		return ParseKeyTime(input)
	case err != nil:
		return 0, fmt.Errorf("unambiguous: %w", err)
	case left <= 0 || left > protocol.MaxKeyKeepMs:
		return 0, fmt.Errorf("within the next ten years, not %s", text.Time(end))
	default:
		return uint64(left), nil
	}
}

// ParseGrant parses a permission of an access key: the allowed operations, a colon, and a bucket with an optional
// prefix, as in read:photos.
func ParseGrant(text string) (*pb.Grant, error) {
	text, ambiguity := literal.ReadGrant(text)
	g, err := parseGrantAsIs(text)
	return g, cmp.Or(err, ambiguity)
}

func parseGrantAsIs(text string) (*pb.Grant, error) {
	g, err := access.ParseGrant(text)
	return identities.GrantToPB(g), err
}
