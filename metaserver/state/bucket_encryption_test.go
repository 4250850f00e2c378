package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func createEncryptionCommand(algorithm string) *record.Command {
	value, _ := (&pb.BucketEncryption{Algorithm: algorithm, BucketKeyEnabled: true}).MarshalVT()
	return createBucketCommand("encrypted", &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_ENCRYPTION, Value: value}}})
}

func TestBucketEncryptionNeedsLevel4(t *testing.T) {
	for _, c := range []struct {
		level     uint32
		algorithm string
		want      protocol.Kind
	}{
		{3, "AES256", protocol.Unsupported},
		{4, "aws:kms", protocol.InvalidArgument},
		{4, "AES256", 0},
	} {
		m := newMachine(t)
		m.bootstrapAt(c.level, 3)
		if r := m.applyOne(createEncryptionCommand(c.algorithm)); protocol.Kind(r.Kind) != c.want {
			t.Errorf("%s at level %d: %v", c.algorithm, c.level, r)
		}
	}
}
