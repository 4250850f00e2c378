package web

import (
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The names of the access keys that a console creates: for a one-time link, for the sign-in with it, and for each
// presigned URL.
const (
	linkKeyName    = "console sign-in"
	sessionKeyName = "console session"
	ShareKeyName   = "shared-from-console"
)

// IsConsoleKey reports whether a console has made the key for a sign-in or a presigned URL. The name alone is not
// enough, because a lasting key could then hide behind it.
func IsConsoleKey(k *pb.KeyInfo) bool {
	var longest time.Duration
	switch k.GetName() {
	case linkKeyName, sessionKeyName:
		longest = SignInLifetime
	case ShareKeyName:
		longest = s3.MaxShare
	default:
		return false
	}
	const tolerance = time.Hour // for the difference between the leader's clock and ours
	return k.GetEndsUnixMs() != 0 && time.Until(time.UnixMilli(k.GetEndsUnixMs())) <= longest+tolerance
}
