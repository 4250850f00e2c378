package advice

// These are the findings about replication and imports.
var (
	ReplicaMissing = define(Kind{
		code: "replica-missing", severity: warning, topic: topicSites, page: "operate/second-site.md",
		cause:  "A bucket of the source could not be created here.",
		remedy: "`ashlar replicate status` says why. Exclude and forget a bucket that you do not need.",
	})
	ReplicaFailed = define(Kind{
		code: "replica-failed", severity: warning, topic: topicSites, page: "operate/second-site.md",
		cause:  "The replication of a bucket has stopped with an error.",
		remedy: "`ashlar replicate status` has the error.",
	})
	ReplicaBehind = define(Kind{
		code: "replica-behind", severity: warning, topic: topicSites, page: "operate/second-site.md",
		cause:  "The replicator lags, or has not reported.",
		remedy: "Start it again, or promote this site.",
	})
	ReplicaIncomplete = define(Kind{
		code: "replica-incomplete", severity: warning, topic: topicSites, page: "operate/second-site.md",
		cause:  "Some changes have failed, or conflict with changes made here.",
		remedy: "`ashlar replicate status` names them.",
	})
	ReplicaLacks = define(Kind{
		code: "replica-lacks", severity: warning, topic: topicSites, page: "operate/second-site.md",
		cause:  "The second site lacks something that the replicator should copy.",
		remedy: "`ashlar replicate status` lists it.",
	})
	ReplicaLeavesOut = define(Kind{
		code: "replica-leaves-out", severity: note, topic: topicSites, page: "operate/second-site.md",
		cause:  "The source has something that the replicator does not copy.",
		remedy: "`ashlar replicate status` lists it.",
	})
	ReplicaFirstCopy = define(Kind{
		code: "replica-first-copy", severity: note, topic: topicSites,
		cause:  "The first copy of a bucket is not finished.",
		remedy: "Nothing.",
	})
	ImportIncomplete = define(Kind{
		code: "import-incomplete", severity: warning, topic: topicSites, page: "use/import.md",
		cause:  "An import or the move from MinIO has left out objects or settings.",
		remedy: "Remove the cause, and import again. Keep the source until nothing that you need is missing.",
	})
	ImportWarned = define(Kind{
		code: "import-warned", severity: note, topic: topicSites, page: "use/import.md",
		cause:  "An import or the move from MinIO has ended with warnings.",
		remedy: "Read them, then accept them with `ashlar import --forget`.",
	})
	ImportUnfinished = define(Kind{
		code: "import-unfinished", severity: note, topic: topicSites, page: "use/import.md",
		cause:  "An import or the move from MinIO runs, or was interrupted.",
		remedy: "The same command resumes it.",
	})
	MoveRunning = define(Kind{
		code: "move-running", severity: note, topic: topicSites, page: "start/from-minio.md#while-the-objects-move",
		cause:  "The move from MinIO runs or is paused. Clients are served.",
		remedy: "Nothing. `ashlar minio move resume` ends a pause.",
	})
	MoveBlocked = define(Kind{
		code: "move-blocked", severity: warning, topic: topicSites, page: "recover/minio.md#if-the-move-is-blocked", losesData: true,
		cause:  "The move from MinIO lacks space, a drive or a key, or cannot read some objects. Clients are served.",
		remedy: "Fix the cause, or make one of the offered choices with `ashlar minio move`.",
	})
	MinIOFilesRemain = define(Kind{
		code: "minio-files-remain", severity: warning, topic: topicSites, page: "start/from-minio.md",
		cause:  "A disk is running full, and MinIO's files still take space on it.",
		remedy: "Add space, or free MinIO's files, which ends the way back to MinIO.",
	})
	ImportClosed = define(Kind{
		code: "import-closed", severity: note, topic: topicSites, page: "recover/export.md",
		cause:  "A bucket is not completely restored from an export. Until it is, only operators can use it.",
		remedy: "Repeat the import.",
	})
)
