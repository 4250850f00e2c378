package protocol

import "testing"

// TestWireNamesGolden pins all names on the wire. Names may be added but never changed.
func TestWireNamesGolden(t *testing.T) {
	for _, c := range [][2]string{
		{HeaderCluster, "Ashlar-Cluster"},
		{HeaderRequest, "Ashlar-Request"},
		{HeaderVersion, "Ashlar-Version"},
		{HeaderPlainSize, "Ashlar-Plain-Size"},
		{HeaderKind, "Ashlar-Kind"},
		{HeaderNode, "Ashlar-Node"},
		{HeaderOwnFile, "Ashlar-Own-File"},
		{HeaderAvoid, "Ashlar-Avoid"},
		{TypeProtobuf, "application/x-protobuf"},
		{TypeJSON, "application/json"},
		{TypeProblem, "application/problem+json"},
		{TypeBytes, "application/octet-stream"},
		{PathBlocks, "/v1/blocks"},
		{PathTouch, "/v1/touch"},
		{PathOrders, "/v1/orders"},
		{PathInventory, "/v1/inventory"},
		{PathStatus, "/v1/status"},
		{PathDiskForget, "/v1/disk/forget"},
		{PathLayout, "/v1/layout"},
		{PathPrepare, "/v1/prepare"},
		{PathSessionOpen, "/v1/session/open"},
		{PathSessionClose, "/v1/session/close"},
		{PathCommit, "/v1/commit"},
		{PathUploadCreate, "/v1/upload/create"},
		{PathUploadAppend, "/v1/upload/append"},
		{PathUploadAbort, "/v1/upload/abort"},
		{PathHold, "/v1/hold"},
		{PathHoldRelease, "/v1/hold/release"},
		{PathLookup, "/v1/lookup"},
		{PathBatch, "/v1/batch"},
		{PathList, "/v1/list"},
		{PathFind, "/v1/find"},
		{PathDelete, "/v1/delete"},
		{PathVersionList, "/v1/version/list"},
		{PathVersionDelete, "/v1/version/delete"},
		{PathLock, "/v1/lock"},
		{PathSnapshotCreate, "/v1/snapshot/create"},
		{PathSnapshotDelete, "/v1/snapshot/delete"},
		{PathSnapshotList, "/v1/snapshot/list"},
		{PathPastVersion, "/v1/past/version"},
		{PathPastCopy, "/v1/past/copy"},
		{PathRestorePreview, "/v1/past/preview"},
		{PathBucketFork, "/v1/bucket/fork"},
		{PathImport, "/v1/import"},
		{PathReferences, "/v1/references"},
		{PathFingerprints, "/v1/version/fingerprints"},
		{PathCursorList, "/v1/import/cursors"},
		{PathLastResort, "/v1/cluster/last-resort"},
		{PathFirstLock, "/v1/first-lock"},
		{PathClaims, "/v1/claims"},
		{PathReport, "/v1/report"},
		{PathBlockInfo, "/v1/block"},
		{PathRecipe, "/v1/block/recipe"},
		{PathNodeRegister, "/v1/node/register"},
		{PathClusterStatus, "/v1/status"},
		{PathPrefixDelete, "/v1/prefix/delete"},
		{PathPrefixCopy, "/v1/prefix/copy"},
		{PathPrefixList, "/v1/prefix/list"},
		{PathLifecyclePreview, "/v1/lifecycle/preview"},
		{PathPrefixCancel, "/v1/prefix/cancel"},
		{PathFeedRead, "/v1/feed/read"},
		{PathFeedGet, "/v1/feed/get"},
		{PathFeedReader, "/v1/feed/reader"},
		{PathWebhookSet, "/v1/webhook/set"},
		{PathWebhookRemove, "/v1/webhook/remove"},
		{PathWebhookSkip, "/v1/webhook/skip"},
		{PathWebhookList, "/v1/webhook/list"},
		{PathAudit, "/v1/audit"},
	} {
		if c[0] != c[1] {
			t.Errorf("%q is written %q on the wire", c[1], c[0])
		}
	}
	if HashSize != 32 || VersionSize != 12 || MaxRequestID != 64 || Partitions != 4096 {
		t.Error("a fixed size has changed")
	}
}
