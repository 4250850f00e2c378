package advice

// These are the findings about exports.
var (
	ExportOld = define(Kind{
		code: "export-old", severity: warning, topic: topicBackups, page: "operate/export.md",
		cause:  "A regular export has not completed for twice its interval.",
		remedy: "Run it by hand. If the target is retired, run `ashlar export forget`.",
	})
	ExportFailed = define(Kind{
		code: "export-failed", severity: warning, topic: topicBackups, page: "operate/export.md",
		cause:  "The latest run of an export has failed, or could not copy everything.",
		remedy: "Remove the cause, and repeat the export.",
	})
	ExportDamaged = define(Kind{
		code: "export-damaged", severity: warning, topic: topicBackups, page: "operate/export.md",
		cause:  "In the last 15 days, an export has found damaged or missing files in its target.",
		remedy: "Check the rest with `ashlar export verify`, and the health of the target's disk.",
	})
	BucketShrunk = define(Kind{
		code: "bucket-shrunk", severity: warning, topic: topicBackups, page: "recover/export.md",
		cause:  "In the last 15 days, a bucket has lost more than half of its objects between two runs of an export.",
		remedy: "If that was a mistake or an attack, restore the bucket from the run that the finding names, before that run expires.",
	})
)
