package bucketsettings

import (
	"cmp"
	"math"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

type ruleView struct {
	review
	// OldID is the id that the lifecycle rule had before this edit. It is empty for a new rule.
	OldID string
	Form  url.Values
}

// Tags returns the rule's tag filters for the form, plus a blank row if the tag limit allows another.
func (v ruleView) Tags() []lifecycle.Tag {
	tags := readTags(v.Form)
	if len(tags) < protocol.MaxObjectTags {
		tags = append(tags, lifecycle.Tag{})
	}
	return tags
}

func showRule(r *web.Request) error {
	s, err := readRules(r)
	if err != nil {
		return err
	}
	v := ruleView{review{Bucket: s.Bucket}, r.URL.Query().Get("id"), toForm(lifecycle.Rule{})}
	if v.OldID != "" {
		at, err := s.find(v.OldID)
		if err != nil {
			return err
		}
		if !fitsForm(s.Rules[at]) {
			return renderRulesText(r, s, v.OldID)
		}
		v.Form = toForm(s.Rules[at])
	}
	return render(r, "rule.html", v)
}

func submitRule(r *web.Request) error {
	s, err := readShownRules(r)
	if err != nil {
		return err
	}
	v := ruleView{OldID: r.URL.Query().Get("id"), Form: r.PostForm}
	rule, err := fromForm(v.Form)
	if err != nil {
		return err
	}
	if v.OldID == "" {
		s.Rules = append(s.Rules, rule)
	} else if at, err := s.find(v.OldID); err != nil {
		return err
	} else if !isSameRule(s.Rules[at], rule) {
		s.Rules[at] = rule
	}
	if v.review, err = reviewRules(r, s); err != nil {
		return err
	}
	if v.isAccepted {
		return storeRules(r, s.Config, "Saved the rule")
	}
	return render(r, "rule.html", v)
}

// fitsForm reports whether the rule survives a round trip through the form. So a field that is added to rules later is
// not dropped here.
func fitsForm(rule lifecycle.Rule) bool {
	form := toForm(rule)
	for _, values := range form {
		if slices.ContainsFunc(values, protocol.HasControl) { // an input loses line breaks
			return false
		}
	}
	back, err := fromForm(form)
	return err == nil && isSameRule(rule, back)
}

func isSameRule(a, b lifecycle.Rule) bool {
	a.Spelling = b.Spelling
	return reflect.DeepEqual(a, b)
}

// numberField is an integer field of the lifecycle rule form. It has the same name as in a YAML rule.
type numberField struct {
	name, unit string
	value      *int64
}

func numberFields(rule *lifecycle.Rule) []numberField {
	return []numberField{
		{"expire-after", "days", &rule.Days},
		{"expire-noncurrent-after", "days", &rule.NoncurrentDays},
		{"keep-noncurrent", "versions", &rule.NewerVersions},
		{"abort-uploads-after", "days", &rule.UploadDays},
	}
}

func toForm(rule lifecycle.Rule) url.Values {
	form := url.Values{"id": {rule.ID}, "prefix": {rule.Prefix}, "larger-than": {sizeText(rule.LargerThan)}, "smaller-than": {sizeText(rule.SmallerThan)}}
	for _, t := range rule.Tags {
		form.Add("tag-key", t.Key)
		form.Add("tag-value", t.Value)
	}
	for _, f := range numberFields(&rule) {
		if *f.value > 0 {
			form.Set(f.name, strconv.FormatInt(*f.value, 10))
		}
	}
	if !rule.Date.IsZero() {
		form.Set("expire-on", rule.Date.UTC().Format(time.DateOnly))
	}
	if rule.ExpiredMarkers {
		form.Set("expire-markers", "on")
	}
	if !rule.Disabled {
		form.Set("enabled", "on")
	}
	return form
}

// fromForm builds a lifecycle rule from the form. Whether the combination of fields is valid is left to
// lifecycle.Config.Check.
func fromForm(form url.Values) (rule lifecycle.Rule, err error) {
	rule = lifecycle.Rule{
		ID: form.Get("id"), Disabled: !form.Has("enabled"), Prefix: form.Get("prefix"), Tags: readTags(form), ExpiredMarkers: form.Has("expire-markers"),
	}
	for _, f := range numberFields(&rule) {
		if text := form.Get(f.name); text != "" {
			if *f.value, err = strconv.ParseInt(text, 10, 64); err != nil || *f.value < 1 {
				return rule, protocol.Errorf(protocol.InvalidArgument, "the number of %s must be 1 or more, not %s", f.unit, protocol.Quote(text))
			}
		}
	}
	if text := form.Get("expire-on"); text != "" {
		if rule.Date, err = apply.ParseDate(text); err != nil {
			return rule, protocol.Errorf(protocol.InvalidArgument, "the expiry must be %w", err)
		}
	}
	var errLarger error
	rule.LargerThan, errLarger = parseSize(form.Get("larger-than"))
	rule.SmallerThan, err = parseSize(form.Get("smaller-than"))
	return rule, cmp.Or(errLarger, err)
}

// readTags reads the tag filters from the form. A value without a key is kept so that validation rejects the rule;
// dropping it would make the rule match more objects than intended.
func readTags(form url.Values) (tags []lifecycle.Tag) {
	keys, values := form["tag-key"], form["tag-value"]
	all := make([]lifecycle.Tag, max(len(keys), len(values)))
	for i, key := range keys {
		all[i].Key = key
	}
	for i, value := range values {
		all[i].Value = value
	}
	for _, t := range all {
		if t != (lifecycle.Tag{}) {
			tags = append(tags, t)
		}
	}
	return tags
}

func parseSize(input string) (*int64, error) {
	if input = strings.TrimSpace(input); input == "" {
		return nil, nil
	}
	size, err := text.ParseSize(input)
	return new(int64(min(size, math.MaxInt64))), err
}

// sizeText formats a size without rounding, or returns "" for nil.
func sizeText(size *int64) string {
	switch {
	case size == nil:
		return ""
	case *size == 0:
		return "0 B"
	}
	return report.QuotaText(*size)
}
