package protocol

// Names of HTTP headers. Every response has HeaderCluster and HeaderRequest. A request
// that names another cluster is refused with WrongCluster.
const (
	// HeaderCluster carries the cluster's ID. A request may leave it out, as curl and a
	// client's first request do. A response always has it once the server knows its
	// cluster. A client that names the cluster checks the hashes of compressed blocks itself.
	HeaderCluster = "Ashlar-Cluster"
	// HeaderGeneration carries the recovery generation, which a restore or forced quorum raises. In a metaserver's
	// response it is the metaserver's own. In a request it is the highest that the client has seen. A metaserver with a
	// lower one refuses the request: it lags behind, or the cluster has continued without it.
	HeaderGeneration = "Ashlar-Generation"
	// HeaderAuthorities is in a response if the client should get a new certificate, because the
	// cluster has replaced its CA. Its value is the hash of the current authorities.
	HeaderAuthorities = "Ashlar-Authorities"
	// HeaderRequest carries a request id of up to 64 printable ASCII bytes. The client
	// chooses it, or else the server; the response repeats it.
	HeaderRequest = "Ashlar-Request"
	// HeaderVersion carries a Version. In a request to store a block, it is the version that the write acknowledgement
	// will have. In a response, it is the version of the stored copy.
	HeaderVersion = "Ashlar-Version"
	// HeaderPlainSize carries the uncompressed length of a block.
	HeaderPlainSize = "Ashlar-Plain-Size"
	// HeaderKind repeats the name of an error's kind, for responses without a body (HEAD).
	HeaderKind = "Ashlar-Kind"
	// HeaderNode carries the blockserver's number.
	HeaderNode = "Ashlar-Node"
	// HeaderPass carries a client's block access token (access.Pass) to a blockserver, in base64 for URLs.
	HeaderPass = "Ashlar-Pass"
	// HeaderOwnFile, with any value, asks a blockserver for its local copy of a block only, without reconstruction from
	// other shards. With zstd, the server sends the stored frames regardless of their window size.
	HeaderOwnFile = "Ashlar-Own-File"
	// HeaderAvoid has the addresses of slow nodes, separated by commas. A degraded read uses them only if it must.
	HeaderAvoid = "Ashlar-Avoid"
	// HeaderWarm, with any value, asks a blockserver to keep a new block in the page cache, because readers prefer this copy.
	HeaderWarm = "Ashlar-Warm"
	// HeaderForm, with any value, asks a blockserver to include in its write acknowledgement the checksum of the stored
	// encoding (Form) of the file that it has after the store.
	HeaderForm = "Ashlar-Form"
	// HeaderShard, with HeaderForm, asks a blockserver to include in its write acknowledgement the checksum used to
	// verify a stripe's parity. The value is "data", "parity", or "raw" for data whose encoding checksum (Form) is
	// derived from its hash.
	HeaderShard = "Ashlar-Shard"
	// HeaderOrder carries an ID with the PUT of a backup Manifest. The blockserver uses it to have the leading
	// metaserver confirm the request.
	HeaderOrder = "Ashlar-Order"
)

// Media types of bodies.
const (
	TypeProtobuf = "application/x-protobuf"
	TypeJSON     = "application/json"
	TypeProblem  = "application/problem+json"
	TypeBytes    = "application/octet-stream"
)

// MaxRequestID bounds a request id, in bytes.
const MaxRequestID = 64

// PathFailure is a path of metaservers and blockservers; POST. With it a client has the server log that the operation in
// HeaderRequest has failed, with the error in HeaderKind.
const PathFailure = "/v1/failure"

// Paths of a blockserver. A block's own path is PathBlocks + "/" + 64 digits.
const (
	PathBlocks    = "/v1/blocks"
	PathTouch     = "/v1/touch"
	PathOrders    = "/v1/orders"
	PathInventory = "/v1/inventory"
	PathStatus    = "/v1/status"
	// PathDiskForget declares that a missing disk will not return; POST.
	PathDiskForget = "/v1/disk/forget"
	// PathNewCertificate makes a blockserver get a certificate for a new key; POST.
	PathNewCertificate = "/v1/new-certificate"
	// PathDiskDrain empties a working disk onto the node's other disks, and removes it; POST.
	PathDiskDrain = "/v1/disk/drain"
	// PathFirstLock tells a blockserver that the cluster has had object lock; POST.
	PathFirstLock = "/v1/first-lock"
	// PathMetadata + "/" + a slot number, from 0, is the Manifest of a metadata backup;
	// GET and PUT.
	PathMetadata = "/v1/metadata"
)

