package s3event

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestWildcards(t *testing.T) {
	for _, c := range []struct {
		prefix, suffix, name string
		inMinIO, inS3        bool
	}{
		{"u/*/in/", "*.jpg", "u/1/2/in/x.jpg", true, false},
		{"u/*/in/", "*.jpg", "u/x/in/.jpg", true, false},
		{"u/*/in/", "*.jpg", "u/1/out/x.jpg", false, false},
		{"u/*/in/", "*.jpg", "u/*/in/*.jpg", true, true},
		{"*", "", "anything", true, false},
		{"", "a*c", "xaxc", true, false},
		{"", "a*c", "xaxcx", false, false},
		{"a?c", "", "aüc", true, false},
		{"a?c", "", "abbc", false, false},
		{"[a]*", "", "a", false, false},
		{"in/", ".jpg", "in/a.jpg", true, true},
		{strings.Repeat("*a", 500), "b", strings.Repeat("a", 1024), false, false},
	} {
		for arn, want := range map[string]bool{"arn:minio:sqs::a:webhook": c.inMinIO, "arn:aws:sqs:here:1:a": c.inS3, "": c.inS3} {
			rule := &pb.NotificationRule{Arn: arn, Prefix: c.prefix, Suffix: c.suffix, Events: []string{put}}
			if Selects(rule, nil, &pb.FeedEvent{Kind: pb.FeedKind_FEED_KIND_PUT, Name: c.name}) != want {
				t.Errorf("%v for %s is not %t", rule, c.name, want)
			}
		}
	}
}

func TestFormatsSelect(t *testing.T) {
	update := func(c pb.FeedChange) *pb.FeedEvent {
		return &pb.FeedEvent{Kind: pb.FeedKind_FEED_KIND_UPDATE, Changed: uint32(c)}
	}
	expiry := &pb.FeedEvent{Kind: pb.FeedKind_FEED_KIND_DELETE, Cause: pb.TrashCause_TRASH_CAUSE_EXPIRED}
	for _, c := range []struct {
		pattern       string
		event         *pb.FeedEvent
		inMinIO, inS3 bool
	}{
		{put, &pb.FeedEvent{Kind: pb.FeedKind_FEED_KIND_PUT, Copied: true}, false, false},
		{created, &pb.FeedEvent{Kind: pb.FeedKind_FEED_KIND_PUT, Copied: true}, true, true},
		{created, update(pb.FeedChange_FEED_CHANGE_TAGS), true, false},
		{created, update(pb.FeedChange_FEED_CHANGE_LEGAL_HOLD), true, false},
		{created, update(pb.FeedChange_FEED_CHANGE_ACL), false, false},
		{minioTagged, update(pb.FeedChange_FEED_CHANGE_TAGS), true, true},
		{tagged, update(pb.FeedChange_FEED_CHANGE_TAGS), true, true},
		{"s3:ObjectRemoved:*", expiry, true, false},
		{"s3:LifecycleExpiration:*", expiry, true, true},
		{"s3:ObjectAccessed:*", &pb.FeedEvent{Kind: pb.FeedKind_FEED_KIND_PUT}, false, false},
	} {
		rule := &pb.NotificationRule{Events: []string{c.pattern}}
		if Selects(rule, &pb.Webhook{MinioFormat: true}, c.event) != c.inMinIO || Selects(rule, &pb.Webhook{}, c.event) != c.inS3 {
			t.Errorf("%+v", c)
		}
	}
	if name := NewMinIORecord(Source{}, expiry).EventName; name != removed {
		t.Errorf("an expiry is %s", name)
	}
}

func TestCheckPatterns(t *testing.T) {
	for patterns, want := range map[string]string{
		"s3:ObjectCreated:* s3:ObjectRemoved:* s3:ObjectAccessed:*": "",
		copied:                          "",
		minioUntagged:                   "",
		"s3:ObjectAccessed:Get":         "reads are not reported",
		put + " s3:ObjectAccessed:Typo": "there is no event",
		copied + " " + posted:           "reported as puts",
	} {
		if err := CheckPatterns(strings.Fields(patterns)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", patterns, err)
		}
	}
}

func TestMinIORecord(t *testing.T) {
	e := &pb.FeedEvent{
		Version: &pb.Version{Generation: 1, Counter: 255}, Kind: pb.FeedKind_FEED_KIND_PUT, AtUnixMs: 1500, Name: "a b/c+.ogg", Size: 1, Etag: "ab", Key: "app", From: []byte{127, 0, 0, 1},
		UserMetadata: []*pb.Meta{{Key: "a_b", Value: "x"}},
	}
	got, err := json.Marshal(NewMinIORecord(Source{Bucket: "docs", Region: "here"}, e))
	const want = `{"eventVersion":"2.0","eventSource":"minio:s3","awsRegion":"","eventTime":"1970-01-01T00:00:01.500Z","eventName":"s3:ObjectCreated:Put",` +
		`"userIdentity":{"principalId":"app"},"requestParameters":{"principalId":"app","region":"","sourceIPAddress":"127.0.0.1"},"responseElements":{},` +
		`"s3":{"s3SchemaVersion":"1.0","configurationId":"Config","bucket":{"name":"docs","ownerIdentity":{"principalId":"ashlar"},"arn":"arn:aws:s3:::docs"},` +
		`"object":{"key":"a+b%2Fc%2B.ogg","size":1,"eTag":"ab","contentType":"binary/octet-stream","userMetadata":{"X-Amz-Meta-A_b":"x","content-type":"binary/octet-stream"},` +
		`"sequencer":"0000000100000000000000FF"}},"source":{"host":"127.0.0.1","port":"","userAgent":""}}`
	if err != nil || string(got) != want {
		t.Errorf("%s, %v", got, err)
	}
}
