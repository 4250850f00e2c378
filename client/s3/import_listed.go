package s3

import (
	"maps"
	"net/url"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/s3/remote"
)

// spotCheckEvery is the interval at which a version's tags and lock are requested although the listing shows no change.
// MinIO silently lists no tags to a key that may not read them, and only such a request reveals that.
const spotCheckEvery = 1000

// isListedUnchanged reports whether the source's listing shows the tags and the lock that o has here. The listing only
// spares requests: every change is taken from a response about that one version.
func (b *bucketImport) isListedUnchanged(v remote.Version, o client.Object) bool {
	listed := v.Attributes
	if listed == nil || b.doubtsListing.Load() {
		return false
	}
	tags, err := url.ParseQuery(listed.Tags)
	if err != nil || !maps.EqualFunc(tags, o.Tags, func(there []string, here string) bool { return there[0] == here }) {
		return false
	}
	if b.locks && !isListedLock(listed, o.Lock) {
		return false
	}
	return b.unchanged.Add(1)%spotCheckEvery != 1
}

func isListedLock(listed *remote.Attributes, lock client.Lock) bool {
	if holds, known := legalHolds[listed.LegalHold]; holds != lock.LegalHold || !known && listed.LegalHold != "" {
		return false
	}
	if listed.Mode == "" {
		return lock.Mode == client.NoRetention
	}
	until, err := time.Parse(time.RFC3339, listed.RetainUntil)
	return err == nil && lockModes[listed.Mode] == lock.Mode && until.Equal(lock.Until)
}
