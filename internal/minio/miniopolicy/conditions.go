package miniopolicy

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/access"
)

const (
	forAll, forAny = "ForAllValues:", "ForAnyValue:"
	ifExists       = "IfExists"
	existingTag    = "s3:ExistingObjectTag/"
	requestTagKeys = "s3:RequestObjectTagKeys"
	versionID      = "s3:versionid"
	listPrefix     = "s3:prefix"
)

// condition is one entry of a policy statement's Condition: an operator, a condition key and its values.
type condition struct {
	qualifier, operator, suffix string
	key                         string
	values                      texts
}

func (c condition) name() string    { return c.qualifier + c.operator + c.suffix }
func (c condition) isNegated() bool { return strings.Contains(c.operator, "Not") }

// isOf reports whether the condition key begins with one of the given prefixes.
func (c condition) isOf(keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(c.key, key) })
}

func (c condition) addTo(s *statement) {
	if s.Condition == nil {
		s.Condition = map[string]map[string]texts{}
	}
	if s.Condition[c.name()] == nil {
		s.Condition[c.name()] = map[string]texts{}
	}
	s.Condition[c.name()][c.key] = c.values
}

// holdsWithoutKey reports whether Ashlar evaluates the condition as true for a request that lacks the condition key.
func (c condition) holdsWithoutKey() bool {
	if c.operator == "Null" {
		return c.hasValue("true")
	}
	return c.suffix == ifExists || c.qualifier == forAll || c.isNegated() && c.qualifier != forAny
}

func (c condition) hasValue(value string) bool {
	return slices.ContainsFunc(c.values, func(v string) bool { return strings.EqualFold(v, value) })
}

func (c condition) matchesEmpty() bool {
	return slices.ContainsFunc(c.values, func(v string) bool {
		return v == "" || strings.HasSuffix(c.operator, "Like") && strings.Trim(v, "*") == ""
	})
}

// neverMissing are the condition keys that MinIO treats as empty strings when Ashlar treats them as absent.
var neverMissing = []string{"aws:Referer", "aws:UserAgent", versionID}

// readConditions translates the conditions of the source statement. holds is false if the statement must be dropped.
func (t *translator) readConditions() (all []condition, holds bool) {
	for _, operator := range slices.Sorted(maps.Keys(t.source.Condition)) {
		for _, key := range slices.Sorted(maps.Keys(t.source.Condition[operator])) {
			c, err := t.translateCondition(operator, key, t.source.Condition[operator][key])
			if err == nil && slices.ContainsFunc(all, c.collidesWith) {
				err = fmt.Errorf("it would be the second %s of %s", c.name(), c.key)
			}
			switch {
			case err != nil && t.denies():
				t.remark(false, "now denies without its condition %s on %s: %v", quote(operator), quote(key), err)
			case err != nil:
				t.remark(false, "is left out for its condition %s on %s: %v", quote(operator), quote(key), err)
				return nil, false
			case c.operator != "Null" || !slices.Contains(neverMissing, c.key):
				all = append(all, c)
			case !c.hasValue("false"):
				return nil, false
			}
		}
	}
	return all, true
}

// collidesWith reports whether one statement cannot have both conditions, also after adaptToScope.
func (c condition) collidesWith(other condition) bool {
	return c.name() == other.name() && c.onRequestTag().key == other.onRequestTag().key
}

func (t *translator) translateCondition(operator, key string, values texts) (c condition, err error) {
	if qualifier, rest, found := strings.Cut(operator, ":"); found {
		c.qualifier, operator = qualifier+":", rest
	}
	if c.operator = strings.TrimSuffix(operator, ifExists); c.operator != operator {
		c.suffix = ifExists
	}
	if c.key = access.FindConditionKey(key); c.key == "aws:userid" {
		c.key = UserNameKey
	}
	switch {
	case strings.HasPrefix(c.operator, "Date"):
		return c, errors.New("conditions on the date or time are not supported")
	case c.key == "" || c.key == "aws:PrincipalType":
		return c, errors.New("that condition key is not supported")
	case c.key == UserNameKey && t.user != "":
		return c, errors.New("the user has another name here")
	}
	for _, value := range values {
		if value, err = t.translateValue(c, value); err != nil {
			return c, err
		}
		c.values = append(c.values, value)
	}
	if c.values = sortedSet(c.values); c.operator == "BinaryEquals" {
		c.operator = "StringEquals"
	}
	c.adaptToMissingKey()
	trial := statement{Effect: allow, Action: texts{"s3:*"}, Resource: texts{resourcePrefix + "*"}}
	c.addTo(&trial)
	if _, err = parseHere(render(trial)); err == nil && c.values == nil {
		err = errors.New("it has no value")
	}
	return c, err
}

func (t *translator) translateValue(c condition, value string) (string, error) {
	if c.operator == "BinaryEquals" {
		decoded, err := base64.StdEncoding.DecodeString(value)
		if value = string(decoded); err != nil || strings.ToValidUTF8(value, "") != value {
			return "", errors.New("its value must be a string")
		}
	}
	if strings.HasSuffix(c.operator, "Like") && strings.Contains(value, "?") && !t.acceptsWider {
		return "", fmt.Errorf("it has %s; %s", oneCharacter, orAccept)
	}
	if c.key == access.KeyCopySource {
		value = strings.TrimPrefix(value, "/")
	}
	value, unknown := t.replaceVariables(value)
	if unknown != "" {
		return "", fmt.Errorf("%s does not exist here", quote(unknown))
	}
	return value, nil
}

// adaptToMissingKey chooses the qualifier that gives MinIO's results for a key with no value, or with several.
func (c *condition) adaptToMissingKey() {
	switch {
	case slices.Contains(neverMissing, c.key) && strings.HasPrefix(c.operator, "String"):
		matchesEmpty := c.matchesEmpty()
		if c.qualifier, c.suffix = "", ""; matchesEmpty && c.isNegated() {
			c.qualifier = forAny
		} else if matchesEmpty {
			c.suffix = ifExists
		}
	case c.operator == "NumericNotEquals":
		c.qualifier = forAny
	// MinIO negates the overall result, not the result for each value, so swap ForAllValues and ForAnyValue.
	case c.isNegated() && c.qualifier == forAll:
		c.qualifier = forAny
	case c.isNegated() && c.qualifier == forAny:
		c.qualifier = forAll
	}
}

// foldAbsentKeys evaluates in advance the conditions whose key none of the actions provides. A cluster would reject
// them as mistakes.
func foldAbsentKeys(actions []access.Action, conditions []condition) (rest []condition, holds bool) {
	lists, isOnObjects := slices.ContainsFunc(actions, access.Action.IsListing), slices.ContainsFunc(actions, access.Action.IsOnObject)
	for _, c := range conditions {
		isAbsent := !lists && c.isOf(listPrefix, access.KeyDelimiter, access.KeyMaxKeys) ||
			!isOnObjects && c.isOf(existingTag, versionID, access.KeyCopySource, "s3:object-lock-", "s3:x-amz-server-side-encryption")
		if !isAbsent {
			rest = append(rest, c)
		} else if !c.holdsWithoutKey() {
			return nil, false
		}
	}
	return rest, true
}
