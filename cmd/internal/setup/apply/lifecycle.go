package apply

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// ruleField is a field of a lifecycle rule in YAML.
type ruleField struct {
	name string
	// checked is the name under which a lifecycle.FieldError reports this field.
	checked string
	parse   func(node, *lifecycle.Rule) error
	// show formats this field of a rule, or returns "" if the rule does not set it.
	show func(lifecycle.Rule) string
}

func filterFields() []ruleField {
	return []ruleField{
		{"prefix", lifecycle.FieldPrefix, func(n node, r *lifecycle.Rule) (err error) {
			// A missing prefix value, perhaps from an unset template variable, must not make the rule match the whole
			// bucket.
			if r.Prefix, err = n.text(); err == nil && n.Value == "" && n.isEmpty() {
				err = n.errorf(`the value is missing; write "" or leave the field out for all objects`)
			}
			return err
		}, func(r lifecycle.Rule) string { return textIf(r.Prefix != "", text.QuoteIfNeeded(r.Prefix)) }},
		{"tags", lifecycle.FieldTags, parseRuleTags, showRuleTags},
		sizeField("larger-than", lifecycle.FieldLargerThan, func(r *lifecycle.Rule) **int64 { return &r.LargerThan }),
		sizeField("smaller-than", lifecycle.FieldSmallerThan, func(r *lifecycle.Rule) **int64 { return &r.SmallerThan }),
	}
}

func actionFields() []ruleField {
	return []ruleField{
		daysField("expire-after", lifecycle.FieldDays, func(r *lifecycle.Rule) *int64 { return &r.Days }),
		{"expire-on", lifecycle.FieldDate, func(n node, r *lifecycle.Rule) (err error) {
			r.Date, err = expect(ParseDate)(n)
			return err
		}, func(r lifecycle.Rule) string { return textIf(!r.Date.IsZero(), r.Date.UTC().Format(time.DateOnly)) }},
		daysField("expire-noncurrent-after", lifecycle.FieldNoncurrentDays, func(r *lifecycle.Rule) *int64 { return &r.NoncurrentDays }),
		{"keep-noncurrent", lifecycle.FieldNewerVersions, func(n node, r *lifecycle.Rule) (err error) {
			r.NewerVersions, err = expect(parseKept)(n)
			return err
		}, func(r lifecycle.Rule) string { return textIf(r.NewerVersions > 0, fmt.Sprint(r.NewerVersions)) }},
		{"expire-markers", lifecycle.FieldExpiredMarkers, func(n node, r *lifecycle.Rule) (err error) {
			r.ExpiredMarkers, err = expect(bucketsetting.ParseSwitch)(n)
			return err
		}, func(r lifecycle.Rule) string { return textIf(r.ExpiredMarkers, "true") }},
		daysField("abort-uploads-after", lifecycle.FieldUploadDays, func(r *lifecycle.Rule) *int64 { return &r.UploadDays }),
	}
}

func ruleFields() []ruleField {
	return slices.Concat([]ruleField{
		{name: "id", checked: lifecycle.FieldID, parse: func(n node, r *lifecycle.Rule) (err error) {
			r.ID, err = n.word()
			return err
		}},
		{name: "enabled", parse: func(n node, r *lifecycle.Rule) error {
			enabled, err := expect(bucketsetting.ParseSwitch)(n)
			r.Disabled = !enabled
			return err
		}},
	}, filterFields(), actionFields())
}

func textIf(has bool, text string) string {
	if !has {
		return ""
	}
	return text
}

func daysField(name, checked string, of func(*lifecycle.Rule) *int64) ruleField {
	return ruleField{name, checked, func(n node, r *lifecycle.Rule) (err error) {
		if *of(r), err = expect(ParseDays)(n); err == nil && *of(r) == 0 {
			err = n.errorf("expected 1d or more")
		}
		return err
	}, func(r lifecycle.Rule) string { return textIf(*of(&r) > 0, fmt.Sprintf("%dd", *of(&r))) }}
}

func sizeField(name, checked string, of func(*lifecycle.Rule) **int64) ruleField {
	return ruleField{name, checked, func(n node, r *lifecycle.Rule) error {
		size, err := parseWith(text.ParseSize)(n)
		*of(r) = new(int64(min(size, math.MaxInt64)))
		return err
	}, func(r lifecycle.Rule) string {
		if *of(&r) == nil {
			return ""
		}
		return fmt.Sprint(**of(&r))
	}}
}

