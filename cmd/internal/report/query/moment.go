package query

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Moment is a point in time in a bucket's history. One field is set, or none for the current state.
type Moment struct {
	Snapshot string
	Version  client.Version
	Date     time.Time
	// AcceptsIncomplete goes with Date. It allows a time of which object versions may be missing.
	AcceptsIncomplete bool
}

// ParseMoment reads the name of a snapshot, a log version, a date, or a time before now.
func ParseMoment(input string, now time.Time) (Moment, error) {
	if protocol.CheckSnapshotName(input) == nil {
		return Moment{Snapshot: input}, nil
	}
	if v, err := protocol.ParseVersion(input); err == nil && !v.IsZero() {
		if t, ok := pointintime.Parse(v); ok {
			return Moment{Date: time.Unix(t.Second, 0), AcceptsIncomplete: t.AcceptsIncomplete}, nil
		}
		return Moment{Version: v}, nil
	}
	when, acceptsIncomplete := strings.CutPrefix(input, pointintime.IncompletePrefix)
	switch date, err := text.ParsePast(when, now); {
	case err == nil && !date.IsZero():
		return Moment{Date: date, AcceptsIncomplete: acceptsIncomplete}, nil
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
	}
	var opts []client.Option
	if m.AcceptsIncomplete {
		opts = append(opts, client.AcceptIncomplete())
	}
	found, err := c.VersionAt(ctx, bucket, m.Date, opts...)
	// Dates come from the metaservers, so their clock decides what is past.
	if now := cmp.Or(found.Now, time.Now()); err == nil && m.Date.Truncate(time.Second).After(now) {
		return client.Moment{}, protocol.Errorf(protocol.InvalidArgument, "%s is in the future, because the cluster's time is %s; give an earlier time",
			text.Time(m.Date), text.Time(now.In(m.Date.Location())))
	}
	return found, err
}

// NameExactly returns a word with which a later command gets the same state, which a time such as 90m would not. found is
// the result of Resolve, and matters only for a date.
func (m Moment) NameExactly(found client.Moment) string {
	t, isOfVersions := pointintime.Parse(found.Version)
	switch {
	case m.Date.IsZero():
		return cmp.Or(m.Snapshot, m.Version.String())
	case isOfVersions:
		return t.String()
	case found.Incomplete != "":
		// With the log version, the later command would not say that changes may be missing.
		return pointintime.Time{Second: found.Time.Unix(), AcceptsIncomplete: true}.String()
	}
	return found.Version.String()
}

// ImportedNote is what commands and pages say about a client.Moment with Imported.
const ImportedNote = "imported versions count from their dates in the source; versions that the source had deleted before the import are unknown"
