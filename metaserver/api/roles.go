package api

import (
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// operators are the roles that may change the cluster, and delete for good what is in the trash.
const operators = trust.Admin | trust.Meta

// Roles has the roles that may use each path of a client port with TLS. A path that takes an admin key
// takes an admin certificate too.
var Roles = trust.Table{
	protocol.PathNodeRegister: trust.Block,
	protocol.PathNodeKeys:     trust.Block,

	protocol.PathCommit:       trust.Anybody,
	protocol.PathLookup:       trust.Anybody,
	protocol.PathBatch:        trust.Anybody,
	protocol.PathList:         trust.Anybody,
	protocol.PathDelete:       trust.Anybody,
	protocol.PathUndelete:     trust.Anybody,
	protocol.PathUploadCreate: trust.Anybody,
	protocol.PathUploadAppend: trust.Anybody,
	protocol.PathUploadCopy:   trust.Anybody,
	protocol.PathUploadAbort:  trust.Anybody,
	protocol.PathSessionOpen:  trust.Anybody,
	protocol.PathSessionClose: trust.Anybody,
	protocol.PathPrepare:      trust.Anybody,
	protocol.PathPrefixDelete: trust.Anybody,
	protocol.PathPrefixCopy:   trust.Anybody,
	protocol.PathPrefixList:   trust.Anybody,
	protocol.PathPrefixCancel: trust.Anybody,

	// Clients report late copies and bad copies.
	protocol.PathClaims: trust.Anybody,
	protocol.PathReport: trust.Anybody,

	protocol.PathClusterStatus: trust.Anybody,
	protocol.PathLayout:        trust.Anybody,
	protocol.PathBucketGet:     trust.Anybody,
	protocol.PathTrashList:     trust.Anybody,

	// These show names, hashes and sessions of all clients.
	protocol.PathBlockInfo:     operators,
	protocol.PathBlockList:     operators,
	protocol.PathAudit:         operators,
	protocol.PathExplain:       operators,
	protocol.PathDamaged:       operators,
	protocol.PathFindings:      operators,
	protocol.PathWorkList:      operators,
	protocol.PathWorkPlan:      operators,
	protocol.PathMemberList:    operators,
	protocol.PathNodeList:      operators,
	protocol.PathNodeStop:      operators,
	protocol.PathLayoutPlan:    operators,
	protocol.PathLayoutHistory: operators,
	protocol.PathJobList:       operators,

	protocol.PathBucketSet:      operators,
	protocol.PathTrashEmpty:     operators,
	protocol.PathWorkRetry:      operators,
	protocol.PathWorkSet:        operators,
	protocol.PathMemberRemove:   operators,
	protocol.PathMemberTransfer: operators,
	protocol.PathNodeSet:        operators,
	protocol.PathNodeRemove:     operators,
	protocol.PathLayoutApply:    operators,
	protocol.PathJobCancel:      operators,
	protocol.PathKeyCreate:      operators,
	protocol.PathKeyList:        operators,
	protocol.PathKeyRotate:      operators,
	protocol.PathKeyRevoke:      operators,
	protocol.PathKeySigning:     operators,

	protocol.PathCertificateRevoke: operators,
	protocol.PathAuthorityReplace:  operators,
	protocol.PathCertificateUpdate: trust.Anybody,
}
