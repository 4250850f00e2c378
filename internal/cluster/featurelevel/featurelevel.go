// Package featurelevel says how a cluster reaches a feature level, in the same words for servers and clients. Levels up
// to 5 rise when all metaservers are upgraded, and later ones when the upgrade is finalized.
package featurelevel

import "github.com/ashlar/ashlar/protocol"

// Automatic is the highest level that a cluster enters as soon as all its metaservers support it. A higher one waits
// until the upgrade is finalized, so that the servers can go back to the release that they came from. It does not rise
// with new releases, because a cluster may skip one.
const Automatic = 5

// Check returns an error of the kind Unsupported, with the next step, if current is below needed. what is the subject of
// "needs", such as "a quota".
func Check(what string, needed, current uint32) error {
	if current >= needed {
		return nil
	}
	next := "upgrade all servers, then run `ashlar cluster upgrade finalize`, after which they cannot go back to the previous release"
	if needed <= Automatic {
		next = "the level rises automatically once every metaserver runs a build that knows it; upgrade the others, or remove those that are gone"
	}
	return protocol.Errorf(protocol.Unsupported, "%s needs feature level %d and the cluster is at %d: %s", what, needed, current, next)
}
