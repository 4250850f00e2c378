package report

import (
	"cmp"
	"encoding/json"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Bucket is what `ashlar bucket show -o json` prints.
type Bucket struct {
	Bucket string `json:"bucket"`
	// TrashKeepMs is how long the trash keeps deleted and overwritten objects, in
	// milliseconds; 0 means there is no trash.
	TrashKeepMs int64 `json:"trash_keep_ms"`
	// Redundancy is the replication factor for objects that are put from now on; 0 means
	// the cluster's default.
	Redundancy int `json:"redundancy"`
	// Code is the erasure code used instead of replication, such as 6+3.
	Code       client.Code `json:"code,omitempty"`
	CodeWrites bool        `json:"code_writes,omitempty"`
	// Version is the log version at which the settings were last changed; 0.0 for the default settings.
	Version string `json:"version"`
	// State is absent, implicit, marked, adopting or created.
	State         string `json:"state,omitempty"`
	Owner         string `json:"owner,omitempty"`
	Versioning    string `json:"versioning,omitempty"`
	CreatedUnixMs int64  `json:"created_unix_ms,omitempty"`
	FeedKeepMs    int64  `json:"feed_keep_ms,omitempty"`
	BlockSize     int    `json:"block_size,omitempty"`
	CutByContent  bool   `json:"cut_by_content,omitempty"`
	QuotaBytes    int64  `json:"quota_bytes,omitempty"`
	QuotaObjects  int64  `json:"quota_objects,omitempty"`
	// Compression is off or better. It is missing for the default, fast.
	Compression string `json:"compression,omitempty"`
	// Snapshots is the schedule, and Shows the snapshot that a read-only bucket shows.
	Snapshots Schedule           `json:"snapshots,omitzero"`
	Shows     client.SnapshotRef `json:"shows,omitzero"`
	// Website is the configuration as the AWS CLI takes it, and WebsiteSnapshot the snapshot that is served.
	Website         json.RawMessage `json:"website,omitempty"`
	WebsiteSnapshot string          `json:"website_snapshot,omitempty"`
	// UnfinishedFork is set while a fork lacks objects of its source.
	UnfinishedFork client.UnfinishedFork `json:"unfinished_fork,omitzero"`
	// Usage is printed only by `ashlar bucket show`.
	Usage *Usage `json:"usage,omitempty"`
	// Retention is the default of a bucket with object lock, such as compliance:30d, or none.
	ObjectLock bool   `json:"object_lock,omitempty"`
	Retention  string `json:"retention,omitempty"`
	// HasPolicy is printed only by `ashlar bucket show`.
	HasPolicy    bool `json:"has_policy,omitempty"`
	HasLifecycle bool `json:"has_lifecycle,omitempty"`
	// Public is a result of PublicReader.Read. Only `ashlar bucket list` and `ashlar bucket show` print it.
	Public string `json:"public,omitempty"`
	// Notifications are printed only by `ashlar bucket show`.
	Notifications []client.NotificationRule `json:"notifications,omitempty"`
}

// BucketOf converts the SDK's type.
func BucketOf(b client.Bucket) Bucket {
	out := Bucket{Bucket: b.Name, TrashKeepMs: b.TrashKeep.Milliseconds(), Redundancy: b.Redundancy, Version: b.Version.String()}
	out.QuotaBytes, out.QuotaObjects = b.Quota.Bytes, b.Quota.Objects
	_, out.HasPolicy = b.Setting(pb.SettingKind_SETTING_KIND_POLICY)
	out.BlockSize, out.Code, out.CodeWrites = b.BlockSize, b.Code, b.CodeWrites
	out.CutByContent = b.CutByContent
	if b.Compression != client.CompressionFast {
		out.Compression = b.Compression.String()
	}
	out.FeedKeepMs = b.FeedKeep.Milliseconds()
	out.HasLifecycle = !b.Lifecycle.IsZero()
	out.UnfinishedFork = b.UnfinishedFork
	out.Snapshots, out.Shows = scheduleOf(b.SnapshotSchedule), b.Shows
	website, _ := b.Setting(pb.SettingKind_SETTING_KIND_WEBSITE)
	out.Website, out.WebsiteSnapshot = website.Value, b.WebsiteSnapshot
	out.State = b.State.String()
	if b.State > client.BucketAbsent {
		out.Owner = cmp.Or(b.Owner, protocol.DefaultOwner)
		out.Versioning = b.Versioning.String()
	}
	if b.ObjectLock {
		out.ObjectLock, out.Retention = true, b.DefaultRetention.String()
	}
	if !b.CreatedAt.IsZero() {
		out.CreatedUnixMs = b.CreatedAt.UnixMilli()
	}
	return out
}
