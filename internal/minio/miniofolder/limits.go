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

	// maxRangeBytes bounds the sorted steps of one folder, which is enough for 200,000 names of 40 bytes. A larger folder is read
	// once for each range.
	maxRangeBytes = 32 << 20
	// A range with minCachedSteps is cached, within maxCachedBytes and maxCachedRanges.
	minCachedSteps                  = 512
	maxCachedBytes, maxCachedRanges = 4 * maxRangeBytes, 256
	// maxSampled bounds the steps that look for a name of a common prefix before its folder is sorted.
	maxSampled = 64
	// A listing reads ahead by up to maxReadAhead steps, where a folder has minReadAhead more.
	minReadAhead, maxReadAhead = 8, 32
)
