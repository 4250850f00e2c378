package miniopolicy

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// maxSourcePolicySize bounds the size of a policy before translation, without white space. MinIO's own limit is at most
// half of this.
const maxSourcePolicySize = 2 * access.MaxPolicySize

const allow, deny = "Allow", "Deny"

type document struct {
	Version   string
	ID        string `json:"Id,omitempty"`
	Statement []statement
}

type statement struct {
	Sid                   string `json:",omitempty"`
	Effect                string
	Action, NotAction     texts                       `json:",omitempty"`
	Resource, NotResource texts                       `json:",omitempty"`
	Condition             map[string]map[string]texts `json:",omitempty"`
}

// texts is a policy field that holds a string or a list of strings. It is sorted, because MinIO writes the strings in
// any order.
type texts []string

func (t *texts) UnmarshalJSON(b []byte) error {
	items := []json.RawMessage{b}
	if b[0] == '[' || b[0] == 'n' {
		items = nil
		if err := json.Unmarshal(b, &items); err != nil {
			return err
		}
	}
	for _, item := range items {
		text := string(item)
		if strings.ContainsAny(text[:1], `"[{`) {
			if err := json.Unmarshal(item, &text); err != nil {
				return err
			}
		}
		*t = append(*t, text)
	}
	*t = sortedSet(*t)
	return nil
}

func parseDocument(text []byte) (d document, err error) {
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		return d, err
	}
	if compact.Len() > maxSourcePolicySize {
		return d, fmt.Errorf("it has %d bytes, and a policy here must have at most %d", compact.Len(), access.MaxPolicySize)
	}
	decoder := json.NewDecoder(&compact)
	decoder.DisallowUnknownFields() // one of a later release may narrow an Allow
	if err := decoder.Decode(&d); err != nil {
		return d, fmt.Errorf("it is not a policy that this release can read: %.200s", strings.TrimPrefix(err.Error(), "json: "))
	}
	return d, nil
}

// render returns the policy with these statements, indented if that fits the size limit.
func render(statements ...statement) string {
	d := document{Version: "2012-10-17", Statement: statements}
	text, _ := json.MarshalIndent(d, "", "  ") // it has only strings
	if len(text) > access.MaxPolicySize/4 {
		text, _ = json.Marshal(d)
	}
	return string(text)
}

// parseHere parses a policy by Ashlar's rules. It fails if a cluster would refuse to store the policy.
func parseHere(text string) (*access.Policy, error) {
	p, err := access.ParseIdentityPolicy([]byte(text))
	if err == nil {
		err = p.Check()
	}
	if refused := (*access.PolicyError)(nil); errors.As(err, &refused) {
		return nil, errors.New(refused.Reason)
	} else if err != nil {
		return nil, errors.New(protocol.AsError(err).Detail)
	}
	return p, nil
}

// Remark describes a part that the translation omitted or, if Warning is set, a part that is stricter or has no effect.
type Remark struct {
	Text    string
	Warning bool
}

// Translation is a policy that evaluates in Ashlar as its source does in MinIO, apart from its remarks and the
// differences that docs/reference/minio.md lists.
type Translation struct {
	statements []statement
	// Text is empty and Policy is nil if there are no statements.
	Text    string
	Policy  *access.Policy
	Remarks []Remark
	// hasAllow is set if the policy allows anything, and showsBuckets if MinIO may list buckets for the policy's
	// holder.
	hasAllow, showsBuckets bool
	// uploadsWithoutACL has the resources of the statements that allow uploads, and no change of ACLs.
	uploadsWithoutACL []string
}

// translator translates the statements of one policy.
type translator struct {
	Translation
	// user replaces ${aws:username} unless it is empty. It is needed when the user's name in Ashlar differs from the
	// one in MinIO.
	user string
	// acceptsWider keeps statements that may allow more in Ashlar than in MinIO.
	acceptsWider bool
	number       int
	source       statement
}

// Translate converts a MinIO policy into an Ashlar policy. A non-empty user replaces ${aws:username}. acceptsWider
// keeps the statements that may allow more in Ashlar than in MinIO.
func Translate(text []byte, user string, acceptsWider bool) (*Translation, error) {
	d, err := parseDocument(text)
	if err != nil {
		return nil, err
	}
	t := &translator{user: user, acceptsWider: acceptsWider}
	for i, s := range d.Statement {
		t.number, t.source = i+1, s
		if s.Effect != allow && s.Effect != deny || (s.Action == nil) == (s.NotAction == nil) || s.Resource != nil && s.NotResource != nil {
			return nil, fmt.Errorf("statement %d needs the Effect Allow or Deny, one of Action and NotAction, and at most one of Resource and NotResource", t.number)
		}
		first := len(t.statements)
		t.translateStatement()
		t.keepDenyOfDeletes(first)
		t.keepDenyOfSessions()
	}
	return &t.Translation, t.finish()
}

func (t *Translation) finish() (err error) {
	if len(t.statements) > 0 {
		t.Text = render(t.statements...)
		if t.Policy, err = parseHere(t.Text); err != nil {
			return fmt.Errorf("its translation is refused: %w", err)
		}
	}
	return nil
}

