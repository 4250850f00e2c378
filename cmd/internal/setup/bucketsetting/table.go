package bucketsetting

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// All lists the settings in the order in which `ashlar apply` reads and prints them.
var All = []Setting{
	{
		Name: "trash", Label: "the trash retention period",
		Help: "keep deleted and overwritten objects for this `time`, as in 7d or 36h, or off",
		value: valueOf(parseTrash, KeepText,
			func(b client.Bucket) time.Duration { return b.TrashKeep },
			func(c *client.BucketChange, v time.Duration) { c.TrashKeep = &v }),
	},
	{
		Name: "copies", Label: "the replication factor",
		Help: fmt.Sprintf("replication factor: a `number` of copies from 1 to %d, or default for that of the cluster", protocol.MaxRedundancy),
		value: valueOf(parseCopies, CopiesText,
			func(b client.Bucket) int { return b.Redundancy },
			func(c *client.BucketChange, v int) { c.Redundancy = &v }),
	},
	{
		Name: "code", Label: "the erasure code",
		Help: "erasure code of new and existing objects: data and parity shards as `K+M`, such as 6+3, or auto, or off",
		value: valueOf(parseCodeInFile, CodeText,
			func(b client.Bucket) client.Code { return b.Code },
			func(c *client.BucketChange, v client.Code) { c.Code = &v }),
		parseFlag: parseCodeFlag,
	},
	{
		Name: "code-writes", Label: "erasure coding of writes", IsListed: true,
		Help: "erasure code large objects as they are written, without replicating them first: the `state` on, or off",
		value: valueOf(parseOnOff, onOffText,
			func(b client.Bucket) bool { return b.CodeWrites },
			func(c *client.BucketChange, v bool) { c.CodeWrites = &v }),
	},
	{
		Name: "versioning", Label: "versioning",
		Help: "keep old versions of objects: the `state` enabled, or suspended",
		value: valueOf(parseVersioning, client.Versioning.String,
			func(b client.Bucket) client.Versioning { return b.Versioning },
			func(c *client.BucketChange, v client.Versioning) { c.Versioning = v }),
		parseFlag: parseVersioningFlag,
	},
	{
		Name: "quota", Label: "the size quota",
		Help: "refuse writes that would make the bucket larger than this `limit`, a size as in 500GiB, or off",
		value: valueOf(ParseQuota, report.QuotaText,
			func(b client.Bucket) int64 { return b.Quota.Bytes },
			func(c *client.BucketChange, v int64) { c.QuotaBytes = &v }),
	},
	{
		Name: "quota-objects", Label: "the object quota",
		Help: "refuse writes that would give the bucket more than this `number` of objects, or off",
		value: valueOf(ParseObjectQuota, ObjectQuotaText,
			func(b client.Bucket) int64 { return b.Quota.Objects },
			func(c *client.BucketChange, v int64) { c.QuotaObjects = &v }),
	},
	{
		Name: "block-size", Label: "the block size", IsListed: true,
		Help: "cut new objects into blocks of this `length`, 128KiB to 8MiB, or default",
		value: valueOf(parseBlockSize, blockSizeText,
			func(b client.Bucket) int { return b.BlockSize },
			func(c *client.BucketChange, v int) { c.BlockSize = &v }),
	},
	{
		Name: "cut", Label: "the chunking method", IsListed: true,
		Help: "chunking `method` for new objects: by-content (content-defined chunking, which deduplicates similar objects), or fixed",
		value: valueOf(parseCut, cutText,
			func(b client.Bucket) bool { return b.CutByContent },
			func(c *client.BucketChange, v bool) { c.CutByContent = &v }),
	},
	{
		Name: "compression", Label: "the compression", IsListed: true,
		Help: "zstd compression `level` of new blocks: off, fast (the default) or better",
		value: valueOf(parseCompression, client.Compression.String,
			func(b client.Bucket) client.Compression { return b.Compression },
			func(c *client.BucketChange, v client.Compression) { c.Compression = &v }),
	},
	{
		Name: "owner",
		Help: "`name` of the owner of the bucket",
		value: valueOf(ParseOwner, text.QuoteIfNeeded,
			func(b client.Bucket) string { return cmp.Or(b.Owner, protocol.DefaultOwner) },
			func(c *client.BucketChange, v string) { c.Owner = &v }),
	},
	{
		Name: "lock", Label: "object lock", IsSwitch: true,
		Help: "turn on object lock, and with it versioning; neither can be turned off again",
		value: valueOf(ParseSwitch, strconv.FormatBool,
			func(b client.Bucket) bool { return b.ObjectLock },
			setLock),
		parseFlag: parseLockFlag,
	},
	{
		Name: "retention", Label: "the default retention",
		Help: "default retention of new versions, as `MODE:TIME` in days or years: compliance:30d, governance:1y, or none",
		value: valueOf(ParseRetention, client.DefaultRetention.String,
			func(b client.Bucket) client.DefaultRetention { return b.DefaultRetention },
			func(c *client.BucketChange, v client.DefaultRetention) { c.DefaultRetention = &v }),
	},
	{
		Name: "feed", Label: "the change feed retention period", IsListed: true,
		Help: "record the changes of objects for ashlar watch, and keep them for this `time`, as in 7d, or off",
		value: valueOf(parseFeed, KeepText,
			func(b client.Bucket) time.Duration { return b.FeedKeep },
			func(c *client.BucketChange, v time.Duration) { c.FeedKeep = &v }),
	},
	{
		Name: "snapshots", Label: "the snapshot schedule", IsListed: true,
		Help: "take and prune snapshots by these `rules`, as in hourly=24,daily=7,weekly=4 or every=15m,last=8, or off",
		value: valueOf(parseSchedule, ScheduleText,
			func(b client.Bucket) client.SnapshotSchedule { return b.SnapshotSchedule },
			func(c *client.BucketChange, v client.SnapshotSchedule) { c.SnapshotSchedule = &v }),
	},
	{
		Name: "website-snapshot", Label: "the snapshot of the website", IsListed: true,
		Help: "serve the website from the snapshot with this `name`, or off for the current objects",
		value: valueOf(parseWebsiteSnapshot, websiteSnapshotText,
			func(b client.Bucket) string { return b.WebsiteSnapshot },
			func(c *client.BucketChange, v string) { c.WebsiteSnapshot = &v }),
	},
	{
		Name: "website", Label: "the website", IsListed: true, Kinds: []pb.SettingKind{kindWebsite},
		Help:  "serve public objects as a website, with `documents` as in index=index.html,error=404.html, or off",
		value: valueOf(parseWebsite, websiteText, websiteOf, setWebsite),
	},
}
