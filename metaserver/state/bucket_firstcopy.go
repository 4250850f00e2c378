package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Imports and replications run outside the cluster, and may never come back. So their first copy into a bucket is a setting,
// which the entry that creates the bucket can store, and which stays until the copy or an operator removes it.

const kindFirstCopy = pb.SettingKind_SETTING_KIND_FIRST_COPY

var firstCopySetting = settingKind{kind: kindFirstCopy, name: "first-copy", maxSize: 128}

// guardFirstCopySetting refuses the setting below its feature level, with the same error kind as older releases.
func (a *applier) guardFirstCopySetting(c *record.Command) error {
	change := cmp.Or(c.GetCreateBucket().GetChange(), c.GetUpdateBucket().GetChange())
	if slices.ContainsFunc(change.GetSettings(), func(s *pb.BucketSetting) bool { return s.GetKind() == kindFirstCopy }) {
		return a.guardLevel(protocol.FirstCopyLevel)
	}
	return nil
}

func findFirstCopy(r Reader, bucket string) (*pb.BucketGap, error) {
	setting, err := BucketSetting(r, bucket, kindFirstCopy)
	if err != nil {
		return nil, err
	}
	command, wayOut := "import", "import --forget"
	if string(setting.GetValue()) == protocol.FirstCopyByReplicate {
		command, wayOut = "replicate", "replicate promote"
	}
	return &pb.BucketGap{Detail: fmt.Sprintf("the first copy into bucket %s is not finished; if `ashlar %s` is not running, an operator can repeat it, "+
		"or accept the bucket without the missing objects: `ashlar %s %[1]s`", bucket, command, wayOut)}, nil
}
