package query

import (
	"math"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Conditions lists the names of the criteria for an object search. Only "tag" can be given several times.
var Conditions = []string{"tag", "name", "larger", "smaller", "older-than", "newer-than"}

// AddCondition adds one of Conditions to the search q. Ages are relative to now. Empty or malformed input yields
// InvalidArgument.
func AddCondition(q *client.Query, condition, input string, now time.Time) error {
	switch condition {
	case "tag":
		return addTag(q, input)
	case "name":
		if q.Name = input; input == "" {
			return protocol.Errorf(protocol.InvalidArgument, "the pattern must not be empty; '*' matches every name")
		}
		return protocol.CheckPattern(input)
	case "larger":
		size, err := text.ParseSize(input)
		q.MinSize = int64(min(size, math.MaxInt64-1)) + 1
		return err
	case "smaller":
		size, err := text.ParseSize(input)
		if q.SizeBelow = int64(min(size, math.MaxInt64)); err == nil && size == 0 {
			return protocol.Errorf(protocol.InvalidArgument, "the upper size limit must be at least 1 byte, which finds empty objects")
		}
		return err
	case "older-than":
		return parseAge(input, now, &q.ModifiedBefore)
	case "newer-than":
		return parseAge(input, now, &q.ModifiedSince)
	}
	return protocol.Errorf(protocol.InvalidArgument, "unknown search condition %s", protocol.Quote(condition))
}

func addTag(q *client.Query, text string) error {
	key, value, found := strings.Cut(text, "=")
	if !found {
		return protocol.Errorf(protocol.InvalidArgument, "a tag must be KEY=VALUE, not %s", protocol.Quote(text))
	}
	if _, twice := q.Tags[key]; twice {
		return protocol.Errorf(protocol.InvalidArgument, "a search must not have two values for the tag %s; search for each value by itself",
			protocol.Quote(key))
	}
	if q.Tags == nil {
		q.Tags = client.Tags{}
	}
	q.Tags[key] = value
	return nil
}

// parseAge sets date to the time in input, or to now minus the age in it.
func parseAge(input string, now time.Time, date *time.Time) error {
	age, err := text.ParseDuration(input)
	switch {
	case err != nil:
		if *date, err = text.ParsePast(input, now); err != nil {
			return protocol.Errorf(protocol.InvalidArgument, "%w", err)
		}
	case age < 0:
		return protocol.Errorf(protocol.InvalidArgument, "an age must not be negative; write it as in 30d")
	default:
		*date = now.Add(-age)
	}
	return nil
}
