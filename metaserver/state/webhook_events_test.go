package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

const minioARN = "arn:minio:sqs::minio:webhook"

func minioWebhookCommand() *record.Command {
	c := putWebhookCommand("minio")
	c.GetPutWebhook().Target.MinioFormat = true
	return c
}

func minioRuleCommand(bucket, arn string) *record.Command {
	value, _ := (&pb.Notifications{Rules: []*pb.NotificationRule{{Webhook: "minio", Arn: arn, Suffix: "*.jpg", Events: []string{"s3:ObjectCreated:*"}}}}).MarshalVT()
	return updateBucketCommand(bucket, changeOfSettings(&pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_NOTIFICATIONS, Value: value}))
}

func copyWithMetadata(bucket string) *pb.CommitRequest {
	return &pb.CommitRequest{Bucket: bucket, Name: "in/a", Copied: true, UserMetadata: []*pb.Meta{
		{Key: "ashlar-mode", Value: "644"}, {Key: "room", Value: "7"}, {Key: "s3:etag", Value: "ab-2"}, {Key: "s3:expires", Value: "0"},
	}}
}

func TestEventsOfCopies(t *testing.T) {
	for level, want := range map[uint32][]string{
		3: {"in/a false", "in/b false", "in/a false", "out/b false"},
		4: {"in/a true room s3:expires", "in/b false", "in/a false", "out/b true"},
	} {
		b := bucketTest{newMachine(t)}
		b.bootstrapAt(level, 0)
		b.mustApply(createBucketCommand("docs", &pb.BucketChange{}))
		b.mustApply(minioWebhookCommand())
		b.mustApply(minioRuleCommand("docs", minioARN))
		q := &pb.FeedRequest{Bucket: "docs", After: versionPB(b.Version())}
		b.store(copyWithMetadata("docs"))
		b.store(&pb.CommitRequest{Bucket: "docs", Name: "in/b"})
		b.mustApply(removeObjectCommand("docs", "in/a"))
		job := b.mustApply(copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "docs", Prefix: "in/", ToBucket: "docs", ToPrefix: "out/"}))
		b.mustApply(copyStepCommand(state.VersionFromPB(job.Version), 10))

		page, err := state.ReadKeptFeed(b.table, q)
		var got []string
		for _, e := range page.GetEvents() {
			text := fmt.Sprint(e.Name, " ", e.Copied)
			for _, m := range e.UserMetadata {
				text += " " + m.Key
			}
			got = append(got, text)
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("level %d: %q, %v", level, got, err)
		}
		if page, err = state.ReadFeed(b.table, q); err != nil || page.Events[0].UserMetadata != nil {
			t.Errorf("level %d: a reader gets %v, %v", level, page, err)
		}
		if w, err := state.FindWebhook(b.table, "minio"); err != nil || w.Target.MinioFormat != (level == 4) {
			t.Errorf("level %d: the webhook is %v, %v", level, w, err)
		}
		if d, err := state.FindDeliveryToSend(b.table, "docs", "minio"); err != nil || d.RulesAt(b.Version())[0].Arn != minioARN {
			t.Errorf("level %d: the sender gets %v, %v", level, d, err)
		}
	}
}

// TestEventsKeepTheirARN: the ARN decides what a star means, so a change of it alone begins a new set of rules.
func TestEventsKeepTheirARN(t *testing.T) {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(4, 0)
	b.mustApply(createBucketCommand("docs", &pb.BucketChange{}))
	b.mustApply(minioWebhookCommand())
	b.mustApply(minioRuleCommand("docs", minioARN))
	waiting := b.store(&pb.CommitRequest{Bucket: "docs", Name: "a.jpg"})
	b.mustApply(minioRuleCommand("docs", ""))
	later := b.store(&pb.CommitRequest{Bucket: "docs", Name: "b.jpg"})
	d, err := state.FindDeliveryToSend(b.table, "docs", "minio")
	if err != nil || d.RulesAt(state.VersionFromPB(waiting))[0].Arn != minioARN || d.RulesAt(state.VersionFromPB(later))[0].Arn != "" {
		t.Errorf("%v, %v", d, err)
	}
}

func TestEventsWithoutRulesHaveNoMetadata(t *testing.T) {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(4, 0)
	b.mustApply(createBucketCommand("docs", &pb.BucketChange{FeedKeepMs: new(uint64(1000))}))
	q := &pb.FeedRequest{Bucket: "docs", After: versionPB(b.Version())}
	b.store(copyWithMetadata("docs"))
	if page, err := state.ReadKeptFeed(b.table, q); err != nil || !page.Events[0].Copied || page.Events[0].UserMetadata != nil {
		t.Errorf("%v, %v", page, err)
	}
}

func sampleEvents() []*record.Command {
	return []*record.Command{
		createBucketCommand("events", &pb.BucketChange{}), minioWebhookCommand(), minioRuleCommand("events", minioARN), commitCommand(copyWithMetadata("events")),
	}
}

func sampleRowsOfEvents() []sample {
	return []sample{
		{"row event of a copy", &record.FeedRow{Event: &pb.FeedEvent{Copied: true, UserMetadata: []*pb.Meta{{Key: "room", Value: "7"}}}}},
		{"row webhook with a format", &record.Webhook{Target: &pb.Webhook{MinioFormat: true}}},
	}
}
