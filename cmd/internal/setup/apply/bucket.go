package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// bucket is a bucket of the cluster, with its S3 settings. The steps for its settings only add to draft (bucket_whole.go).
type bucket struct {
	*s3.Bucket
	client *client.Client
	name   string
	draft  *client.BucketChange
}

// bucketSettings lists the bucket settings that a setup file may contain.
func bucketSettings() (rows []row[bucket]) {
	for _, s := range bucketsetting.All {
		switch s.Name {
		case "feed": // notifications need the feed, so they go before it does
			rows = append(rows, withFilters(ReadNotificationFilters, setting[bucket, []client.NotificationRule]{
				"notifications", parseNotifications, showNotifications, bucket.notifications, bucket.setNotifications, nil,
			}))
		case "snapshots":
			rows = append(rows, withFilters(func(c lifecycle.Config) error { return ReadLifecyclePrefixes(c) }, setting[bucket, lifecycle.Config]{
				"lifecycle", parseLifecycle, showLifecycle, bucket.lifecycle, bucket.setLifecycle, bucket.refuseExpiry,
			}))
		}
		rows = append(rows, plainSetting{s})
	}
	return append(rows,
		setting[bucket, s3.Tags]{"tags", parseTags, showTags, bucket.Tags, bucket.SetTags, nil},
		setting[bucket, s3.CORS]{"cors", parseCORS, showCORS, bucket.CORS, bucket.SetCORS, nil},
		setting[bucket, s3.PublicAccessBlock]{"block-public-access", parseBlock, showBlock, bucket.PublicAccessBlock, bucket.SetPublicAccessBlock, nil},
		setting[bucket, s3.Ownership]{
			"ownership", oneOf(s3.ObjectWriter, s3.BucketOwnerEnforced), showWord[s3.Ownership], bucket.Ownership, bucket.SetOwnership, nil,
		},
		setting[bucket, s3.ACL]{"acl", oneOf(s3.BucketACLs()...), showWord[s3.ACL], bucket.ACL, bucket.SetACL, nil},
	)
}

// plainSetting is a row of bucketsetting.All.
type plainSetting struct{ bucketsetting.Setting }

func (s plainSetting) title() string { return s.Name }

func (s plainSetting) want(n node) (wanted[bucket], error) {
	w := wanted[bucket]{name: s.Name, at: n}
	var input string
	change, err := expect(func(word string) (change client.BucketChange, err error) {
		input = word
		change, w.text, err = s.ParseField(word)
		return change, err
	})(n)
	w.compare = func(ctx context.Context, b bucket) (old, why string, err error) {
		current, err := b.client.Bucket(ctx, b.name, client.WithSettings(s.Kinds...))
		if old = s.Text(current); err == nil && old != w.text && refusals[s.Name] != nil {
			why, err = refusals[s.Name](ctx, b.client, current, change)
		}
		return old, why, err
	}
	w.write = func(_ context.Context, b bucket) error { return s.AddField(input, b.draft) }
	return w, err
}

type wantedBucket struct {
	name     string
	settings []wanted[bucket]
	// isOfFlag is set for a bucket of --buckets, which no setup file declares.
	isOfFlag bool
}

// parseBuckets reads a mapping from names to settings, or a list of names.
func parseBuckets(n node, around Surroundings) (buckets []wantedBucket, err error) {
	if n.Kind == yaml.SequenceNode {
		if n, err = listAsMapping(n); err != nil {
			return nil, err
		}
	}
	entries, err := n.limitedEntries()
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		b := wantedBucket{name: e.key.Value}
		if err := s3.CheckBucketName(b.name); err != nil {
			return nil, e.key.locate(err)
		}
		// A bucket that is named like a setting and has a scalar value is almost always a wrongly indented setting.
		if slices.ContainsFunc(bucketSettings(), func(r row[bucket]) bool { return r.title() == b.name }) &&
			e.value.Kind == yaml.ScalarNode && !e.value.isEmpty() {
			return nil, e.key.errorf("%s is a setting; indent it below the name of its bucket", b.name)
		}
		if b.settings, err = parseSettings(e.value, append(bucketSettings(), policySettings(b.name, around)...)); err != nil {
			return nil, err
		}
		if err := cmp.Or(b.checkACL(), b.checkPolicy(), b.checkLock(), b.checkFeed(), b.checkCode()); err != nil {
			return nil, err
		}
		buckets = append(buckets, b)
	}
	return buckets, nil
}

