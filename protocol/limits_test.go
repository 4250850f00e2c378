package protocol

import "testing"

// TestLimitsRelate checks the relations between limits on which packages depend.
func TestLimitsRelate(t *testing.T) {
	const (
		hashes = MaxBlocksPerPage * HashSize
		sizes  = MaxBlocksPerPage * 2 * 4 // two varints of up to 16 MiB, packed
		claim  = 40                       // a claim with its tag, in the wire's form, at its usual largest
		claims = MaxBlocksPerPage * MaxClaimsPerBlock * claim
		// On the wire, metadata of very short keys is about this much larger.
		metadata = 3*MaxUserMetadata + 2*MaxOwnMetadata + 512
		objects  = MaxNameLength + metadata + MaxContentTypeLength + MaxBucketLength
	)
	for _, c := range []struct {
		what string
		ok   bool
	}{
		{"a default block is a whole number of times in the largest", MaxBlockSize%DefaultBlockSize == 0},
		{"a stored block has room for what zstd adds to raw bytes", MaxStoredSize >= MaxBlockSize+3*(MaxBlockSize/(128<<10)+1)+18},
		{"a block's sizes fit in 32 bits", MaxStoredSize < 1<<31},
		{"an inline object is smaller than a block", MaxInlineSizeLevel2 < DefaultBlockSize},
		{"an inline object with all its names fits in one entry", MaxInlineSizeLevel2+objects+MaxLabels < MaxEntrySize},
		{"a full page of blocks and claims fits in one entry", hashes+sizes+claims+objects+MaxLabels < MaxEntrySize},
		{"a full page touches no more rows than an entry may, beside those of all nodes and of what ends each entry", MaxRowsPerBlock*MaxBlocksPerPage+MaxNodes+300 < MaxEntryRows},
		{"a page copied from sources of the longest names fits in one entry", MaxCopySources*(MaxNameLength+MaxBucketLength+64) < MaxEntrySize},
		{"an unreference step touches no more rows than an entry may", MaxUnreferenceStep < MaxEntryRows},
		{"a delete batch of the longest names fits in one entry", MaxDeleteBatch*(MaxNameLength+64) < MaxEntrySize},
		{"a batch of trash of the longest names fits in one entry", MaxTrashBatch*(MaxNameLength+MaxBucketLength+64) < MaxEntrySize},
		{"the longest keep added to any clock of our time fits in 63 bits", MaxTrashKeepMs < 1<<62},
		{"an entry fits in a request", MaxEntrySize < MaxMetaRequest},
		{"a step of a delete of a prefix touches no more rows than an entry may", 2*MaxPrefixStep < MaxEntryRows},
		{"the audit's default is within its bound", DefaultAuditRows <= MaxAuditRows},
		{"a touch batch fits in a request", MaxTouchBatch*HashSize < MaxMetaRequest},
		{"a list page of the longest names fits in an answer", MaxListPage*(objects+128) < MaxMetaAnswerLevel2},
		{"a page of a search fits in an answer", MaxFindBytes+objects+4*MaxObjectTags*(MaxTagKey+MaxTagValue)+16*MaxListPage < MaxMetaAnswerLevel2},
		{"the SDK accepts every answer", MaxMetaAnswerLevel2 <= MaxStoredSize+MaxMetaAnswer},
		{"an inventory page fits in an answer", MaxInventoryPage*128 < MaxMetaAnswer},
		{"a page of blocks with all copies fits in an answer", hashes+sizes+MaxBlocksPerPage*MaxRedundancy*16 < MaxMetaAnswer},
		{"a batch of lookups with full pages fits in an answer", MaxBatchRequests*(hashes+sizes+MaxBlocksPerPage*MaxRedundancy*16+objects+MaxLabels) < MaxMetaAnswerLevel2},
		{"a page of keys with all their grants fits in an answer", MaxKeyPage*(MaxGrants*(MaxNameLength+MaxBucketLength+16)+MaxKeyNameLength+256) < MaxMetaAnswer},
		{"a layout of the widest table fits in an answer, with all revoked certificates", Partitions*MaxRedundancy*3+MaxNodes*(MaxAddressLength+MaxZoneLength+64)+MaxRevokedLevel3*len(ID{}) < MaxMetaAnswer},
		{"partitions are a power of two, to be a hash's first bits", Partitions&(Partitions-1) == 0},
		{"an object of a bucket's smallest blocks may have 1 TiB", uint64(MaxPagesPerUpload)*MaxBlocksPerPage*MinBucketBlockSize >= 1<<40},
		{"an object of default blocks may have 8 TiB", uint64(MaxPagesPerUpload)*MaxBlocksPerPage*DefaultBlockSize >= 8<<40},
		{"the longest object's size fits in 63 bits", uint64(MaxPagesPerUpload)*MaxBlocksPerPage < (1<<63)/MaxBlockSize},
		{"a block's claims cover the redundancy", MaxClaimsPerBlock >= MaxRedundancy},
		{"1 <= Q <= R", DefaultQuorum >= 1 && DefaultQuorum <= DefaultRedundancy && DefaultRedundancy <= MaxRedundancy},
		{"two default quorums meet", 2*DefaultQuorum > DefaultRedundancy},
		{"the Raft group may be odd at its largest", MaxMetaservers%2 == 1},
		{"above what a node can show there are generations left", MaxMetGeneration < MaxGeneration/2+1 && MaxGeneration < 1<<32-1},
		{"the last generation is a thousand steps away", (MaxGeneration-MaxMetGeneration)/MaxGenerationStep > 1000},
		{"a bucket's bounds are ordered", MinBucketLength < MaxBucketLength},
		{"the session window is what a bitmap of one word holds", SessionWindow <= 64},
	} {
		if !c.ok {
			t.Errorf("not so: %s", c.what)
		}
	}
}
