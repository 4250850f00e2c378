package apply

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/retention"
)

// ParseRetention reads a default retention: none, or a mode with days or years.
func ParseRetention(text string) (d client.DefaultRetention, err error) {
	mode, period, _ := strings.Cut(strings.ToLower(text), ":")
	if days, found := strings.CutSuffix(period, "d"); found {
		d.Days, _ = strconv.Atoi(days)
	} else if years, found := strings.CutSuffix(period, "y"); found {
		d.Years, _ = strconv.Atoi(years)
	}
	if d.Mode.UnmarshalText([]byte(mode)) != nil || d.Check() != nil || !strings.EqualFold(d.String(), text) {
		return d, fmt.Errorf("a mode with days or years, as in compliance:30d or governance:1y, of at most %d years, or none; not %s", retention.MaxYears, protocol.Quote(text))
	}
	return d, nil
}

func (b bucket) objectLock(ctx context.Context) (bool, error) {
	present, err := b.client.Bucket(ctx, b.name)
	return present.ObjectLock, err
}

func (b bucket) setObjectLock(ctx context.Context, _ bool) error {
	return b.Change(ctx, client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true})
}

func (b bucket) refuseUnlocking(_ context.Context, _, next bool) (string, error) {
	if next {
		return "", nil
	}
	return "object lock cannot be turned off; `retention: none` ends the locking of new versions", nil
}

func (b bucket) retention(ctx context.Context) (client.DefaultRetention, error) {
	present, err := b.client.Bucket(ctx, b.name)
	return present.DefaultRetention, err
}

func (b bucket) setRetention(ctx context.Context, d client.DefaultRetention) error {
	return b.Change(ctx, client.BucketChange{DefaultRetention: &d})
}

// checkLock refuses settings that would fail after object lock, which cannot be undone, or without it.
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