// Paths of a metaserver's client port; all take POST.
const (
	PathLayout           = "/v1/layout"
	PathPrepare          = "/v1/prepare"
	PathSessionOpen      = "/v1/session/open"
	PathSessionClose     = "/v1/session/close"
	PathCommit           = "/v1/commit"
	PathUploadCreate     = "/v1/upload/create"
	PathUploadAppend     = "/v1/upload/append"
	PathUploadCopy       = "/v1/upload/copy"
	PathUploadAbort      = "/v1/upload/abort"
	PathHold             = "/v1/hold"
	PathHoldRelease      = "/v1/hold/release"
	PathLookup           = "/v1/lookup"
	PathList             = "/v1/list"
	PathFind             = "/v1/find"
	PathDelete           = "/v1/delete"
	PathVersionList      = "/v1/version/list"
	PathVersionDelete    = "/v1/version/delete"
	PathUndelete         = "/v1/undelete"
	PathUsageGet         = "/v1/usage/get"
	PathUsageList        = "/v1/usage/list"
	PathQuotaCheck       = "/v1/quota/check"
	PathOwnerUsage       = "/v1/usage/owners"
	PathRateLimits       = "/v1/limit/rates"
	PathFeedRead         = "/v1/feed/read"
	PathFeedGet          = "/v1/feed/get"
	PathFeedReader       = "/v1/feed/reader"
	PathWebhookSet       = "/v1/webhook/set"
	PathWebhookRemove    = "/v1/webhook/remove"
	PathWebhookSkip      = "/v1/webhook/skip"
	PathWebhookList      = "/v1/webhook/list"
	PathTrashList        = "/v1/trash/list"
	PathTrashEmpty       = "/v1/trash/empty"
	PathSnapshotCreate   = "/v1/snapshot/create"
	PathSnapshotDelete   = "/v1/snapshot/delete"
	PathSnapshotList     = "/v1/snapshot/list"
	PathPastVersion      = "/v1/past/version"
	PathPastCopy         = "/v1/past/copy"
	PathRestorePreview   = "/v1/past/preview"
	PathUndo             = "/v1/undo"
	PathUndoPreview      = "/v1/undo/preview"
	PathBucketSet        = "/v1/bucket/set"
	PathBucketGet        = "/v1/bucket/get"
	PathBucketCreate     = "/v1/bucket/create"
	PathBucketFork       = "/v1/bucket/fork"
	PathBucketUpdate     = "/v1/bucket/update"
	PathBucketDelete     = "/v1/bucket/delete"
	PathBucketList       = "/v1/bucket/list"
	PathBucketAdopt      = "/v1/bucket/adopt"
	PathLifecyclePreview = "/v1/lifecycle/preview"
	PathAttributes       = "/v1/attributes"
	PathLock             = "/v1/lock"
	PathImport           = "/v1/import"
	PathCursorList       = "/v1/import/cursors"
	PathClaims           = "/v1/claims"
	PathReport           = "/v1/report"
	PathBlockInfo        = "/v1/block"
	PathBlockList        = "/v1/block/list"
	PathRecipe           = "/v1/block/recipe"
	PathNodeRegister     = "/v1/node/register"
	PathNodeConfirm      = "/v1/node/confirm"
	PathNodeCaughtUp     = "/v1/node/caught-up"
	PathNodeKeys         = "/v1/node/keys"
	PathClusterStatus    = "/v1/status"
	PathClusterSet       = "/v1/cluster/set"
	PathRedundancyPlan   = "/v1/redundancy/plan"
	PathLastResort       = "/v1/cluster/last-resort"
	PathExplain          = "/v1/explain"
	PathWorkList         = "/v1/work/list"
	PathWorkBackup       = "/v1/work/backup"
	PathWorkRetry        = "/v1/work/retry"
	PathWorkSet          = "/v1/work/set"
	PathWorkPlan         = "/v1/work/plan"
	PathPrefixDelete     = "/v1/prefix/delete"
	PathPrefixCopy       = "/v1/prefix/copy"
	PathPrefixCheck      = "/v1/prefix/check"
	PathPrefixList       = "/v1/prefix/list"
	PathPrefixCancel     = "/v1/prefix/cancel"
	PathAudit            = "/v1/audit"
	PathNodeList         = "/v1/node/list"
	PathNodeStop         = "/v1/node/stop"
	PathNodeSet          = "/v1/node/set"
	PathNodeRemove       = "/v1/node/remove"
	PathLayoutPlan       = "/v1/layout/plan"
	PathLayoutApply      = "/v1/layout/apply"
	PathLayoutHistory    = "/v1/layout/history"
	PathJobList          = "/v1/job/list"
	PathJobCancel        = "/v1/job/cancel"
	// PathScrub changes how blockservers verify their files.
	PathScrub = "/v1/scrub"
	// PathContents lists the blocks of all objects, for `ashlar heal`.
	PathContents = "/v1/contents"
	// PathReferences lists the block references of a bucket, for `ashlar du --unique`.
	PathReferences = "/v1/references"
	// PathFingerprints returns fingerprints of ranges of names, with which `ashlar export` finds what has changed.
	PathFingerprints = "/v1/version/fingerprints"
	// PathDamaged lists the objects that cannot be read whole.
	PathDamaged = "/v1/damaged"
	// PathFindings lists what an operator should know about the cluster.
	PathFindings = "/v1/findings"

	PathMemberList     = "/v1/member/list"
	PathMemberRemove   = "/v1/member/remove"
	PathMemberTransfer = "/v1/member/transfer"

	// Paths for managing clients' access keys.
	PathKeyCreate  = "/v1/key/create"
	PathKeyImport  = "/v1/key/import"
	PathKeyList    = "/v1/key/list"
	PathKeyRotate  = "/v1/key/rotate"
	PathKeyRevoke  = "/v1/key/revoke"
	PathKeyTicket  = "/v1/key/ticket"
	PathKeyOwners  = "/v1/key/owners"
	PathKeySigning = "/v1/key/signing"
	PathKeyVerify  = "/v1/key/verify"
	// PathGateways takes the reports of S3 gateways, and lists them.
	PathGateways = "/v1/gateways"
	// PathLoadReport takes the request counts and trace lines of a gateway. PathLoad and PathLoadTrace return them to operators.
	PathLoadReport = "/v1/load/report"
	PathLoad       = "/v1/load"
	PathLoadTrace  = "/v1/load/trace"
	// PathKeyExport exports access keys to a replication site. That site uses the next three paths to store, list and
	// activate them.
	PathKeyExport      = "/v1/key/export"
	PathKeyStandby     = "/v1/key/standby"
	PathKeyStandbyList = "/v1/key/standby-list"
	PathKeyPromote     = "/v1/key/promote"
	// PathQuery forwards a request of STS or IAM.
	PathQuery = "/v1/query"
	// PathKeySet makes a key inactive, or active again.
	PathKeySet = "/v1/key/set"
	// Paths with which console users manage their own access keys.
	PathOwnKeyCreate = "/v1/own-key/create"
	PathOwnKeyList   = "/v1/own-key/list"
	PathOwnKeyRevoke = "/v1/own-key/revoke"
	// Paths for signing in to the console through an OIDC provider.
	PathSignInList   = "/v1/sign-in/list"
	PathSignInBegin  = "/v1/sign-in/begin"
	PathSignInFinish = "/v1/sign-in/finish"
	// PathKeyCan says whether a key may do something, and why.
	PathKeyCan = "/v1/key/can"

	// Paths for managing users, groups, roles, named policies and OIDC providers.
	PathIdentityPut      = "/v1/identity/put"
	PathIdentityGet      = "/v1/identity/get"
	PathIdentityList     = "/v1/identity/list"
	PathIdentityDelete   = "/v1/identity/delete"
	PathIdentitySettings = "/v1/identity/settings"
	// PathSessionsRevoke revokes temporary credentials and sign-ins.
	PathSessionsRevoke = "/v1/identity/revoke-sessions"

	// PathCertificateRevoke revokes a certificate before it expires.
	PathCertificateRevoke = "/v1/certificate/revoke"
	// PathCertificateUpdate reissues the certificate of the connection from the current CA.
	PathCertificateUpdate = "/v1/certificate/update"
	// PathCertificateHTTPS issues a certificate for the HTTPS port of an S3 gateway.
	PathCertificateHTTPS = "/v1/certificate/https"
	// PathAuthorityReplace makes a new CA for the certificates.
	PathAuthorityReplace = "/v1/authority/replace"

	// PathBatch takes several requests for PathCommit, or several for PathLookup.
	PathBatch = "/v1/batch"
)
