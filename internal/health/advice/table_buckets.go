package advice

// These are the findings about buckets and their events.
var (
	BucketNearlyFull = define(Kind{
		code: "bucket-nearly-full", severity: note, topic: topicBuckets, page: "use/buckets.md",
		cause:  "A bucket uses at least 90% of its quota.",
		remedy: "Raise the quota, or delete what you no longer need.",
	})
	OwnerNearlyFull = define(Kind{
		code: "owner-nearly-full", severity: note, topic: topicBuckets, page: "operate/tenants.md",
		cause:  "An owner uses at least 90% of its quota.",
		remedy: "Raise the quota, or have the owner delete data.",
	})
	OwnerBucketsNearlyFull = define(Kind{
		code: "owner-buckets-nearly-full", severity: note, topic: topicBuckets, page: "operate/tenants.md",
		cause:  "An owner has at least 90% of the buckets that it may have.",
		remedy: "Raise the quota.",
	})
	SnapshotScheduleStopped = define(Kind{
		code: "snapshot-schedule-stopped", severity: warning, topic: topicBuckets, page: "use/snapshots.md",
		cause:  "A bucket has reached the limit of snapshots, so its schedule takes no more.",
		remedy: "Delete snapshots that you no longer need.",
	})
	VersionsExpireByCount = define(Kind{
		code: "versions-expire-by-count", severity: note, topic: topicBuckets, page: "use/versioning.md#delete-versions",
		cause:  "A bucket without a trash has a rule with `keep-noncurrent` and no period, so overwrites can destroy its versions.",
		remedy: "Add `expire-noncurrent-after` to the rule, or turn on the trash.",
	})
	FolderInTwoForms = define(Kind{
		code: "folder-in-two-forms", severity: warning, topic: topicBuckets, page: "reference/s3-differences.md#names-that-begin-with-a-slash",
		cause:  "A bucket that drops leading slashes has the same folder twice, as in `/a/` and `a/`. S3 clients cannot list the one with the slash.",
		remedy: "Take a snapshot, and merge the two with `ashlar mv -r`, which replaces objects of the same name.",
	})
	NamesInTwoForms = define(Kind{
		code: "names-in-two-forms", severity: note, topic: topicBuckets, page: "reference/s3-differences.md#names-that-begin-with-a-slash",
		cause:  "A bucket that drops leading slashes has some object names with a leading slash, and some without. One application's objects may be stored in both forms.",
		remedy: "If an application lists the prefix `/`, rename its objects, and make it list without a prefix.",
	})
	FeedReaderBehind = define(Kind{
		code: "feed-reader-behind", severity: note, topic: topicBuckets, page: "use/watch.md",
		cause:  "A registered reader of a change feed is a day behind, and lifecycle rules wait for it.",
		remedy: "Start the reader, or remove it with `ashlar feed release`.",
	})
	FeedsFull = define(Kind{
		code: "feeds-full", severity: note, topic: topicBuckets, page: "use/watch.md",
		cause:  "The change feeds use at least 90% of their limit.",
		remedy: "Shorten the retention of the busiest feeds.",
	})
	WebhookGap = define(Kind{
		code: "webhook-gap", severity: warning, topic: topicBuckets, page: "use/webhooks.md",
		cause:  "Events have expired before a webhook got them.",
		remedy: "Let the receiver list the bucket again.",
	})
	WebhookBehind = define(Kind{
		code: "webhook-behind", severity: note, topic: topicBuckets, page: "use/webhooks.md",
		cause:  "Events have waited for a webhook for five minutes.",
		remedy: "Repair the receiver before they expire.",
	})
	WebhookReads = define(Kind{
		code: "webhook-reads", severity: note, topic: topicBuckets, page: "use/webhooks.md",
		cause:  "A rule asks for events about reads, which Ashlar does not send.",
		remedy: "Take `s3:ObjectAccessed` out of the rule.",
	})
)
