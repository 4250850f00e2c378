package query

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Moment is a point in time in a bucket's history. One field is set, or none for the current state.
type Moment struct {
	Snapshot string
	Version  client.Version
	Date     time.Time
}

// ParseMoment reads the name of a snapshot, a log version, a date, or a time before now.
func ParseMoment(input string, now time.Time) (Moment, error) {
	if protocol.CheckSnapshotName(input) == nil {
		return Moment{Snapshot: input}, nil
	}
	if v, err := protocol.ParseVersion(input); err == nil && !v.IsZero() {
		return Moment{Version: v}, nil
	}
	switch date, err := text.ParsePast(input, now); {
	case err == nil && !date.IsZero():
		return Moment{Date: date}, nil
	case err != nil && !errors.Is(err, text.ErrNotTime):
		return Moment{}, protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	return Moment{}, protocol.Errorf(protocol.InvalidArgument,
		"%s is not a point in time; give the name of a snapshot, a time such as \"2026-01-31 14:00\" or \"2026-01-31 14:00-05:00\", a time ago such as 90m or 6mo, or a log version",
		protocol.Quote(input))
}

// Resolve returns the log version of the point in time in a bucket, or zero for the current state. The returned time is
// set only for a date.
func (m Moment) Resolve(ctx context.Context, c *client.Client, bucket string) (client.Moment, error) {
	switch {
	case m.Snapshot != "":
		s, err := c.Snapshot(ctx, bucket, m.Snapshot)
		return client.Moment{Version: s.At}, err
	case m.Date.IsZero():
		return client.Moment{Version: m.Version}, nil
	case m.Date.After(time.Now()):
		return m.resolveAhead(ctx, c, bucket)
	}
	return c.VersionAt(ctx, bucket, m.Date)
}

// resolveAhead resolves a date that is a little ahead of this machine's clock. It has passed if the cluster knows a later change.
func (m Moment) resolveAhead(ctx context.Context, c *client.Client, bucket string) (client.Moment, error) {
	present, err := c.VersionAt(ctx, bucket, m.Date.AddDate(1, 0, 0))
	if err != nil {
		return present, err
	}
	found, err := c.VersionAt(ctx, bucket, m.Date)
	if err == nil && !found.Version.Less(present.Version) {
		err = protocol.Errorf(protocol.InvalidArgument, "%s is in the future, because now it is %s; give an earlier time",
			text.Time(m.Date), text.Time(time.Now().In(m.Date.Location())))
	}
	return found, err
}