// ParseDays parses whole days, as in 30d, 2w or 1y. Its error describes the expected format.
func ParseDays(input string) (int64, error) {
	days, ok := text.ParseDays(input)
	if !ok || days > lifecycle.MaxDays {
		return 0, fmt.Errorf("whole days up to %dd, such as 30d, 2w or 1y, not %s", lifecycle.MaxDays, protocol.Quote(input))
	}
	return days, nil
}

func parseKept(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("1 to %d versions, not %s", lifecycle.MaxNewerVersions, protocol.Quote(text))
	}
	return n, nil
}

// ParseDate parses the date on which a lifecycle rule expires objects. Its error describes the expected format.
func ParseDate(input string) (time.Time, error) {
	date, err := text.ParseTime(input, time.UTC)
	if err != nil || !lifecycle.IsDate(date) {
		return date, fmt.Errorf("a date such as 2030-01-31, or a midnight in UTC; not %s", protocol.Quote(input))
	}
	return date.UTC(), nil
}

func parseRuleTags(n node, r *lifecycle.Rule) error {
	entries, err := n.entries()
	if err == nil && len(entries) == 0 {
		return n.errorf("the value is missing; leave the field out for objects with any tags")
	}
	for _, e := range entries {
		value, err := e.value.text()
		if err != nil {
			return err
		}
		r.Tags = append(r.Tags, lifecycle.Tag{Key: e.key.Value, Value: value})
	}
	return err
}

func showRuleTags(r lifecycle.Rule) string {
	var pairs []string
	for _, t := range r.Tags {
		pairs = append(pairs, text.QuoteIfNeeded(t.Key)+":"+text.QuoteIfNeeded(t.Value))
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ",")
}

// ReadLifecycle reads and checks a file with lifecycle rules: the JSON of aws and mc, or a list of rules in YAML. Its
// errors are InvalidArgument, and begin with name.
func ReadLifecycle(name string, file io.Reader) (lifecycle.Config, error) {
	rules, err := readLifecycle(file)
	if err != nil {
		return rules, protocol.Errorf(protocol.InvalidArgument, "%s: %s", name, protocol.AsError(err).Detail)
	}
	return rules, nil
}

func readLifecycle(file io.Reader) (rules lifecycle.Config, err error) {
	content, err := readLimited(file)
	if err != nil {
		return rules, err
	}
	text := []byte(textfile.Decode(content))
	if line := findJSONComment(text); line > 0 {
		return rules, fmt.Errorf("line %d: JSON has no comments; remove this one, or write the rules in YAML", line)
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		return s3.ParseLifecycle(text)
	}
	root, err := config.DecodeYAML(text)
	if err == nil && root != nil {
		if err = checkExpanded(root, 0, new(maxExpanded)); err == nil {
			rules, err = parseLifecycle(newNode(root, "lifecycle"))
		}
	}
	if err == nil && len(rules.Rules) == 0 {
		err = errors.New("the file has no rules; `ashlar lifecycle rm` removes those of a bucket")
	}
	return rules, err
}

var (
	jsonStart       = regexp.MustCompile(`^\s*(\{|//|/\*)`)
	stringOrComment = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|//|/\*|#`)
)

// findJSONComment returns the line of the first comment in a text that looks like JSON, or 0.
func findJSONComment(text []byte) (line int) {
	if !jsonStart.Match(text) {
		return 0
	}
	for _, at := range stringOrComment.FindAllIndex(text, -1) {
		if text[at[0]] != '"' {
			return 1 + bytes.Count(text[:at[0]], []byte("\n"))
		}
	}
	return 0
}

