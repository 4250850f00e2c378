package s3event

import (
	"encoding/json"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestNames(t *testing.T) {
	const stores, deletes, updates = pb.FeedKind_FEED_KIND_PUT, pb.FeedKind_FEED_KIND_DELETE, pb.FeedKind_FEED_KIND_UPDATE
	for _, c := range []struct {
		want  string
		event *pb.FeedEvent
	}{
		{put, &pb.FeedEvent{Kind: stores, Etag: "ab-blake3"}},
		{completed, &pb.FeedEvent{Kind: stores, Etag: "ab-12"}},
		{copied, &pb.FeedEvent{Kind: stores, Etag: "ab-12", Copied: true}},
		{removed, &pb.FeedEvent{Kind: deletes}},
		{removed, &pb.FeedEvent{Kind: pb.FeedKind_FEED_KIND_DELETE_VERSION, DeleteMarker: true}},
		{marked, &pb.FeedEvent{Kind: deletes, DeleteMarker: true}},
		{expired, &pb.FeedEvent{Kind: deletes, Cause: pb.TrashCause_TRASH_CAUSE_EXPIRED}},
		{expiryMarked, &pb.FeedEvent{Kind: deletes, DeleteMarker: true, Cause: pb.TrashCause_TRASH_CAUSE_EXPIRED}},
		{tagged, &pb.FeedEvent{Kind: updates, Changed: 1, Etag: "ab-12"}},
		{untagged, &pb.FeedEvent{Kind: updates, Changed: 3}},
		{aclPut, &pb.FeedEvent{Kind: updates, Changed: 4}},
		{retention, &pb.FeedEvent{Kind: updates, Changed: 8}},
		{legalHold, &pb.FeedEvent{Kind: updates, Changed: 16}},
	} {
		if got := Name(c.event); got != c.want || !IsKnown(got) {
			t.Errorf("%v is %s, not %s", c.event, got, c.want)
		}
	}
	if !Matches("s3:ObjectCreated:*", completed) || Matches("s3:ObjectCreated:*", retention) || Matches("s3:ObjectRemoved:*", expired) || IsKnown("s3:Object:*") || IsKnown("") {
		t.Error("a pattern selects other events than in S3")
	}
}

func TestRecord(t *testing.T) {
	e := &pb.FeedEvent{
		Version: &pb.Version{Generation: 1, Counter: 255}, Kind: pb.FeedKind_FEED_KIND_PUT, AtUnixMs: 1500, Name: "a b/ü+%2F", VersionId: "v1.255", Etag: "ab", Key: "app", From: []byte{127, 0, 0, 1},
	}
	got, err := json.Marshal(Message{[]Record{NewRecord(Source{Bucket: "docs", Region: "here", Configuration: "rule"}, e)}})
	const want = `{"Records":[{"eventVersion":"2.3","eventSource":"aws:s3","awsRegion":"here","eventTime":"1970-01-01T00:00:01.500Z","eventName":"ObjectCreated:Put",` +
		`"userIdentity":{"principalId":"app"},"requestParameters":{"sourceIPAddress":"127.0.0.1"},"responseElements":{},"s3":{"s3SchemaVersion":"1.0","configurationId":"rule",` +
		`"bucket":{"name":"docs","ownerIdentity":{"principalId":"ashlar"},"arn":"arn:aws:s3:::docs"},` +
		`"object":{"key":"a+b/%C3%BC%2B%252F","size":0,"eTag":"ab","versionId":"v1.255","sequencer":"0000000100000000000000FF"}}}]}`
	if err != nil || string(got) != want {
		t.Errorf("%s, %v", got, err)
	}
}