func listAsMapping(list node) (node, error) {
	mapping := &yaml.Node{Kind: yaml.MappingNode, Line: list.Line}
	for _, item := range list.items() {
		if item.Kind != yaml.ScalarNode {
			return list, item.errorf("a list can have only names; for a bucket with settings, write all buckets as NAME: without a dash, with the settings indented below")
		}
		mapping.Content = append(mapping.Content, item.Node, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"})
	}
	return node{mapping, list.name}, nil
}

// checkACL refuses an access control list that another setting of the bucket makes useless.
func (b wantedBucket) checkACL() error {
	acl := findWanted(b.settings, "acl")
	if acl.text == "" || acl.text == string(s3.PrivateACL) {
		return nil
	}
	if findWanted(b.settings, "block-public-access").text == "true" || findWanted(b.settings, "ownership").text == string(s3.BucketOwnerEnforced) {
		return acl.at.errorf("%s has no effect with block-public-access: true or ownership: %s; remove one of them", acl.text, s3.BucketOwnerEnforced)
	}
	return nil
}

// planBuckets plans the changes to all buckets.
func planBuckets(ctx context.Context, p *Plan, c *client.Client, buckets []wantedBucket) error {
	for _, b := range buckets {
		creation, settings, err := b.plan(ctx, c)
		// A server must start all the same, because only an upgraded leader adopts the bucket.
		if errors.Is(err, client.ErrNotAdopted) {
			p.add(nil, Change{Kind: "bucket", Name: b.name, Refused: protocol.AsError(err).Detail})
			continue
		}
		if err != nil {
			return err
		}
		p.Warnings = append(p.Warnings, settings.Warnings...)
		p.steps = slices.Concat(p.steps, creation.steps, settings.steps)
	}
	return nil
}

// plan returns the step that creates the bucket, if it needs one, and the steps for its settings.
func (w wantedBucket) plan(ctx context.Context, c *client.Client) (creation, settings Plan, err error) {
	opened, err := s3.OpenBucket(c, w.name)
	if err != nil {
		return creation, settings, err
	}
	created, err := opened.IsCreated(ctx)
	if err != nil {
		return creation, settings, err
	}
	subject := Change{Kind: "bucket", Name: w.name}
	draft := &client.BucketChange{}
	b := bucket{opened.Draft(draft), c, w.name, draft}
	if !created {
		creation.add(func(ctx context.Context, _ *Result) error { return w.declineDefaultCode(ctx, b) }, subject)
	}
	if err = planSettings(ctx, &settings, subject, b, w.settings); err == nil {
		err = w.planRedundancy(ctx, b, &settings)
	}
	if err == nil {
		err = w.refuseWritesWithoutCode(ctx, c, &settings)
	}
	for _, steps := range [][]step{creation.steps, settings.steps} {
		for i := range steps {
			steps[i].bucket = &b
		}
	}
	return creation, settings, err
}

func showWord[T ~string](word T) string { return string(word) }

// none is how an empty list is displayed.
const none = "none"

func parseTags(n node) (s3.Tags, error) {
	if n.isEmpty() {
		return nil, n.errorf("the value is missing; write {} to remove all tags")
	}
	entries, err := n.entries()
	if err != nil {
		return nil, err
	}
	tags := s3.Tags{}
	for _, e := range entries {
		if tags[e.key.Value], err = e.value.text(); err != nil {
			return nil, err
		}
	}
	return tags, n.locate(tags.Check())
}

func showTags(tags s3.Tags) string {
	if len(tags) == 0 {
		return none
	}
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		pairs = append(pairs, text.QuoteIfNeeded(key)+"="+text.QuoteIfNeeded(tags[key]))
	}
	return strings.Join(pairs, " ")
}

// corsList is a field of a CORS rule that has a list.
type corsList struct {
	name  string
	words *[]string
}

func corsLists(r *s3.CORSRule) []corsList {
	return []corsList{{"origins", &r.AllowedOrigin}, {"methods", &r.AllowedMethod}, {"headers", &r.AllowedHeader}, {"expose-headers", &r.ExposeHeader}}
}

func parseCORS(n node) (rules s3.CORS, err error) {
	if n.isEmpty() {
		return nil, n.errorf("the value is missing; write [] to remove all rules")
	}
	for _, item := range n.items() {
		rule, err := parseCORSRule(item)
		if err != nil {
			return nil, err
		}
		rules = append(rules, rule)
	}
	return rules, n.locate(rules.Check())
}

func parseCORSRule(n node) (r s3.CORSRule, err error) {
	fields, err := n.fields("origins", "methods", "headers", "expose-headers", "max-age")
	if err != nil {
		return r, err
	}
	for _, list := range corsLists(&r) {
		value, named := fields[list.name]
		if !named {
			continue
		}
		if *list.words, err = value.words(); err != nil {
			return r, err
		}
		for i, word := range *list.words {
			if list.words == &r.AllowedOrigin {
				r.AllowedOrigin[i], err = bucketsetting.ParseOrigin(word)
			} else {
				err = bucketsetting.CheckCORSWord(word)
			}
			if err != nil {
				return r, value.locate(err)
			}
		}
	}
	if value, named := fields["max-age"]; named {
		seconds, err := expect(bucketsetting.ParseMaxAge)(value)
		if err != nil {
			return r, err
		}
		r.MaxAgeSeconds = &seconds
	}
	if len(r.AllowedOrigin) == 0 || len(r.AllowedMethod) == 0 {
		return r, n.errorf("a CORS rule needs origins and methods; add both")
	}
	return r, n.locate(s3.CORS{r}.Check())
}

func showCORS(rules s3.CORS) string {
	if len(rules) == 0 {
		return none
	}
	texts := make([]string, len(rules))
	for i, r := range rules {
		var parts []string
		for _, list := range corsLists(&r) {
			var words []string
			for _, word := range *list.words {
				words = append(words, text.QuoteIfNeeded(word))
			}
			if len(words) > 0 {
				parts = append(parts, list.name+"="+strings.Join(words, ","))
			}
		}
		if r.MaxAgeSeconds != nil {
			parts = append(parts, fmt.Sprintf("max-age=%ds", *r.MaxAgeSeconds))
		}
		texts[i] = strings.Join(parts, " ")
	}
	return strings.Join(texts, "; ")
}

func blockOf(on bool) s3.PublicAccessBlock {
	return s3.PublicAccessBlock{BlockPublicAcls: on, IgnorePublicAcls: on, BlockPublicPolicy: on, RestrictPublicBuckets: on}
}

func parseBlock(n node) (s3.PublicAccessBlock, error) {
	on, err := expect(bucketsetting.ParseSwitch)(n)
	return blockOf(on), err
}

func showBlock(block s3.PublicAccessBlock) string {
	if block != blockOf(block.BlockPublicAcls) {
		return "partly"
	}
	return strconv.FormatBool(block.BlockPublicAcls)
}
