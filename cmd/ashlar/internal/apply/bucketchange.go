package apply

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// ParseBucketSetting adds a setting to change. name is that of its flag, and the error continues "--NAME is".
// It opens no file, and so it does not know the policy.
func ParseBucketSetting(name, text string, change *client.BucketChange) (err error) {
	switch name {
	case "trash":
		change.TrashKeep, err = pointTo(ParseTrash(text))
	case "copies":
		change.Redundancy, err = pointTo(ParseCopies(text))
	case "code":
		err = ParseCodeFlag(text, change)
	case "versioning":
		if change.Versioning, err = ParseVersioning(text); err == nil && change.Versioning == client.VersioningOff {
			err = errors.New("enabled or suspended; versioning cannot be turned off again")
		}
	case "quota":
		change.QuotaBytes, err = pointTo(ParseQuota(text))
	case "quota-objects":
		change.QuotaObjects, err = pointTo(ParseObjectQuota(text))
	case "block-size":
		change.BlockSize, err = pointTo(ParseBlockSize(text))
	case "feed":
		change.FeedKeep, err = pointTo(ParseFeed(text))
	case "snapshots":
		change.SnapshotSchedule, err = pointTo(ParseSchedule(text))
	case "owner":
		change.Owner, err = pointTo(ParseOwner(text))
	case "lock":
		if text != "true" {
			return errors.New("a switch without a value; object lock cannot be turned off")
		}
		change.ObjectLock, change.Versioning = true, cmp.Or(change.Versioning, client.VersioningEnabled)
	case "retention":
		change.DefaultRetention, err = pointTo(ParseRetention(text))
	default:
		err = fmt.Errorf("no setting of a bucket: %s", protocol.Quote(name))
	}
	return err
}

func pointTo[T any](value T, err error) (*T, error) { return &value, err }
