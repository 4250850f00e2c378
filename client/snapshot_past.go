package client

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// At makes Get, Stat, List or FS show a bucket as it was at a version of the log, and CreateSnapshot keep that
// version. The zero version is the present. Snapshot.At and VersionAt give such versions.
//
// The call fails with ErrBeyondHorizon unless a snapshot, the bucket's trash or its object versions preserve v. Names, bytes,
// metadata, tags and ACLs are those of that time, and locks are not shown. It needs the "history" permission.
func At(v Version) Option {
	set := func(o *options) { o.at = nil } // It captures nothing, so plain reads allocate nothing for it.
	if !v.IsZero() {
		set = func(o *options) { o.at = pbversion.To(v) }
	}
	return Option{"At", verbGet | verbStat | verbList | verbFS | verbSnapshot, set}
}

// atToWire returns nil for the zero version, which means the current state.
func atToWire(v Version) *pb.Version {
	if v.IsZero() {
		return nil
	}
	return pbversion.To(v)
}

// Moment is a point in time: a version of the log, and a date at which it was the current one.
type Moment struct {
	Version Version   `json:"version"`
	Time    time.Time `json:"time"`
	// Incomplete says why object versions of that time may be missing. It is empty without AcceptIncomplete.
	Incomplete string `json:"incomplete,omitempty"`
	// Imported means that the bucket is read from its object versions, and that some come from another store. Whatever that
	// store had deleted permanently before is unknown.
	Imported bool `json:"imported,omitempty"`
	// Now is the clock of the metaserver that has responded.
	Now time.Time `json:"-"`
}

// AcceptIncomplete makes VersionAt succeed for a time of which object versions may be missing. Reads and restores at the
// returned version treat the versions that are left as the whole history.
//
// It makes List, ListVersions and Find show whatever is there: nothing for a bucket that does not exist, and the objects
// so far for one that a copy has not filled. Stat then fails with ErrNotFound in place of ErrIncomplete. Use it for the target
// of a copy, never for its source.
func AcceptIncomplete() Option {
	return Option{"AcceptIncomplete", verbVersionAt | verbList | verbListVersions | verbFind | verbStat, func(o *options) { o.acceptsIncomplete = true }}
}

// VersionAt returns the log version to pass to At to read a bucket as it was at t, by the metaservers' clocks. It
// rounds t down to a second. If buckets with a trash change constantly, times older than a day are rounded to a minute,
// and those older than 60 days to an hour. A time after the last change gives the current version. The result applies
// only to this bucket.
//
// If the trash does not cover t, a bucket with versioning is read from its object versions. The result then has generation 0,
// and stands for the time itself. It serves reads, copies and restores, but no snapshot or fork.
//
// VersionAt takes WithLevel and AcceptIncomplete. It fails with ErrBeyondHorizon unless the trash or the versions cover t.
func (c *Client) VersionAt(ctx context.Context, bucket string, t time.Time, opts ...Option) (Moment, error) {
	o, err := applyOptions(verbVersionAt|verbBucket, opts)
	if err != nil {
		return Moment{}, err
	}
	q := &pb.PastVersionRequest{Bucket: bucket, UnixMs: t.UnixMilli(), AcceptsIncomplete: o.acceptsIncomplete}
	if q.Level, q.MinVersion, err = c.beginPastRead(ctx, bucket, []Option{WithLevel(o.level)}); err != nil {
		return Moment{}, err
	}
	var ans pb.PastVersionAnswer
	if err := c.Ask(ctx, protocol.PathPastVersion, q, &ans); err != nil {
		return Moment{}, err
	}
	return Moment{
		Version: pbversion.From(ans.GetAt()), Time: time.UnixMilli(ans.GetUnixMs()),
		Incomplete: ans.GetIncomplete(), Imported: ans.GetImported(), Now: timeFromWire(ans.GetNowUnixMs()),
	}, nil
}

// Past describes a bucket's history: the versions at which the bucket can be read.
type Past struct {
	// Snapshots are sorted by version, the oldest first.
	Snapshots []Snapshot `json:"snapshots"`
	// Besides its snapshots, the bucket can be read at every log version from Horizon to Present. If it has no trash,
	// the two are equal and HorizonTime is zero.
	Horizon     Version   `json:"horizon"`
	HorizonTime time.Time `json:"horizon_time,omitzero"`
	Present     Version   `json:"present"`
	// VersionsSince is the time from which the object versions are complete. It is zero if there is no such time.
	VersionsSince time.Time `json:"versions_since,omitzero"`
}

// Past returns the snapshots and the point-in-time window of a bucket, which need not exist. It takes WithLevel.
func (c *Client) Past(ctx context.Context, bucket string, opts ...Option) (Past, error) {
	return c.listSnapshots(ctx, &pb.SnapshotListRequest{Bucket: bucket}, opts)
}

func (c *Client) listSnapshots(ctx context.Context, q *pb.SnapshotListRequest, opts []Option) (past Past, err error) {
	if q.Level, q.MinVersion, err = c.beginPastRead(ctx, q.GetBucket(), opts); err != nil {
		return Past{}, err
	}
	var ans pb.SnapshotListAnswer
	if err := c.Ask(ctx, protocol.PathSnapshotList, q, &ans); err != nil {
		return Past{}, err
	}
	past = Past{Horizon: pbversion.From(ans.GetHorizon()), HorizonTime: timeFromWire(ans.GetHorizonUnixMs()), Present: pbversion.From(ans.GetVersion())}
	past.VersionsSince = timeFromWire(ans.GetVersionsSinceUnixMs())
	for _, s := range ans.GetSnapshots() {
		past.Snapshots = append(past.Snapshots, snapshotFromWire(s))
	}
	return past, nil
}

// beginPastRead validates a request about a bucket's history, and returns the consistency level and minimum log version
// for it.
func (c *Client) beginPastRead(ctx context.Context, bucket string, opts []Option) (level pb.Level, minVersion *pb.Version, err error) {
	o, err := applyOptions(verbBucket, opts)
	if err == nil {
		err = protocol.CheckBucket(bucket)
	}
	if o.level == Session {
		minVersion = pbversion.To(c.meta.HighestSeen())
	}
	return o.level.toWire(), minVersion, err
}
