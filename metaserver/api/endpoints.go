package api

import (
	"github.com/ashlar/ashlar/metaserver/api/fleet"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// endpoints lists every path of the client port, with its handler, its action and what it needs (needs.go).
// To add an endpoint, add a line here, and generate docs/reference again.
var endpoints = []endpoint{
	// Objects.
	forClients(protocol.PathCommit, (*API).commit, access.PutObject, needsOfCommit, checkCommitCondition),
	forReaders(protocol.PathLookup, (*API).lookup, access.GetObject, needsOfLookup),
	forReaders(protocol.PathList, (*API).list, access.ListBucket, needsOfList),
	forReaders(protocol.PathFind, (*API).find, access.ListBucket, needsOfFind),
	forClients(protocol.PathDelete, (*API).delete, access.DeleteObject, needsOfDelete, checkDeleteConditions),
	forClients(protocol.PathAttributes, (*API).setAttributes, access.PutObjectTagging, needsOfAttributes),
	forReaders(protocol.PathVersionList, (*API).versionList, access.ListBucketVersions, onListing),
	forClients(protocol.PathVersionDelete, (*API).versionDelete, access.DeleteObjectVersion, needsOfDelete, checkDeleteConditions),
	forClients(protocol.PathLock, (*API).setLock, access.PutObjectRetention, needsOfLock),
	forOperators(protocol.PathImport, (*API).importStep),
	forOperators(protocol.PathCursorList, (*API).cursorList),
	// Each request of a batch is checked by itself. The line comes after those of its requests.
	{path: protocol.PathBatch, roles: trust.Anybody, action: access.Connect, mount: (*API).mountBatch},
	{path: protocol.PathFailure, roles: trust.Anybody, action: access.Connect, mount: func(_ *API, s *rpc.Server) { s.HandleFailureReports() }},

	// Buckets and their trash.
	forReaders(protocol.PathBucketGet, (*API).bucketGet, access.ListBucket, needsOfBucketGet),
	forOperators(protocol.PathBucketSet, (*API).bucketSet, checkNoDelegate),
	forClients(protocol.PathBucketCreate, (*API).bucketCreate, access.CreateBucket, needsOfBucketCreate),
	forClients(protocol.PathBucketUpdate, (*API).bucketUpdate, access.PutBucketTagging, needsOfBucketUpdate),
	forClients(protocol.PathBucketDelete, (*API).bucketDelete, access.DeleteBucket, needsOfBucketDelete),
	forReaders(protocol.PathBucketList, (*API).bucketList, access.ListAllMyBuckets, onAllBuckets),
	forClients(protocol.PathBucketAdopt, (*API).bucketAdopt, access.PutBucketACL, needsOfBucketAdopt),
	forClients(protocol.PathUndelete, (*API).undelete, access.PutObject, needsOfUndelete, checkUndeleteCondition),
	forReaders(protocol.PathUsageGet, (*API).usageGet, access.ListBucket, onBucket),
	forReaders(protocol.PathUsageList, (*API).usageList, access.ListAllMyBuckets, onAllBuckets),
	forReaders(protocol.PathQuotaCheck, (*API).quotaCheck, access.PutObject, onObject),
	forReaders(protocol.PathTrashList, (*API).trashList, access.ListBucket, needsOfTrashList),
	forReaders(protocol.PathLifecyclePreview, (*API).lifecyclePreview, access.ListBucketVersions, needsOfLifecyclePreview),
	forOperators(protocol.PathTrashEmpty, (*API).trashEmpty),

	// The change feed.
	forReaders(protocol.PathFeedRead, (*API).feedRead, access.ListenBucketNotification, onListing),
	forReaders(protocol.PathFeedGet, (*API).feedGet, access.ListenBucketNotification, onBucket),
	forClients(protocol.PathFeedReader, (*API).feedReader, access.PutBucketNotification, needsOfFeedReader),
	forOperators(protocol.PathWebhookSet, (*API).webhookSet),
	forOperators(protocol.PathWebhookRemove, (*API).webhookRemove),
	forOperators(protocol.PathWebhookSkip, (*API).webhookSkip),
	forOperators(protocol.PathWebhookList, (*API).webhookList),

	// Snapshots and the past. Lookups and listings name a version themselves.
	forClients(protocol.PathSnapshotCreate, (*API).snapshotCreate, access.CreateSnapshot, onBucket),
	forClients(protocol.PathSnapshotDelete, (*API).snapshotDelete, access.DeleteSnapshot, onBucket),
	forReaders(protocol.PathSnapshotList, (*API).snapshotList, access.ListSnapshots, onPastOfBucket),
	forClients(protocol.PathPastCopy, (*API).copyPast, access.ReadPast, needsOfCopyPast),
	forReaders(protocol.PathPastVersion, (*API).pastVersion, access.ListSnapshots, onPastOfBucket),

	// Jobs on prefixes. A key sees and cancels those that it may start (removeForeignJobs).
	forClients(protocol.PathPrefixDelete, (*API).prefixDelete, access.DeleteObject, onPrefix),
	forClients(protocol.PathPrefixCopy, (*API).prefixCopy, access.PutObject, needsOfPrefixCopy),
	forClients(protocol.PathPrefixList, (*API).prefixList, access.Connect, nil),
	forClients(protocol.PathPrefixCancel, (*API).prefixCancel, access.Connect, nil),

	// Uploads and blocks. Most of these requests name no object. The commit that follows does.
	forClients(protocol.PathUploadCreate, (*API).uploadCreate, access.PutObject, nil),
	forClients(protocol.PathUploadAppend, (*API).uploadAppend, access.PutObject, nil),
	forClients(protocol.PathUploadCopy, (*API).uploadCopy, access.GetObject, needsOfUploadCopy),
	forClients(protocol.PathUploadAbort, (*API).uploadAbort, access.PutObject, nil),
	forClients(protocol.PathPrepare, (*API).prepare, access.PutObject, nil),
	forClients(protocol.PathClaims, (*API).claims, access.PutObject, nil),
	forClients(protocol.PathReport, (*API).report, access.GetObject, nil),

	// Holds of running reads and puts.
	forClients(protocol.PathHold, (*API).hold, access.GetObject, needsOfHold),
	forClients(protocol.PathHoldRelease, (*API).holdRelease, access.Connect, nil),

	// Every client needs these to find the servers, and to send requests once.
	forClients(protocol.PathSessionOpen, (*API).sessionOpen, access.Connect, nil),
	forClients(protocol.PathSessionClose, (*API).sessionClose, access.Connect, nil),
	forClients(protocol.PathClusterStatus, (*API).status, access.Connect, nil),
	forClients(protocol.PathLayout, (*API).layout, access.Connect, nil),

	// These show names, hashes and sessions of all clients.
	forOperators(protocol.PathBlockInfo, (*API).blockInfo),
	forOperators(protocol.PathBlockList, (*API).blockList),
	forOperators(protocol.PathContents, (*API).contents),
	forOperators(protocol.PathAudit, (*API).audit, checkAuditKinds),
	forOperators(protocol.PathExplain, (*API).explainBlock),
	forOperators(protocol.PathDamaged, (*API).damaged),
	forOperators(protocol.PathFindings, (*API).findings),

	// The leader's background work.
	forOperators(protocol.PathWorkList, (*API).workList),
	forOperators(protocol.PathWorkRetry, (*API).workRetry),
	forOperators(protocol.PathWorkBackup, (*API).workBackup),
	forOperators(protocol.PathWorkSet, (*API).workSet, checkGrace),
	forOperators(protocol.PathWorkPlan, (*API).workPlan),

	// Metaservers.
	forOperators(protocol.PathMemberList, (*API).memberList),
	forOperators(protocol.PathMemberRemove, (*API).memberRemove),
	forOperators(protocol.PathMemberTransfer, (*API).memberTransfer),

	// Blockservers, their layout and the jobs that move blocks.
	forBlockservers(protocol.PathNodeRegister, (*API).register),
	forBlockservers(protocol.PathNodeKeys, (*API).nodeKeys),
	forBlockservers(protocol.PathRecipe, (*API).recipe),
	forOperators(protocol.PathNodeList, inFleet((*fleet.Verbs).NodeList), checkNodeListLevel),
	forOperators(protocol.PathNodeStop, inFleet((*fleet.Verbs).NodeStop)),
	forOperators(protocol.PathNodeSet, inFleet((*fleet.Verbs).NodeSet)),
	forOperators(protocol.PathNodeRemove, inFleet((*fleet.Verbs).NodeRemove)),
	forOperators(protocol.PathClusterSet, (*API).clusterSet),
	forMetaservers(protocol.PathLastResort, (*API).lastResort),
	forOperators(protocol.PathLayoutPlan, inFleet((*fleet.Verbs).LayoutPlan)),
	forOperators(protocol.PathLayoutApply, inFleet((*fleet.Verbs).LayoutApply)),
	forOperators(protocol.PathLayoutHistory, inFleet((*fleet.Verbs).LayoutHistory)),
	forOperators(protocol.PathJobList, inFleet((*fleet.Verbs).JobList)),
	forOperators(protocol.PathJobCancel, inFleet((*fleet.Verbs).JobCancel)),

	// Keys.
	forOperators(protocol.PathKeyCreate, inKeys((*keys.Verbs).Create)),
	forOperators(protocol.PathKeyImport, inKeys((*keys.Verbs).Import)),
	forOperators(protocol.PathKeyList, inKeys((*keys.Verbs).List)),
	forOperators(protocol.PathKeyRotate, inKeys((*keys.Verbs).Rotate)),
	forOperators(protocol.PathKeyCan, (*API).keyCan),
	forOperators(protocol.PathKeyRevoke, inKeys((*keys.Verbs).Revoke)),
	forOperators(protocol.PathKeySigning, inKeys((*keys.Verbs).Signing)),
	forOperators(protocol.PathKeyVerify, inKeys((*keys.Verbs).Verify)),
	// For a second site: the first at its source, only with the grant secrets; the others at the site.
	forClients(protocol.PathKeyExport, inKeys((*keys.Verbs).Export), access.Connect, needsOfKeyExport),
	forOperators(protocol.PathKeyStandby, inKeys((*keys.Verbs).PutStandby)),
	forOperators(protocol.PathKeyStandbyList, inKeys((*keys.Verbs).ListStandby)),
	forOperators(protocol.PathKeyPromote, inKeys((*keys.Verbs).Promote)),
	// These two give something only to gateways (delegation.go).
	forClients(protocol.PathKeyTicket, (*API).keyTicket, access.Connect, nil),
	forClients(protocol.PathKeyOwners, (*API).keyOwners, access.Connect, nil),

	// Certificates. An update gives nothing that the client does not have.
	forClients(protocol.PathCertificateUpdate, (*API).updateCertificate, access.Connect, nil),
	forOperators(protocol.PathCertificateHTTPS, (*API).issueHTTPS),
	forOperators(protocol.PathCertificateRevoke, (*API).revokeCertificate),
	forOperators(protocol.PathAuthorityReplace, (*API).replaceAuthority),
}
