package apply

import "github.com/ashlar/ashlar/client"

// checkLock refuses settings that conflict with object lock, which cannot be undone, or that require object lock when
// it is off.
func (b wantedBucket) checkLock() error {
	lock, period, versioning := findWanted(b.settings, "lock"), findWanted(b.settings, "retention"), findWanted(b.settings, "versioning")
	switch {
	case lock.text != "true" && period.text != "" && period.text != none:
		return period.at.errorf("a default retention needs lock: true")
	case lock.text == "true" && versioning.text != "" && versioning.text != client.VersioningEnabled.String():
		return versioning.at.errorf("lock: true needs versioning: %s", client.VersioningEnabled)
	}
	return nil
}
