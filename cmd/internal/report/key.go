package report

import "github.com/ashlar/ashlar/protocol/pb"

// Key is what `ashlar key show -o json` prints.
type Key struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Endpoint is the URL of S3. Only `ashlar key create` sets it, if a gateway runs.
	Endpoint string `json:"endpoint,omitempty"`
	// Allow is what the key may do, as --allow takes it.
	Allow []string `json:"allow"`
	// Owner is missing for the default owner, and Policy if the key has none.
	Owner  string `json:"owner,omitempty"`
	Policy string `json:"policy,omitempty"`
	// Bindings has the owner of each named bucket that is bound to another owner than the key's.
	Bindings map[string]string `json:"bindings,omitempty"`
	// A key with a User has that user's rights, which Allow and Policy only limit.
	User     string `json:"user,omitempty"`
	Inactive bool   `json:"inactive,omitempty"`
	// UserDisabled means that the key is refused, because its user is disabled.
	UserDisabled bool `json:"user_disabled,omitempty"`
	// SelfMade marks a key that an OIDC user created. Such a key is Paused if the user has not signed in for too long.
	SelfMade bool `json:"self_made,omitempty"`
	Paused   bool `json:"paused,omitempty"`
	// Times are in milliseconds since 1970; 0 means never.
	CreatedUnixMs       int64 `json:"created_unix_ms"`
	UsedUnixMs          int64 `json:"used_unix_ms"`
	EndsUnixMs          int64 `json:"ends_unix_ms"`
	OldSecretEndsUnixMs int64 `json:"old_secret_ends_unix_ms"`
	Ended               bool  `json:"ended"`
	// Secret is set only when the key was made or rotated.
	Secret string `json:"secret,omitempty"`
}

// KeyOf converts the response of a metaserver.
func KeyOf(k *pb.KeyInfo, secret string) Key {
	var bindings map[string]string
	for _, b := range k.GetBindings().GetBuckets() {
		if bindings == nil {
			bindings = map[string]string{}
		}
		bindings[b.GetBucket()] = b.GetOwner()
	}
	return Key{
		ID: k.GetId(), Name: k.GetName(), CreatedUnixMs: k.GetCreatedUnixMs(), UsedUnixMs: k.GetUsedUnixMs(),
		EndsUnixMs: k.GetEndsUnixMs(), OldSecretEndsUnixMs: k.GetOldSecretEndsUnixMs(), Ended: k.GetEnded(), Secret: secret,
		Owner: k.GetOwner(), Policy: k.GetPolicy(), Allow: DescribeGrants(k.GetGrants()), Bindings: bindings,
		User: k.GetUser(), Inactive: k.GetInactive(), SelfMade: k.GetSelfMade(), Paused: k.GetPaused(), UserDisabled: k.GetUserDisabled(),
	}
}

// LiftedLimit is the warning to print when LiftsLimit returns true.
const LiftedLimit = "without grants and a policy, the key now has all rights of its user; revoke it if it should have none"

// LiftsLimit reports whether a change has removed the last grant or the policy of a user's key.
func LiftsLimit(change *pb.KeyImportAnswer) bool {
	isLimited := func(k *pb.KeyInfo) bool { return k.GetUser() != "" && (len(k.GetGrants()) > 0 || k.GetPolicy() != "") }
	return isLimited(change.GetBefore()) && !isLimited(change.GetKey())
}