func (t *translator) denies() bool { return t.source.Effect == deny }

func (t *translator) remark(warning bool, format string, args ...any) {
	r := Remark{fmt.Sprintf("statement %d ", t.number) + fmt.Sprintf(format, args...), warning}
	if !slices.Contains(t.Remarks, r) {
		t.Remarks = append(t.Remarks, r)
	}
}

// part is a statement restricted to some of its actions.
type part struct {
	actions    []access.Action
	places     []string
	conditions []condition
}

// translateStatement splits a statement into groups of actions that MinIO evaluates alike, translates each group, and
// merges the results where possible.
func (t *translator) translateStatement() {
	actions := t.findActions()
	if actions == nil {
		return
	}
	remarks, statements := len(t.Remarks), len(t.statements)
	if conditions, holds := t.readConditions(); holds {
		var parts []part
		places := t.readPlaces()
		for s := range scopes {
			p := part{actions: slices.DeleteFunc(slices.Clone(actions), func(a access.Action) bool { return scopeOf(a) != s })}
			if p.places = t.placesFor(s, places); len(p.actions) == 0 || len(p.places) == 0 && t.source.NotResource == nil {
				continue
			}
			for _, p.conditions = range t.adaptToScope(s, conditions) {
				for _, narrow := range t.narrowToMinIO(p) {
					parts = addPart(parts, t.limitSnapshots(narrow, places))
				}
			}
		}
		for _, p := range parts {
			t.addStatement(p)
		}
	}
	if len(t.Remarks) == remarks && len(t.statements) == statements {
		t.remark(true, "has no effect in MinIO, and is left out")
	}
}

// addPart merges the partial statement p into the first of parts that can share its resources and conditions, or else
// appends it.
func addPart(parts []part, p part) []part {
	for i, other := range parts {
		both := simplifyPlaces(slices.Concat(other.places, p.places))
		if reflect.DeepEqual(other.conditions, p.conditions) && other.gainsNothingBy(both) && p.gainsNothingBy(both) {
			parts[i].actions, parts[i].places = slices.Concat(other.actions, p.actions), both
			return parts
		}
	}
	return append(parts, p)
}

func (p part) gainsNothingBy(places []string) bool {
	return !slices.ContainsFunc(places, func(place string) bool {
		return !isCovered(place, p.places) && slices.ContainsFunc(p.actions, func(a access.Action) bool { return mayApply(a, place) })
	})
}

func (t *translator) addStatement(p part) {
	conditions, holds := foldAbsentKeys(p.actions, p.conditions)
	if !holds {
		return
	}
	s := statement{Sid: t.source.Sid, Effect: t.source.Effect}
	for _, c := range conditions {
		c.addTo(&s)
	}
	for _, place := range p.places {
		s.Resource = append(s.Resource, resourcePrefix+place)
	}
	if t.source.NotResource != nil {
		if s.Resource, s.NotResource = nil, s.Resource; s.NotResource == nil {
			s.Resource = texts{resourcePrefix + "*"}
		}
	}
	t.nameActions(&s, p)
	t.warnOfOtherValues(p.actions, conditions)
	if t.warnOfStricterDeny(p); !t.denies() {
		t.hasAllow = true
		if slices.Contains(p.actions, access.PutObject) && !slices.Contains(p.actions, access.PutObjectACL) {
			t.uploadsWithoutACL = append(t.uploadsWithoutACL, s.widestResources()...)
		}
		lists := slices.Contains(p.actions, access.ListBucket) || slices.Contains(p.actions, access.GetBucketLocation)
		listsAll := slices.Contains(p.actions, access.ListAllMyBuckets) && slices.Contains(p.places, "*") == (t.source.NotResource == nil)
		t.showsBuckets = t.showsBuckets || lists && !slices.ContainsFunc(conditions, condition.failsInChoiceOfBuckets) ||
			listsAll && !slices.ContainsFunc(conditions, condition.failsInListOfBuckets)
	}
	t.statements = append(t.statements, s)
}

// IsBuiltIn reports whether t has the same statements as Ashlar's built-in policy of this name. The name alone is not
// enough, because MinIO's built-in policies can be edited.
func (t *Translation) IsBuiltIn(name string) bool {
	text, _ := access.BuiltinPolicy(name)
	d, err := parseDocument([]byte(text))
	return err == nil && reflect.DeepEqual(d.Statement, t.statements)
}

// IsEmpty reports whether source is one of MinIO's ways to say that a service account has no policy.
func IsEmpty(source []byte) bool {
	d, err := parseDocument(source)
	return len(source) == 0 || err == nil && d.Version == "" && len(d.Statement) == 0
}

// Problem describes the first part of the policy that the translation omitted, without the advice on import flags. It
// returns "" if there is none.
func (t *Translation) Problem() string {
	for _, r := range t.Remarks {
		if !r.Warning {
			return strings.TrimSuffix(r.Text, "; "+orAccept)
		}
	}
	return ""
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func quote(name string) string { return protocol.Quote(fmt.Sprintf("%.200s", name)) }
