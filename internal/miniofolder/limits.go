package miniofolder

const (
	// maxMetadata bounds the bytes of an xl.meta without its inline data. It is enough for about 150,000 versions.
	maxMetadata = 64 << 20
	// maxValues and maxNesting bound one MessagePack document.
	maxValues, maxNesting = 1 << 20, 16
	// maxDocument bounds the bytes of format.json, fs.json, the settings of a bucket, and one identity.
	maxDocument = 16 << 20
	// maxIdentities bounds the bytes of all identities together.
	maxIdentities = 128 << 20
	maxBuckets    = 1 << 20
	// maxName is four times S3's limit, so that longer names reach the caller, which can report them.
	maxName = 4096

	maxSetSize = 32
	// maxBlock is above the 10 MiB of early releases.
	maxBlock              = 16 << 20
	maxParts, maxPartSize = 10_000, 1 << 46

	// maxBatch is how many entries of a folder are sorted in memory, and maxRuns how many sorted runs are merged into one.
	maxBatch, maxRuns = 1 << 16, 32
)
