package advice

// MetadataRepaired is the finding about damage that a metaserver has overcome by itself.
var MetadataRepaired = define(Kind{
	code: "metadata-repaired", severity: note, topic: topicMetadata, page: "internals/damage.md",
	cause:  "Files of a metaserver were damaged, and have been replaced. The note stays for a week, or while the damaged files are kept. It is the only note that causes a notification.",
	remedy: "Check the disk and the machine's memory. Then delete the damaged files that the finding names.",
})
