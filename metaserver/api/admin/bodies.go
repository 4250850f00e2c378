package admin

import (
	"encoding/json"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Paths of the admin port. PathHello, PathBackup, PathTokenList, PathHealth, PathReady, PathMetrics,
// PathTargets and PathProfiles take GET, the others take POST.
const (
	PathHello         = "/v1/admin/hello"
	PathJoin          = "/v1/admin/join"
	PathAnnounce      = "/v1/admin/announce"
	PathMeet          = "/v1/admin/meet"
	PathTransfer      = "/v1/admin/transfer"
	PathSnapshot      = "/v1/admin/snapshot"
	PathRecount       = "/v1/admin/recount"
	PathCheck         = "/v1/admin/check"
	PathRemoveMember  = "/v1/admin/remove-member"
	PathGeneration    = "/v1/admin/start-generation"
	PathBackup        = "/v1/admin/backup"
	pathBackupParts   = "/v1/admin/backup-parts"
	PathAuthority     = "/v1/admin/make-authority"
	PathTakeAuthority = "/v1/admin/take-authority"
	PathRecoveryKey   = "/v1/admin/recovery-key"
	PathTokenCreate   = "/v1/admin/token/create"
	PathTokenList     = "/v1/admin/token/list"
	PathTokenRevoke   = "/v1/admin/token/revoke"
	PathHealth        = "/healthz"
	PathReady         = "/readyz"
	PathMetrics       = "/metrics"
	PathTargets       = "/metrics/targets"
	PathProfiles      = "/debug/pprof/"
)

// Hello is what a metaserver reports about itself and its group.
type Hello struct {
	Cluster protocol.ID `json:"cluster"`
	// Server is the responding member's id.
	Server string `json:"server"`
	// Leader and LeaderAdmin are the leader's id and admin address, empty while
	// they are not known.
	Leader      string `json:"leader"`
	LeaderAdmin string `json:"leader_admin"`
	// LeaderClient is the leader's client address.
	LeaderClient string `json:"leader_client,omitempty"`
	// Generation is the responding member's recovery generation, which a restore or forced quorum raises. It is 0 while
	// the member has no state.
	Generation uint32 `json:"generation"`
	// Authority is set if the member has the CA of its cluster in its folder.
	Authority bool `json:"authority,omitempty"`
	// Configuration is the index of the last entry in the member's log that changes the group.
	Configuration uint64 `json:"configuration,omitempty"`
	// Applied is the index of the last entry in the member's state.
	Applied uint64 `json:"applied,omitempty"`
	// FeatureLevel is the cluster's feature level (which kinds of log entries are enabled), as this member has applied
	// it.
	FeatureLevel uint32 `json:"feature_level,omitempty"`
	// SupportedLevel is the highest feature level of the member's release. Releases before 0.10 leave it out.
	SupportedLevel uint32 `json:"supported_level,omitempty"`
	// Encrypted says that backup files have to be encrypted (state.IsEncrypted). RecoveryPublicKey is the public half of
	// the recovery key, in hex; empty if the cluster has none. With FeatureLevel 0, Encrypted means that the member cannot tell.
	Encrypted         bool   `json:"encrypted,omitempty"`
	RecoveryPublicKey string `json:"recovery_public_key,omitempty"`
	// KeysRequired is set if the cluster admits no client without an access key.
	KeysRequired bool `json:"keys_required,omitempty"`
}

// Member is a metaserver and its addresses.
type Member struct {
	// ID is generated randomly, once for each data folder. The id of a removed member is never reused.
	ID            string `json:"id"`
	ClientAddress string `json:"client_address"`
	RaftAddress   string `json:"raft_address"`
	AdminAddress  string `json:"admin_address"`
	// FeatureLevel is the level that the member has marked its folder with.
	FeatureLevel uint32 `json:"feature_level"`
	// Machine labels the host that the member runs on, or is empty.
	Machine string `json:"machine,omitempty"`
	// Encryption and RecoveryKey describe the encryption at rest of the member's data folder (see pb.FolderEncryption).
	Encryption  pb.EncryptionState `json:"encryption,omitempty"`
	RecoveryKey string             `json:"recovery_key,omitempty"`
	// RootKeyOnDisk mirrors the field of pb.FolderEncryption for the member's data folder.
	RootKeyOnDisk bool `json:"root_key_on_disk,omitempty"`
	// AccessFlags are the member's flags that decide access.
	AccessFlags *pb.AccessFlags `json:"access_flags,omitempty"`
	// Zone is the member's failure domain, or is empty.
	Zone string `json:"zone,omitempty"`
}

// Meeting is the response to a member that has reported its addresses.
type Meeting struct {
	Hello
	// RaftAddress is the Raft address of the responding member. Met maps member ids to Raft addresses, for this member
	// and for those that it has found at an address that differs from the log's.
	RaftAddress string            `json:"raft_address"`
	Met         map[string]string `json:"met"`
}

// RemoveMember names the metaserver to remove.
type RemoveMember struct {
	ID string `json:"id"`
}

// StartGeneration requests a new recovery generation: the epoch part of version numbers, raised after a restore.
type StartGeneration struct {
	// Generation is the recovery generation (epoch) to start. 0 means one above the highest so far.
	Generation uint32 `json:"generation"`
	// IfMet, if set, is a precondition: the request fails with Changed unless this is the highest recovery generation
	// that the cluster has seen.
	IfMet *uint32 `json:"if_met,omitempty"`
	// ReplaceRunningCluster starts the recovery generation even if another Raft group with this cluster's id has a
	// leader.
	ReplaceRunningCluster bool `json:"replace_running_cluster,omitempty"`
	// AcceptLoss starts it even if a blockserver has a backup that is newer than the metadata, or does not respond.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

// Generation answers StartGeneration.
type Generation struct {
	By string `json:"by"`
	// Generation is the recovery generation (epoch) that was started. Met is the highest one seen before the request.
	Generation uint32 `json:"generation"`
	Met        uint32 `json:"met"`
}

// NewAuthority has the CA that replaces the current one, with its key.
type NewAuthority struct {
	Authority string `json:"authority"`
}

// NewRecoveryKey has the public half of a new recovery key. JSON has it in base64.
type NewRecoveryKey struct {
	PublicKey []byte `json:"public_key"`
}

// NewToken asks for a join token.
type NewToken struct {
	// Role is the role of the certificates that are issued in exchange for the join token.
	Role string `json:"role"`
	// KeepMs is for how many milliseconds the token is valid.
	KeepMs uint64 `json:"keep_ms"`
	// Uses is how many certificates can be obtained with the join token.
	Uses uint32 `json:"uses"`
	// EndsWithKey ties the token to the admin key that the request presents, even if the certificate alone would
	// authorize the request. Revoking that key then revokes the token.
	EndsWithKey bool `json:"ends_with_key,omitempty"`
}

// CreatedToken has a new join token. Nobody can read its text later.
type CreatedToken struct {
	ID    string `json:"id"`
	Token string `json:"token"`
}

// Token describes a join token without its secret.
type Token struct {
	ID   string `json:"id"`
	Role string `json:"role"`
	Uses uint32 `json:"uses"`
	Used int    `json:"used"`
	// Until is when the token expires.
	Until time.Time `json:"until"`
}

// Tokens lists join tokens.
type Tokens struct {
	Tokens []Token `json:"tokens"`
}

// RevokeToken names the join token to revoke.
type RevokeToken struct {
	ID string `json:"id"`
}

// Done responds to a request that returns no data.
type Done struct {
	// By is the id of the member that carried out the request.
	By string `json:"by"`
}

// Recount compares the counters that every command updates with a new count of all rows.
type Recount struct {
	By string `json:"by"`
	// Drift is set if the counters and the new count differ.
	Drift bool `json:"drift"`
	// Broken is the first broken invariant, empty if all hold.
	Broken    string          `json:"broken"`
	Kept      json.RawMessage `json:"kept"`
	Recounted json.RawMessage `json:"recounted"`
	// LeftOut names the invariants after the broken one. They rely on it, so they were not checked.
	LeftOut []string `json:"left_out,omitempty"`
}

// problem is the body of an error, as on the client port (RFC 9457).
type problem struct {
	Type   string `json:"type"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Kind   string `json:"kind"`
	Detail string `json:"detail,omitempty"`
	Leader string `json:"leader,omitempty"`
}
