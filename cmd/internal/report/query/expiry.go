package query

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// maxExpiryWarnings bounds the rules that ListExpiry names.
const maxExpiryWarnings = 5

// Restored says what a restore or an undelete brings back.
type Restored struct {
	Bucket, Prefix string
	// IsObject is set if Prefix is a whole name, and HasVersions if noncurrent versions come back with their dates.
	IsObject, HasVersions bool
}

// WarnOfExpiry is ListExpiry, with a warning in place of its error.
func WarnOfExpiry(ctx context.Context, c *client.Client, what Restored) []string {
	warnings, err := ListExpiry(ctx, c, what)
	if err != nil {
		return []string{fmt.Sprintf("the lifecycle rules of %s could not be read, so check that none expires the restored objects again: %s",
			what.Bucket, protocol.AsError(err).Detail)}
	}
	return warnings
}

// ListExpiry names the lifecycle rules that may expire again what is restored.
func ListExpiry(ctx context.Context, c *client.Client, what Restored) (warnings []string, _ error) {
	rules, err := c.Lifecycle(ctx, what.Bucket)
	if err != nil {
		return nil, err
	}
	for _, r := range rules.Named().Rules {
		isBelow := !what.IsObject && !r.Disabled && strings.HasPrefix(r.Prefix, what.Prefix)
		var effect string
		switch {
		case !r.Covers(what.Prefix) && !isBelow:
			continue
		case r.Days > 0:
			effect = "objects that it selects again, once they are " + text.Count(uint64(r.Days), "day") + " old"
		case r.Date.After(time.Now()):
			effect = "objects that it selects again, on " + text.Time(r.Date)
		case r.ExpiresCurrent():
			effect = "objects that it selects again at its next scan, because its date has passed"
		case r.ExpiresNoncurrent() && what.HasVersions:
			effect = "noncurrent versions that it selects again, perhaps at its next scan"
		default:
			continue
		}
		warnings = append(warnings, fmt.Sprintf("the lifecycle rule %s will expire the restored %s; to keep them, change the rule (`ashlar lifecycle show %s`)",
			protocol.Quote(r.ID), effect, what.Bucket))
	}
	return warnings[:min(len(warnings), maxExpiryWarnings)], nil
}
