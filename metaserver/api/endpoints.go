package api

import (
	"github.com/ashlar/ashlar/metaserver/api/fleet"
	"github.com/ashlar/ashlar/metaserver/api/identity"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

type effects = access.Effects

// What the routes for operators and servers may reveal and change.
var (
	inspects = effects{Reveals: access.Cluster}
	operates = effects{Reveals: access.Cluster, Changes: access.Cluster}
)

// What the routes for identities and access keys may reveal and change. Only operators can access other tenants'
// identities, and keys that belong to no user.
var (
	readsIdentities   = effects{Reveals: access.Identities, MayReveal: access.Cluster}
	managesIdentities = effects{Reveals: access.Identities, Changes: access.Identities, MayReveal: access.Cluster, MayChange: access.Cluster}
)

// endpoints lists every path of the client port, with its handler, its action, what it reveals and changes, and what it
// needs (authz_needs.go). A route that changes nothing can propose no command, and one that does not reveal metadata has none in
// its responses (authz_redact.go). A metaserver does not start if a line does not suit its action or its response (endpoint.check).
// To add an endpoint, add a line here, and generate docs/reference again.
var endpoints = []endpoint{
	// Endpoints that read, write, list and delete objects.
	forClients(protocol.PathCommit, (*API).commit, access.PutObject,
		effects{Changes: access.Content, MayChange: access.Tags | access.ACLs | access.Locks}, needsOfCommit, checkCommitCondition),
	forClients(protocol.PathLookup, (*API).lookup, access.GetObject,
		effects{Reveals: access.Names | access.Content | access.Metadata, MayReveal: access.Tags | access.ACLs | access.Locks}, needsOfLookup),
	forClients(protocol.PathList, (*API).list, access.ListBucket, effects{Reveals: access.Names, MayReveal: access.Metadata | access.Buckets}, needsOfList),
	forClients(protocol.PathFind, (*API).find, access.ListBucket, effects{Reveals: access.Names, MayReveal: access.Metadata | access.Tags}, needsOfFind),
	forClients(protocol.PathDelete, (*API).delete, access.DeleteObject, effects{Changes: access.Content}, needsOfDelete, checkDeleteConditions),
	forClients(protocol.PathAttributes, (*API).setAttributes, access.PutObjectTagging, effects{MayChange: access.Tags | access.ACLs}, needsOfAttributes),
	forClients(protocol.PathVersionList, (*API).versionList, access.ListBucketVersions,
		effects{Reveals: access.Names, MayReveal: access.Metadata}, needsOfVersionList),
	forClients(protocol.PathVersionDelete, (*API).versionDelete, access.DeleteObjectVersion,
		effects{Changes: access.Content}, needsOfDelete, checkDeleteConditions),
	forClients(protocol.PathLock, (*API).setLock, access.PutObjectRetention, effects{Changes: access.Locks}, needsOfLock),
	forOperators(protocol.PathImport, (*API).importStep, operates, checkNotMoving),
	forOperators(protocol.PathCursorList, (*API).cursorList, inspects),
	// Each request in a batch is authorized separately. This entry must follow those of the batched requests.
	{
		path: protocol.PathBatch, roles: rolesOfClientPath(protocol.PathBatch), action: access.Connect,
		effects: effects{
			MayReveal: access.Names | access.Content | access.Metadata | access.Tags | access.ACLs | access.Locks,
			MayChange: access.Content | access.Tags | access.ACLs | access.Locks,
		},
		mount: (*API).mountBatch,
	},
	{
		path: protocol.PathFailure, roles: rolesOfClientPath(protocol.PathFailure), action: access.Connect,
		effects: effects{Changes: access.Sessions}, mount: func(_ *API, s *rpc.Server) { s.HandleFailureReports() },
	},

	// Buckets and their trash.
	forClients(protocol.PathBucketGet, (*API).bucketGet, access.ListBucket, effects{Reveals: access.Settings}, needsOfBucketGet),
	forOperators(protocol.PathBucketSet, (*API).bucketSet, operates, checkNoDelegate),
	forClients(protocol.PathBucketCreate, (*API).bucketCreate, access.CreateBucket,
		effects{Changes: access.Buckets, MayChange: access.Settings}, needsOfBucketCreate),
	forClients(protocol.PathBucketFork, (*API).bucketFork, access.CreateBucket,
		effects{Changes: access.Buckets, MayReveal: access.Names, MayChange: access.Content | access.Snapshots}, needsOfBucketFork),
	forClients(protocol.PathBucketUpdate, (*API).bucketUpdate, access.PutBucketTagging,
		effects{Reveals: access.Settings, MayChange: access.Settings}, needsOfBucketUpdate),
	forClients(protocol.PathBucketDelete, (*API).bucketDelete, access.DeleteBucket, effects{Changes: access.Buckets}, needsOfBucketDelete),
	forClients(protocol.PathBucketList, (*API).bucketList, access.ListAllMyBuckets, effects{MayReveal: access.Buckets}, onAllBuckets),
	forClients(protocol.PathBucketAdopt, (*API).bucketAdopt, access.PutBucketACL, effects{Changes: access.Settings}, needsOfBucketAdopt),
	forClients(protocol.PathUndelete, (*API).undelete, access.PutObject,
		effects{Changes: access.Content | access.Buckets}, needsOfUndelete, checkUndeleteCondition),
	forClients(protocol.PathUsageGet, (*API).usageGet, access.ListBucket, effects{Reveals: access.Settings}, needsOfUsageGet),
	forClients(protocol.PathUsageList, (*API).usageList, access.ListAllMyBuckets, effects{MayReveal: access.Buckets | access.Settings}, onAllBuckets),
	forClients(protocol.PathQuotaCheck, (*API).quotaCheck, access.PutObject, effects{Reveals: access.Settings}, needsOfQuotaCheck),
	forClients(protocol.PathTrashList, (*API).trashList, access.ListBucket,
		effects{Reveals: access.Names, MayReveal: access.Metadata | access.Buckets}, needsOfTrashList),
	forClients(protocol.PathLifecyclePreview, (*API).lifecyclePreview, access.ListBucketVersions,
		effects{Reveals: access.Names, MayReveal: access.Uploads | access.Settings}, needsOfLifecyclePreview),
	forOperators(protocol.PathTrashEmpty, (*API).trashEmpty, operates),

	// Endpoints for a bucket's change feed: its ordered stream of object events.
	forClients(protocol.PathFeedRead, (*API).feedRead, access.ListenBucketNotification, effects{Reveals: access.Names, MayReveal: access.Metadata}, onListing),
	forClients(protocol.PathFeedGet, (*API).feedGet, access.ListenBucketNotification, effects{Reveals: access.Settings}, onBucket),
	forClients(protocol.PathFeedReader, (*API).feedReader, access.PutBucketNotification, effects{Changes: access.Settings}, needsOfFeedReader),
	forOperators(protocol.PathWebhookSet, (*API).webhookSet, operates),
	forOperators(protocol.PathWebhookRemove, (*API).webhookRemove, operates),
	forOperators(protocol.PathWebhookSkip, (*API).webhookSkip, operates),
	forOperators(protocol.PathWebhookList, (*API).webhookList, inspects),

	// Endpoints for snapshots and history. Point-in-time lookups and listings use the regular endpoints, with a
	// metadata version in the request.
	forClients(protocol.PathSnapshotCreate, (*API).snapshotCreate, access.CreateSnapshot, effects{Changes: access.Snapshots}, needsOfSnapshotCreate),
	forClients(protocol.PathSnapshotDelete, (*API).snapshotDelete, access.DeleteSnapshot, effects{Changes: access.Snapshots}, needsOfSnapshotDelete),
	forClients(protocol.PathSnapshotList, (*API).snapshotList, access.ListSnapshots, effects{Reveals: access.Snapshots}, onPastOfBucket),
	forClients(protocol.PathPastCopy, (*API).copyPast, access.ReadPast,
		effects{Reveals: access.Names, MayChange: access.Content | access.Buckets | access.Snapshots}, needsOfCopyPast),
	forClients(protocol.PathRestorePreview, (*API).previewRestore, access.ReadPast, effects{Reveals: access.Names}, needsOfRestorePreview),
	forClients(protocol.PathUndo, (*API).undo, access.ReadPast,
		effects{Reveals: access.Names, MayChange: access.Content | access.Snapshots}, needsOfCopyPast),
	forClients(protocol.PathUndoPreview, (*API).previewRestore, access.ReadPast, effects{Reveals: access.Names}, needsOfRestorePreview, checkUndoPreview),
	forClients(protocol.PathPastVersion, (*API).pastVersion, access.ListSnapshots, effects{Reveals: access.Snapshots}, onPastOfBucket),

	// Background jobs on all objects under a prefix. A client can see and cancel the jobs that it would be allowed to
	// start (removeForeignJobs).
	forClients(protocol.PathPrefixDelete, (*API).prefixDelete, access.DeleteObject, effects{Changes: access.Content}, onPrefix),
	forClients(protocol.PathPrefixCopy, (*API).prefixCopy, access.PutObject, effects{Changes: access.Content}, needsOfPrefixCopy),
	forClients(protocol.PathPrefixCheck, (*API).prefixCheck, access.ListBucket, effects{Reveals: access.Names | access.Settings}, needsOfPrefixCheck),
	forClients(protocol.PathPrefixList, (*API).prefixList, access.Connect, effects{MayReveal: access.Names}, nil),
	forClients(protocol.PathPrefixCancel, (*API).prefixCancel, access.Connect, effects{MayChange: access.Content | access.Snapshots}, nil),

	// Endpoints for staged uploads and blocks. Most of these requests name no object; the commit that follows does.
	forClients(protocol.PathUploadCreate, (*API).uploadCreate, access.PutObject, effects{Changes: access.Sessions}, needsOfUploadCreate),
	forClients(protocol.PathUploadAppend, (*API).uploadAppend, access.PutObject, effects{Changes: access.Sessions}, needsOfUploadAppend),
	forClients(protocol.PathUploadCopy, (*API).uploadCopy, access.GetObject, effects{Reveals: access.Content, Changes: access.Sessions}, needsOfUploadCopy),
	forClients(protocol.PathUploadAbort, (*API).uploadAbort, access.PutObject, effects{Changes: access.Sessions}, nil),
	forClients(protocol.PathPrepare, (*API).prepare, access.PutObject, effects{Reveals: access.Servers | access.Sessions}, nil),
	forClients(protocol.PathClaims, (*API).claims, access.PutObject, effects{Changes: access.Sessions}, nil),
	forClients(protocol.PathReport, (*API).report, access.GetObject, effects{Changes: access.Sessions}, nil),

	// Block holds, which protect running reads and puts from garbage collection.
	forClients(protocol.PathHold, (*API).hold, access.GetObject, effects{Changes: access.Sessions}, needsOfHold),
	forClients(protocol.PathHoldRelease, (*API).holdRelease, access.Connect, effects{Changes: access.Sessions}, nil),

	// Every client needs these to discover the servers, and to make retries idempotent.
	forClients(protocol.PathSessionOpen, (*API).sessionOpen, access.Connect, effects{Changes: access.Sessions}, nil),
	forClients(protocol.PathSessionClose, (*API).sessionClose, access.Connect, effects{Changes: access.Sessions}, nil),
	forClients(protocol.PathClusterStatus, (*API).status, access.Connect, effects{Reveals: access.Servers}, nil),
	forClients(protocol.PathLayout, (*API).layout, access.Connect, effects{Reveals: access.Servers}, nil),

	// These endpoints are for operators only, because they reveal all clients' object names, block hashes and sessions.
	forOperators(protocol.PathBlockInfo, (*API).blockInfo, inspects),
	forOperators(protocol.PathBlockList, (*API).blockList, inspects),
	forOperators(protocol.PathContents, (*API).contents, inspects),
	forOperators(protocol.PathReferences, (*API).references, inspects),
	forOperators(protocol.PathFingerprints, (*API).fingerprints, inspects, checkNotMoving),
	forOperators(protocol.PathAudit, (*API).audit, inspects, checkAuditKinds),
	forOperators(protocol.PathExplain, (*API).explainBlock, inspects),
	forOperators(protocol.PathDamaged, (*API).damaged, inspects),
	forOperators(protocol.PathFindings, (*API).findings, inspects),

	// The leader's background work.
	forOperators(protocol.PathWorkList, (*API).workList, inspects),
	forOperators(protocol.PathWorkRetry, (*API).workRetry, operates),
	forOperators(protocol.PathWorkBackup, (*API).workBackup, operates),
	forOperators(protocol.PathWorkSet, (*API).workSet, operates, checkGrace),
	forOperators(protocol.PathWorkPlan, (*API).workPlan, inspects),

	// Endpoints that manage the membership and leadership of the metaservers' Raft group.
	forOperators(protocol.PathMemberList, (*API).memberList, inspects),
	forOperators(protocol.PathMemberRemove, (*API).memberRemove, operates),
	forOperators(protocol.PathMemberTransfer, (*API).memberTransfer, operates),

	// Blockservers, their layout and the jobs that move blocks.
	forBlockservers(protocol.PathNodeRegister, (*API).register, operates),
	forBlockservers(protocol.PathNodeConfirm, (*API).confirm, inspects),
	forBlockservers(protocol.PathNodeCaughtUp, (*API).nodeCaughtUp, inspects),
	forBlockservers(protocol.PathNodeKeys, (*API).nodeKeys, inspects),
	forBlockservers(protocol.PathRecipe, (*API).descriptor, inspects),
	forOperators(protocol.PathNodeList, inFleet((*fleet.Verbs).NodeList), inspects, checkNodeListLevel),
	forOperators(protocol.PathNodeStop, inFleet((*fleet.Verbs).NodeStop), inspects, checkStopRequest).alsoFor(trust.Block),
	forOperators(protocol.PathNodeSet, inFleet((*fleet.Verbs).NodeSet), operates),
	forOperators(protocol.PathNodeRemove, inFleet((*fleet.Verbs).NodeRemove), operates),
	forOperators(protocol.PathClusterSet, (*API).clusterSet, operates),
	forOperators(protocol.PathRedundancyPlan, (*API).redundancyPlan, inspects, checkNoDelegate),
	forMetaservers(protocol.PathLastResort, (*API).breakGlass, operates),
	forOperators(protocol.PathLayoutPlan, inFleet((*fleet.Verbs).LayoutPlan), inspects),
	forOperators(protocol.PathLayoutApply, inFleet((*fleet.Verbs).LayoutApply), operates),
	forOperators(protocol.PathLayoutHistory, inFleet((*fleet.Verbs).LayoutHistory), inspects),
	forOperators(protocol.PathJobList, inFleet((*fleet.Verbs).JobList), inspects),
	forOperators(protocol.PathJobCancel, inFleet((*fleet.Verbs).JobCancel), operates),

	// Users, groups, roles, named policies and providers.
	forManagers(protocol.PathIdentityPut, (*identity.Verbs).Put, managesIdentities),
	forManagers(protocol.PathIdentityGet, (*identity.Verbs).Get, readsIdentities),
	forManagers(protocol.PathIdentityList, (*identity.Verbs).List, readsIdentities),
	forManagers(protocol.PathIdentityDelete, (*identity.Verbs).Delete, managesIdentities),
	forManagers(protocol.PathSessionsRevoke, (*identity.Verbs).RevokeSessions, managesIdentities),
	forManagers(protocol.PathOwnerUsage, (*identity.Verbs).OwnerUsage, readsIdentities),
	forOperators(protocol.PathIdentitySettings, inIdentities((*identity.Verbs).Settings), operates),

	// Console sign-in. Only a signed-in person can manage their own keys (asSignedIn).
	forOperators(protocol.PathSignInList, (*API).signInList, inspects),
	forOperators(protocol.PathSignInBegin, (*API).signInBegin, inspects),
	forOperators(protocol.PathSignInFinish, (*API).signInFinish, operates),
	forClients(protocol.PathOwnKeyCreate, asSignedIn((*identity.Verbs).CreateOwnKey),
		access.Connect, effects{MayReveal: access.Identities, MayChange: access.Identities}, nil),
	forClients(protocol.PathOwnKeyList, asSignedIn((*identity.Verbs).ListOwnKeys), access.Connect, effects{MayReveal: access.Identities}, nil),
	forClients(protocol.PathOwnKeyRevoke, asSignedIn((*identity.Verbs).RevokeOwnKey), access.Connect, effects{MayChange: access.Identities}, nil),

	// Endpoints that manage access keys.
	forManagers(protocol.PathKeyCreate, (*identity.Verbs).CreateKey, managesIdentities),
	forOperators(protocol.PathKeyImport, inKeys((*keys.Verbs).Import), operates),
	forManagers(protocol.PathKeyList, (*identity.Verbs).ListKeys, readsIdentities),
	forManagers(protocol.PathKeyRotate, (*identity.Verbs).RotateKey, managesIdentities),
	forOperators(protocol.PathKeyCan, (*API).keyCan, inspects),
	forManagers(protocol.PathKeyRevoke, (*identity.Verbs).RevokeKey, managesIdentities),
	forManagers(protocol.PathKeySet, (*identity.Verbs).SetKey, managesIdentities),
	forOperators(protocol.PathKeySigning, (*API).refuseSigning, inspects),
	forOperators(protocol.PathKeyVerify, (*API).refuseVerify, inspects),
	// Replication to a second site. The first route is called at the source and needs the grant "secrets"; the others
	// are called at the second site.
	forClients(protocol.PathKeyExport, inKeys((*keys.Verbs).Export), access.Connect,
		effects{MayReveal: access.Cluster, MayChange: access.Cluster}, needsOfKeyExport),
	forOperators(protocol.PathKeyStandby, inKeys((*keys.Verbs).PutStandby), operates),
	forOperators(protocol.PathKeyStandbyList, inKeys((*keys.Verbs).ListStandby), inspects),
	forOperators(protocol.PathKeyPromote, inKeys((*keys.Verbs).Promote), operates),
	// These two serve gateways (authz_delegation.go).
	forClients(protocol.PathKeyTicket, (*API).keyTicket, access.Connect, effects{Reveals: access.Sessions, MayReveal: access.Cluster}, nil),
	forClients(protocol.PathKeyOwners, (*API).keyOwners, access.Connect, effects{MayReveal: access.Cluster}, nil),
	// Gateways poll this endpoint.
	forClients(protocol.PathRateLimits, (*API).rateLimits, access.Connect, effects{MayReveal: access.Cluster}, nil),
	// Any client may list the S3 gateways through this endpoint, but only gateways may use it to announce themselves.
	forClients(protocol.PathGateways, (*API).listGateways, access.Connect, effects{Reveals: access.Servers}, nil),
	// Only gateways may report their load, and only operators may see it.
	forClients(protocol.PathLoadReport, (*API).loadReport, access.Connect, effects{MayReveal: access.Cluster}, nil),
	forOperators(protocol.PathLoad, (*API).loadSum, inspects, checkNoDelegate),
	forOperators(protocol.PathLoadTrace, (*API).loadTrace, inspects, checkNoDelegate),
	// STS and IAM. Gateways forward them, and they run with the rights of the client's signature (sts_query.go).
	forClients(protocol.PathQuery, (*API).query, access.Connect, effects{MayReveal: access.Cluster, MayChange: access.Cluster}, nil),

	// Certificates. A renewal gives the client no new permissions.
	forClients(protocol.PathCertificateUpdate, (*API).updateCertificate, access.Connect, effects{Reveals: access.Sessions}, nil),
	forClients(protocol.PathCertificateHTTPS, (*API).issueHTTPS, access.Connect, effects{MayReveal: access.Cluster}, nil, checkHTTPSHosts),
	forOperators(protocol.PathCertificateRevoke, (*API).revokeCertificate, operates),
	forOperators(protocol.PathAuthorityReplace, (*API).replaceAuthority, operates),
}
