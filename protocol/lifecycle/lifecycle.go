// Package lifecycle defines the lifecycle rules of a bucket: what they say, which are valid, and how they are stored.
//
// A rule has a filter and at least one action. If several rules apply to an object, the earliest one counts.
// Metaservers carry the rules out. The SDK, the S3 gateway and the command translate their own forms into [Config].
//
// Days are computed as in S3: the expiry time is rounded up to midnight UTC ([DueDate]). Metaservers also wait until
// that many days of monotonic time are recorded in their log, so a wrong clock can only keep data longer.
//
// The package is pure: it has no I/O and no clock.
package lifecycle

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

// Limits of a bucket's rules.
const (
	MaxRules = 1000
	// MaxSize bounds the stored form of all rules, in bytes.
	MaxSize = 128 << 10
	// MaxIDLength is the maximum length of a rule id, in characters.
	MaxIDLength = 255
	// MaxDays is about a thousand years.
	MaxDays          = 365_000
	MaxNewerVersions = 100
)

// DayMs is a day in milliseconds.
const DayMs = 24 * 60 * 60 * 1000

// Config is all rules of a bucket.
type Config struct {
	Rules []Rule
	// TransitionMinimum is S3's TransitionDefaultMinimumObjectSize. It has no effect, but Terraform waits until it
	// reads it back.
	TransitionMinimum string
}

// Rule says which objects expire, and when.
type Rule struct {
	// ID names the rule in errors and in the audit log. If it is empty, Config.Named gives it one.
	ID       string
	Disabled bool

	// The filter. An object must have the prefix and all tags, and a size between both bounds, which are in bytes
	// and exclusive. A delete marker has no tags and the size 0.
	Prefix                  string
	Tags                    []Tag
	LargerThan, SmallerThan *int64

	// Days expires the current object that many days after its put. Date, which is a midnight in UTC, expires all
	// current objects from then on, also new ones. In a bucket with versioning they get a delete marker.
	Days int64
	Date time.Time
	// ExpiredMarkers removes a delete marker once no other version of the object remains. Days does so too, for a
	// marker of that age. A rule has at most one of Days, Date and ExpiredMarkers.
	ExpiredMarkers bool
	// NoncurrentDays expires a version or marker that many days after it was replaced, but only if NewerVersions
	// noncurrent versions or markers of its name are newer. Either may be 0.
	NoncurrentDays, NewerVersions int64
	// UploadDays aborts a multipart upload that many days after it began. The filter can only be a prefix.
	UploadDays int64

	// Spelling records which of S3's equivalent XML forms the rule was written in. It does not affect expiry.
	Spelling Spelling
}

// Tag is a tag that an object must have.
type Tag struct{ Key, Value string }

// GetKey returns the key.
func (t Tag) GetKey() string { return t.Key }

// GetValue returns the value.
func (t Tag) GetValue() string { return t.Value }

// Spelling says in which of S3's equivalent ways a rule was written. Programs expect to read the same back.
type Spelling uint32

// The bits of a Spelling. Their numbers are stored.
const (
	// WithoutFilter: Prefix is a direct child of the rule's XML element, as in S3's legacy format without Filter.
	WithoutFilter Spelling = 1 << iota
	// WithAnd: the conditions are inside And, even if there is only one.
	WithAnd
	// WithPrefix: the XML has a Prefix element, even if it is empty.
	WithPrefix
	// WithMarkers: the XML has an ExpiredObjectDeleteMarker element, even if it is false.
	WithMarkers
)

// Named returns c with an id for each rule.
func (c Config) Named() Config {
	c.Rules = slices.Clone(c.Rules)
	taken := map[string]bool{}
	for _, r := range c.Rules {
		taken[r.ID] = true
	}
	for i := range c.Rules {
		for n := i + 1; c.Rules[i].ID == ""; n++ {
			if id := fmt.Sprintf("rule-%d", n); !taken[id] {
				c.Rules[i].ID, taken[id] = id, true
			}
		}
	}
	return c
}

// Covers reports whether the rule is enabled and name has its prefix.
func (r *Rule) Covers(name string) bool { return !r.Disabled && strings.HasPrefix(name, r.Prefix) }

// Selects reports whether an object has the sizes and the tags of the filter.
func (r *Rule) Selects(size int64, tags []*pb.Meta) bool {
	if r.LargerThan != nil && size <= *r.LargerThan || r.SmallerThan != nil && size >= *r.SmallerThan {
		return false
	}
	for _, want := range r.Tags {
		if !slices.ContainsFunc(tags, func(t *pb.Meta) bool { return t.Key == want.Key && t.Value == want.Value }) {
			return false
		}
	}
	return true
}

// ExpiresCurrent reports whether the rule has an action for current objects.
func (r *Rule) ExpiresCurrent() bool { return r.Days > 0 || !r.Date.IsZero() }

// ExpiresNoncurrent reports whether the rule has an action for noncurrent versions.
func (r *Rule) ExpiresNoncurrent() bool { return r.NoncurrentDays > 0 || r.NewerVersions > 0 }

// ExpiresByCount reports whether the rule is enabled and expires noncurrent versions however young they are. Whoever
// may overwrite an object can then destroy its versions.
func (r *Rule) ExpiresByCount() bool {
	return !r.Disabled && r.NewerVersions > 0 && r.NoncurrentDays == 0
}

// lastDateMs is the last midnight of the year 9999.
const lastDateMs = 253402214400000

// DueDate returns the first midnight in UTC that is at least this many days after a time. Both are in Unix milliseconds.
func DueDate(unixMs, days int64) int64 {
	return (min(max(unixMs, 0), lastDateMs)+DayMs-1)/DayMs*DayMs + days*DayMs
}

// Expiration returns the date from which a current object can expire, and the id of the rule. It is empty if none applies.
func (c Config) Expiration(name string, size int64, tags []*pb.Meta, modified time.Time) (date time.Time, id string) {
	for i := range c.Rules {
		r := &c.Rules[i]
		if !r.ExpiresCurrent() || !r.Covers(name) || !r.Selects(size, tags) {
			continue
		}
		due := r.Date
		if r.Days > 0 {
			due = time.UnixMilli(DueDate(modified.UnixMilli(), r.Days))
		}
		if id == "" || due.Before(date) {
			date, id = due.UTC(), r.ID
		}
	}
	return date, id
}

// UploadExpiration is Expiration for a multipart upload.
func (c Config) UploadExpiration(name string, begun time.Time) (date time.Time, id string) {
	for i := range c.Rules {
		r := &c.Rules[i]
		if due := time.UnixMilli(DueDate(begun.UnixMilli(), r.UploadDays)); r.UploadDays > 0 && r.Covers(name) && (id == "" || due.Before(date)) {
			date, id = due.UTC(), r.ID
		}
	}
	return date, id
}