// parseLifecycle reads a list of rules, or S3's document with the field Rules.
func parseLifecycle(n node) (c lifecycle.Config, err error) {
	if n.isEmpty() {
		return c, n.errorf("the value is missing; write [] to remove all rules")
	}
	if n.Kind == yaml.MappingNode && slices.ContainsFunc(n.Content, func(key *yaml.Node) bool { return key.Value == "Rules" }) {
		text, err := toJSON(n)
		if err != nil {
			return c, err
		}
		c, err = s3.ParseLifecycle(text)
		return c.Named(), n.locate(err)
	}
	var names []string
	for _, f := range ruleFields() {
		names = append(names, f.name)
	}
	items := n.items()
	given := make([]map[string]node, len(items))
	for i, item := range items {
		if given[i], err = item.fields(names...); err != nil {
			return c, err
		}
		var r lifecycle.Rule
		for _, f := range ruleFields() {
			if value, named := given[i][f.name]; named {
				if err := f.parse(value, &r); err != nil {
					return c, err
				}
			}
		}
		c.Rules = append(c.Rules, r)
	}
	if len(items) == 0 {
		return c, nil
	}
	_, err = lifecycle.Encode(c, time.Time{})
	if wrong, found := errors.AsType[*lifecycle.FieldError](err); found {
		at := items[wrong.Index]
		for _, f := range ruleFields() {
			if value, named := given[wrong.Index][f.name]; named && f.checked == wrong.Field && f.checked != "" {
				at = value
			}
		}
		wrong.Field = ""
		return c, at.errorf("%s", wrong)
	}
	return c.Named(), n.locate(err)
}

// toJSON keeps scalars as they are written, so that a prefix such as 010 does not become a number.
func toJSON(n node) (json.RawMessage, error) {
	if n.isEmpty() {
		return nil, n.errorf("the value is missing")
	}
	if n.Kind == yaml.ScalarNode {
		return json.Marshal(n.Value)
	}
	if n.Kind == yaml.SequenceNode {
		list := make([]json.RawMessage, len(n.Content))
		for i, item := range n.items() {
			var err error
			if list[i], err = toJSON(item); err != nil {
				return nil, err
			}
		}
		return json.Marshal(list)
	}
	entries, err := n.entries()
	fields := map[string]json.RawMessage{}
	for _, e := range entries {
		if fields[e.key.Value], err = toJSON(e.value); err != nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// DescribeRule returns the filter and the actions of a rule, in the words of the YAML file.
func DescribeRule(r lifecycle.Rule) (filter, actions string) {
	show := func(fields []ruleField) string {
		var parts []string
		for _, f := range fields {
			if text := f.show(r); text != "" {
				parts = append(parts, f.name+"="+text)
			}
		}
		return strings.Join(parts, " ")
	}
	return show(filterFields()), show(actionFields())
}

func showRule(r lifecycle.Rule) string {
	filter, actions := DescribeRule(r)
	return textIf(r.Disabled, "enabled=false ") + textIf(filter != "", filter+" ") + actions
}

func showLifecycle(c lifecycle.Config) string {
	if len(c.Rules) == 0 {
		return none
	}
	return strings.Join(ListRules(c), "; ")
}

func (b bucket) lifecycle(ctx context.Context) (lifecycle.Config, error) {
	rules, err := b.client.Lifecycle(ctx, b.name)
	if errors.Is(err, client.ErrNoSuchBucket) {
		err = nil
	}
	return rules, err
}

func (b bucket) setLifecycle(_ context.Context, rules lifecycle.Config) error {
	setting, err := client.LifecycleSetting(rules)
	if err != nil {
		return err
	}
	b.draft.AddSetting(setting)
	return nil
}

// refuseExpiry protects existing objects from a new rule that would delete them at once.
func (b bucket) refuseExpiry(ctx context.Context, old, next lifecycle.Config) (string, error) {
	known := map[string]bool{}
	for _, r := range old.Rules {
		known[showRule(r)] = true
	}
	added := lifecycle.Config{Rules: slices.DeleteFunc(slices.Clone(next.Rules), func(r lifecycle.Rule) bool { return known[showRule(r)] })}
	if len(added.Rules) == 0 {
		return "", nil
	}
	for e, err := range b.client.PreviewLifecycle(ctx, b.name, &added, 0) {
		switch {
		case errors.Is(err, client.ErrNoSuchBucket):
		case err != nil:
			return "", err
		case e.Action != client.ExpireMarker && (!e.Locked || e.Reader != ""):
			return fmt.Sprintf("rule %s would delete %s at once, and perhaps more; put the rules into a file, check them with `ashlar lifecycle dry-run %s FILE`, and run `ashlar lifecycle set %[3]s FILE`",
				protocol.Quote(e.Rule), protocol.Quote(e.Name), b.name), nil
		}
	}
	return "", nil
}
