package report

import (
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
)

// Snapshot is a snapshot in the JSON of `ashlar snapshot`.
type Snapshot struct {
	Bucket string `json:"bucket"`
	Name   string `json:"name"`
	// Version is the log version as of which the snapshot preserves the bucket.
	Version       string `json:"version"`
	CreatedUnixMs int64  `json:"created_unix_ms"`
	Scheduled     bool   `json:"scheduled"`
	PublishedAs   string `json:"published_as,omitempty"`
	IsWebsite     bool   `json:"is_website,omitempty"`
}

// SnapshotOf converts a snapshot of a bucket.
func SnapshotOf(bucket string, s client.Snapshot) Snapshot {
	return Snapshot{
		Bucket: bucket, Name: s.Name, Version: s.At.String(), CreatedUnixMs: s.Created.UnixMilli(),
		Scheduled: s.Scheduled, PublishedAs: s.PublishedAs, IsWebsite: s.IsWebsite,
	}
}

// Past is what `ashlar snapshot list -o json` prints.
type Past struct {
	Snapshots []Snapshot `json:"snapshots"`
	// Horizon is the oldest log version at which the bucket can be read without a snapshot.
	Horizon       string `json:"horizon"`
	HorizonUnixMs int64  `json:"horizon_unix_ms,omitempty"`
	// VersionsSinceUnixMs is the time from which the object versions are complete.
	VersionsSinceUnixMs int64 `json:"versions_since_unix_ms,omitempty"`
}

// PastOf converts the snapshots and history range of a bucket.
func PastOf(bucket string, p client.Past) Past {
	out := Past{Snapshots: []Snapshot{}, Horizon: p.Horizon.String()}
	for _, s := range p.Snapshots {
		out.Snapshots = append(out.Snapshots, SnapshotOf(bucket, s))
	}
	if !p.HorizonTime.IsZero() {
		out.HorizonUnixMs = p.HorizonTime.UnixMilli()
	}
	if !p.VersionsSince.IsZero() {
		out.VersionsSinceUnixMs = p.VersionsSince.UnixMilli()
	}
	return out
}

// Schedule is the snapshot schedule of a bucket.
type Schedule struct {
	EveryMs int64 `json:"every_ms"`
	Last    int   `json:"last"`
	Hourly  int   `json:"hourly"`
	Daily   int   `json:"daily"`
	Weekly  int   `json:"weekly"`
}

func scheduleOf(s client.SnapshotSchedule) Schedule {
	return Schedule{s.Every.Milliseconds(), s.Last, s.Hourly, s.Daily, s.Weekly}
}

// Restored is what `ashlar snapshot restore -o json` prints.
type Restored struct {
	Bucket   string `json:"bucket"`
	Prefix   string `json:"prefix"`
	Snapshot string `json:"snapshot,omitempty"`
	// Version has generation 0 if the bucket is restored from its object versions. Commands accept it as a moment too.
	Version string `json:"version"`
	// UnixMs is set if the moment was given as a time.
	UnixMs int64 `json:"unix_ms,omitempty"`
	// Incomplete says why object versions of that time may be missing.
	Incomplete string `json:"incomplete,omitempty"`
	// Undo names the snapshot taken just before the restore, with which the restore can be undone.
	Undo      string `json:"undo,omitempty"`
	Restored  uint64 `json:"restored"`
	Bytes     uint64 `json:"bytes"`
	Deleted   uint64 `json:"deleted"`
	Unchanged uint64 `json:"unchanged"`
	// Noncurrent counts the noncurrent versions that get other tags or another ACL.
	Noncurrent uint64 `json:"noncurrent,omitempty"`
	// LeftOut counts the objects with properties that the restore did not preserve.
	LeftOut client.LeftOut `json:"left_out,omitzero"`
	// Kept counts the objects that the restore left alone because they were written after it began.
	Kept   uint64 `json:"kept"`
	Failed uint64 `json:"failed"`
	// BucketReturn is set if the restore point is from before the bucket was deleted.
	BucketReturn *client.BucketReturn `json:"bucket_return,omitempty"`
}

// RestoreStep is a line of `ashlar snapshot restore --dry-run -o json`. Action is restore or delete.
// `ashlar undo` adds stays and lost, and a Reason for what it does not take back.
type RestoreStep struct {
	Action string `json:"action"`
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	Reason string `json:"reason,omitempty"`
	// VersionID is set if the line is about the tags and the ACL of a noncurrent version.
	VersionID string `json:"version_id,omitempty"`
}

// Summary counts the objects of a restore.
func (r Restored) Summary() string {
	return fmt.Sprintf("%s restored (%s), %d deleted, %d unchanged", text.Count(r.Restored, "object"), text.Size(r.Bytes), r.Deleted, r.Unchanged) +
		r.describeNoncurrent()
}

func (r Restored) describeNoncurrent() string {
	if r.Noncurrent == 0 {
		return ""
	}
	return ", tags or ACL of " + text.Count(r.Noncurrent, "noncurrent version") + " reset"
}
