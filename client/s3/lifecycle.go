package s3

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	kindLifecycle = pb.SettingKind_SETTING_KIND_LIFECYCLE

	expirationHeader = "X-Amz-Expiration"
	// transitionHeader has lifecycle.Config.TransitionMinimum.
	transitionHeader = "X-Amz-Transition-Default-Minimum-Object-Size"

	// maxRulesWait bounds how long a response waits to fetch the lifecycle rules for its x-amz-expiration header.
	maxRulesWait = 20 * time.Second
	// clocksMemory is how long that header may miss an outage of the cluster, which postpones dates.
	clocksMemory = 10 * time.Minute

	oneDay = 24 * time.Hour
)

// bucketLifecycle has no encode, because putLifecycle also needs the request.
var bucketLifecycle = bucketSetting[lifecycle.Config]{
	kind: kindLifecycle,
	decode: func(value []byte) (lifecycle.Config, error) {
		rules, _, err := lifecycle.Decode(value)
		return rules, err
	},
}

func (q *request) getLifecycle() error {
	b, err := q.gateway.findBucket(q.ctx(), q.bucket, kindLifecycle)
	if err != nil {
		return err
	}
	rules, found, err := bucketLifecycle.of(b)
	if err == nil && !found {
		err = refuse("NoSuchLifecycleConfiguration", "the bucket has no lifecycle rules")
	}
	if err != nil {
		return err
	}
	q.showTransitionMinimum(rules)
	q.writeXML(http.StatusOK, inNamespace{lifecycleRoot, toLifecycleDocument(rules)})
	return nil
}

func (q *request) putLifecycle() error {
	var root element
	if err := q.requireSetting(&root); err != nil {
		return err
	}
	rules, err := readLifecycle(root)
	if err != nil {
		return err
	}
	rules.TransitionMinimum = first(q.http.Header, transitionHeader)
	sent := q.gateway.cfg.Now()
	if signed := q.signature.SignedAt(); !signed.IsZero() && signed.Before(sent) {
		sent = signed
	}
	value, err := lifecycle.Encode(rules, sent)
	if err == nil {
		err = q.changeBucket(withSettings(client.Setting{Kind: kindLifecycle, Value: value}))
	}
	if err != nil {
		return err
	}
	q.showTransitionMinimum(rules)
	q.response.WriteHeader(http.StatusOK)
	return nil
}

func (q *request) showTransitionMinimum(rules lifecycle.Config) {
	if q.response.Header().Set(transitionHeader, rules.TransitionMinimum); rules.TransitionMinimum == "" {
		q.response.Header().Set(transitionHeader, lifecycle.DefaultTransitionMinimum)
	}
}

// knownRules has a bucket's lifecycle rules, with the log version at which they were stored.
type knownRules struct {
	stored client.Version
	rules  lifecycle.Config
	clocks *pb.LifecycleClocks
	// asked is when the gateway has last tried to read them.
	asked time.Time
}

func readRules(ctx context.Context, c *client.Client, bucket string) (known knownRules, err error) {
	var ans pb.BucketGetAnswer
	if err := c.Ask(ctx, protocol.PathBucketGet, &pb.BucketGetRequest{
		Bucket: bucket, Level: pb.Level_LEVEL_LINEARIZABLE, Settings: []pb.SettingKind{kindLifecycle},
	}, &ans); err != nil {
		return known, err
	}
	known.stored, known.clocks = pbversion.From(ans.GetBucket().GetLifecycle()), ans.GetLifecycleClocks()
	for _, setting := range ans.GetBucket().GetSettings() {
		known.rules, _, err = lifecycle.Decode(setting.GetValue())
	}
	return known, err
}

// onRealDays returns the rules with the days on which their dates pass. Time that the log has not counted postpones a date.
func (k knownRules) onRealDays() lifecycle.Config {
	delay := time.Duration(k.clocks.GetNowUnixMs()-k.clocks.GetRulesUnixMs()) * time.Millisecond
	if delay < oneDay {
		return k.rules
	}
	postponed := lifecycle.Config{Rules: slices.Clone(k.rules.Rules)}
	for i, r := range postponed.Rules {
		if r.Date.UnixMilli() > k.clocks.GetRulesUnixMs() {
			postponed.Rules[i].Date = r.Date.Add(delay.Truncate(oneDay))
		}
	}
	return postponed
}

// recallRules returns the lifecycle rules of the request's bucket, from a cache that is as fresh as the bucket's
// metadata in q.row. The rules only feed a response header, so an error is treated as no rules. The gateway reads them
// under its own identity, because S3 reports the expiry date even to clients that may not read the rules.
func (q *request) recallRules() knownRules {
	g, now := q.gateway, q.gateway.cfg.Now()
	known, fresh := g.rules.Find(q.bucket)
	hasRules := known.stored == q.row.Lifecycle && len(known.rules.Rules) > 0
	hasJustFailed := known.stored == q.row.Lifecycle && fresh
	if hasJustFailed || hasRules && now.Sub(known.asked) < clocksMemory {
		return known
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxRulesWait)
	defer cancel()
	if read, err := readRules(ctx, g.client, q.bucket); err == nil || !hasRules {
		known = read
		known.rules = read.onRealDays()
	}
	known.stored, known.asked = q.row.Lifecycle, now
	g.rules.Add(q.bucket, known)
	return known
}

// showExpiration sets the header with o's lifecycle expiry date. It skips requests with a version id, because that
// version may be noncurrent.
func (q *request) showExpiration(o client.Object) {
	if q.row.Lifecycle.IsZero() || q.query.Get("versionId") != "" {
		return
	}
	known, since := q.recallRules(), o.Modified
	var soonest time.Time
	if q.held.original != nil {
		now := q.gateway.cfg.Now()
		o.AgesFrom = known.unmovedAgesFrom(o.Modified, now)
		soonest = now.UTC().Truncate(oneDay) // A blocked move can keep the object beyond its day.
	}
	if o.AgesFrom.After(since) {
		since = o.AgesFrom
	}
	if date, id := known.rules.Expiration(q.name, o.Size, o.Tags.ToWire().GetTags(), since); id != "" {
		if date.Before(soonest) {
			date = soonest
		}
		q.response.Header().Set(expirationHeader, fmt.Sprintf(`expiry-date="%s", rule-id="%s"`, date.Format(http.TimeFormat), url.PathEscape(id)))
	}
}

// showNewExpiration is showExpiration for the object that the request has stored.
func (q *request) showNewExpiration(o client.Object) {
	if !q.row.Lifecycle.IsZero() {
		o.Tags, o.Modified = q.storedTags, q.gateway.cfg.Now()
		q.showExpiration(o)
	}
}

// findUploadEnd returns when an incomplete multipart upload expires, and the id of the rule that expires it.
func (q *request) findUploadEnd(begun time.Time) (end time.Time, rule string) {
	end, rule = begun.Add(q.gateway.cfg.KeepUploads), "abandoned-uploads"
	if !q.row.Lifecycle.IsZero() {
		if date, id := q.recallRules().rules.UploadExpiration(q.name, begun); id != "" && date.Before(end) {
			return date, url.PathEscape(id)
		}
	}
	return end, rule
}
