package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const kindWebsite = pb.SettingKind_SETTING_KIND_WEBSITE

func createWebsiteCommand() *record.Command {
	return createBucketCommand("site", changeOfSettings(&pb.BucketSetting{Kind: kindWebsite, Value: []byte(`{"IndexDocument":{"Suffix":"index.html"}}`)}))
}

func switchWebsiteCommand(snapshot string) *record.Command {
	return updateBucketCommand("site", &pb.BucketChange{WebsiteSwitch: &pb.WebsiteSwitch{Snapshot: snapshot}})
}

func rollBackWebsiteCommand() *record.Command {
	return updateBucketCommand("site", &pb.BucketChange{WebsiteSwitch: &pb.WebsiteSwitch{Back: true}})
}

func sampleWebsite() []*record.Command {
	return []*record.Command{
		createWebsiteCommand(), createSnapshotCommand("site", "one", nil), createSnapshotCommand("site", "two", nil),
		switchWebsiteCommand("one"), switchWebsiteCommand("two"), deleteSnapshotCommand("site", "two"), rollBackWebsiteCommand(),
	}
}

func sampleRowOfWebsite() sample {
	return sample{"row bucket with a website", &record.Bucket{WebsiteSnapshot: &pb.SnapshotRef{Name: "two"}, WebsiteHistory: []*pb.SnapshotRef{{Name: "one"}}}}
}

func newWebsiteTest(t *testing.T, snapshots ...string) bucketTest {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(4, 3)
	b.mustApply(createWebsiteCommand())
	for _, name := range snapshots {
		b.mustApply(createSnapshotCommand("site", name, nil))
	}
	return b
}

// wantSite applies a command, after which the website must be served from a snapshot.
func (b bucketTest) wantSite(c *record.Command, snapshot string) {
	b.tb.Helper()
	if got := b.mustApply(c).GetBucket().GetBucket().GetWebsiteSnapshot().GetName(); got != snapshot {
		b.tb.Fatalf("the website is served from %q, not from %q", got, snapshot)
	}
}

func TestWebsiteNeedsLevel4(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(3, 3)
	bucketTest{m}.refuses(protocol.Unsupported, createWebsiteCommand())
}

func TestWebsiteKeepsItsSnapshot(t *testing.T) {
	b := newWebsiteTest(t, "one", "two")
	b.refuses(protocol.NotFound, switchWebsiteCommand("three"))
	b.wantSite(switchWebsiteCommand("one"), "one")
	b.refuses(protocol.PreconditionFailed, deleteSnapshotCommand("site", "one"))
	b.wantSite(updateBucketCommand("site", changeOfSettings(&pb.BucketSetting{Kind: kindWebsite, Remove: true})), "one")
	b.wantSite(updateBucketCommand("site", changeOfSettings(&pb.BucketSetting{Kind: kindWebsite, Value: []byte("{}")})), "one")
	b.wantSite(switchWebsiteCommand("two"), "two")
	b.mustApply(deleteSnapshotCommand("site", "one"))
	b.wantSite(switchWebsiteCommand(""), "")
	b.mustApply(deleteSnapshotCommand("site", "two"))
}

func TestWebsiteRollsBack(t *testing.T) {
	b := newWebsiteTest(t, "good", "bad", "gone", "worse")
	b.wantSite(switchWebsiteCommand("good"), "good")
	b.refuses(protocol.PreconditionFailed, rollBackWebsiteCommand())
	b.wantSite(switchWebsiteCommand("bad"), "bad")
	b.wantSite(switchWebsiteCommand("bad"), "bad")
	b.wantSite(rollBackWebsiteCommand(), "good")
	b.wantSite(switchWebsiteCommand("gone"), "gone")
	b.wantSite(switchWebsiteCommand("worse"), "worse")
	b.mustApply(deleteSnapshotCommand("site", "gone"))
	b.mustApply(createSnapshotCommand("site", "gone", nil))
	b.wantSite(rollBackWebsiteCommand(), "good")

	for i := range protocol.MaxWebsiteRollbacks + 1 {
		b.mustApply(createSnapshotCommand("site", fmt.Sprint("s", i), nil))
		b.mustApply(switchWebsiteCommand(fmt.Sprint("s", i)))
	}
	for i := protocol.MaxWebsiteRollbacks - 1; i >= 0; i-- {
		b.wantSite(rollBackWebsiteCommand(), fmt.Sprint("s", i))
	}
	b.refuses(protocol.PreconditionFailed, rollBackWebsiteCommand())
}
