package state_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// lifecycleVerbs are `ruled`, which creates a bucket with one lifecycle rule, `retag NAME tags=KEY=VALUE`, and
// `expiry NAME@VERSION...`, whose versions are those of the puts.
func (s *scenario) lifecycleVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"ruled": s.buildRuledBucket,
		"retag": func(a *arguments) *record.Command {
			return setAttributesCommand(parseBucket(a), a.word(0), &pb.AttributeChange{ReplaceTags: true, Tags: tagsPB(a.list("tags")...)})
		},
		"expiry": func(a *arguments) *record.Command {
			q := &record.Expire{Bucket: parseBucket(a)}
			for _, word := range a.words {
				name, version, _ := strings.Cut(word, "@")
				q.Items = append(q.Items, &record.ExpireItem{Name: name, First: versionPB(s.parseVersion(version))})
			}
			return expireCommand(q)
		},
	}
}

// buildRuledBucket reads date= and the sender's clock sent= in milliseconds.
func (s *scenario) buildRuledBucket(a *arguments) *record.Command {
	r := lifecycle.Rule{
		Days: int64(a.number("days", 0)), NoncurrentDays: int64(a.number("noncurrent", 0)), NewerVersions: int64(a.number("newer", 0)), ExpiredMarkers: a.text("markers") == "yes",
	}
	if date := a.number("date", 0); date > 0 {
		r.Date = time.UnixMilli(int64(date))
	}
	for _, t := range tagsPB(a.list("tags")...).Tags {
		r.Tags = append(r.Tags, lifecycle.Tag{Key: t.Key, Value: t.Value})
	}
	change := changeOfRules(s.m.tb, int64(a.number("sent", 0)), r)
	if a.text("versioning") == "yes" {
		change.Versioning = pb.Versioning_VERSIONING_ENABLED
	}
	return createBucketCommand(parseBucket(a), change)
}

func changeOfRules(tb testing.TB, sentUnixMs int64, rules ...lifecycle.Rule) *pb.BucketChange {
	tb.Helper()
	value, err := lifecycle.Encode(lifecycle.Config{Rules: rules}, time.UnixMilli(sentUnixMs))
	if err != nil {
		tb.Fatal(err)
	}
	return changeOfSettings(&pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: value})
}

func expireCommand(q *record.Expire) *record.Command {
	return &record.Command{Body: &record.Command_Expire{Expire: q}}
}

func actionWord(a pb.ExpiryAction) string {
	return strings.ToLower(strings.TrimPrefix(a.String(), "EXPIRY_ACTION_"))
}
