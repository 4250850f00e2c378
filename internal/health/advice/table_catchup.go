package advice

// These are the findings about metaservers that are behind the leader, or may not be able to catch up.
var (
	MetaserverCatchingUp = define(Kind{
		code: "metaserver-catching-up", severity: warning, topic: topicMetadata, page: "reference/recovery.md",
		cause:  "A metaserver is receiving a snapshot, or the log entries that it has missed. This is a note if the metaserver does not vote.",
		remedy: "Wait, and keep the other metaservers running.",
	})
	MetaserverBehind = define(Kind{
		code: "metaserver-behind", severity: warning, topic: topicMetadata, page: "reference/recovery.md",
		cause:  "A metaserver responds, but does not catch up: its link or disk is slower than the writes, or its disk has too little space for the snapshot.",
		remedy: "Give it a faster link or disk, or more space, or write less until it has caught up.",
	})
	MetadataLarge = define(Kind{
		code: "metadata-large", severity: warning, topic: topicMetadata, page: "reference/recovery.md",
		cause:  "The free space of a metaserver is less than one and a half times its metadata. To catch up from a snapshot, it needs free space for a second copy of the metadata.",
		remedy: "Free space on that disk, or move the folder to a larger one.",
	})
)
