package miniopolicy

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/access"
)

// onRequestTag turns a condition on an existing object tag into one on the request's tag, which is the value that MinIO
// uses for some actions.

func (c condition) onRequestTag() condition {
	if tag, found := strings.CutPrefix(c.key, existingTag); found {
		c.key = access.KeyRequestTag + tag
	}
	return c
}

func (c condition) onExistingTag() condition {
	if tag, found := strings.CutPrefix(c.key, access.KeyRequestTag); found {
		c.key = existingTag + tag
	}
	return c
}

// adaptToScope adapts conditions to the way MinIO evaluates them for the group of actions s. It returns one list of
// conditions per resulting statement.
func (t *translator) adaptToScope(s scope, conditions []condition) [][]condition {
	if s == ofNewTags && slices.ContainsFunc(conditions, func(c condition) bool { return c.isOf(existingTag) }) {
		return t.askOldAndNewTags(conditions)
	}
	var adapted []condition
	for _, c := range conditions {
		switch {
		case s == ofUpload:
			adapted = append(adapted, c.onRequestTag())
		case s == ofTaggedObject && c.key == requestTagKeys:
			t.remark(false, "allows less about reading objects and removing their tags; MinIO takes their tags for %s there", c.key)
			if !t.denies() {
				return nil
			}
		case s == ofTaggedObject:
			adapted = append(adapted, c.onExistingTag())
		case s == ofBucket || !c.isOf(existingTag) && (s != ofLegalHold || c.key != access.KeyLegalHold):
			adapted = append(adapted, c)
		case c.holdsWithoutKey() != t.denies():
			// Dropping the condition would match MinIO's behavior, but would remove a protection that the policy's
			// author intended.
			what := "the tags of an object for deletes, locks and ACLs"
			if c.key == access.KeyLegalHold {
				what = "the status of a legal hold that is set after an upload"
			}
			t.remark(true, "also reads %s here, and so allows less than in MinIO", what)
			adapted = append(adapted, c)
		case !t.denies():
			return nil
		}
	}
	return [][]condition{adapted}
}

// askOldAndNewTags allows a change of tags only if both MinIO and the literal statement allow it. With MinIO's behavior
// alone, users could give any object the tag that grants them access.
func (t *translator) askOldAndNewTags(conditions []condition) [][]condition {
	t.remark(true, "reads both the old and the new tags when they are changed, and so allows less than MinIO, which reads only the new ones")
	var ofMinIO, both []condition
	for _, c := range conditions {
		if ofMinIO, both = append(ofMinIO, c.onRequestTag()), append(both, c); c.isOf(existingTag) {
			both = append(both, c.onRequestTag())
		}
	}
	if t.denies() {
		return [][]condition{conditions, ofMinIO}
	}
	return [][]condition{both}
}

// failsInListOfBuckets reports whether a condition is false for every request for the list of buckets.
func (c condition) failsInListOfBuckets() bool {
	return c.isOf(listPrefix, access.KeyDelimiter, access.KeyMaxKeys, existingTag, access.KeyRequestTag, requestTagKeys) && !c.holdsWithoutKey()
}

// failsInChoiceOfBuckets reports whether a condition is false when MinIO filters the list of buckets for a user. MinIO
// evaluates each bucket like an object listing with an empty prefix and the delimiter /.
func (c condition) failsInChoiceOfBuckets() bool {
	switch {
	case c.isOf(listPrefix, access.KeyDelimiter) && c.operator == "Null":
		return !c.hasValue("false")
	case c.key == listPrefix:
		return c.matchesEmpty() == c.isNegated()
	case c.key == access.KeyDelimiter:
		return (c.hasValue("/") || c.hasValue("*")) == c.isNegated()
	}
	return c.failsInListOfBuckets()
}

// otherValues lists the condition keys whose value differs between MinIO and Ashlar in only some requests of an action.
// No policy can single out those requests.
var otherValues = []struct {
	key string
	// action is the affected action, or 0 for all actions.
	action access.Action
	what   string
}{
	{existingTag, access.GetObject, "reads the tags of an object also when it is copied or its attributes are read; MinIO does not"},
	{access.KeyRequestTag, access.PutObject, inheritedTags},
	{requestTagKeys, access.PutObject, inheritedTags},
	{access.KeyLockDays, 0, "reads the days of a retention also in an upload; MinIO does not"},
	{access.KeyCopySource, access.PutObject, "reads the source of a copy as BUCKET/NAME; MinIO reads the header as it was sent"},
	{versionID, access.DeleteObjectVersion, "reads the version also in a delete of several objects; MinIO does not"},
	{versionID, access.PutObject, "has no version in a copy; MinIO takes that of its source"},
	{access.KeySourceIP, 0, behindProxy},
	{access.KeySecureTransport, 0, behindProxy},
}

const (
	inheritedTags = "reads the tags that a copy inherits; MinIO does not"
	behindProxy   = "is about the connection; behind a proxy, start the gateway with --trusted-proxies"
)

func (t *translator) warnOfOtherValues(actions []access.Action, conditions []condition) {
	for _, v := range otherValues {
		if (v.action == 0 || slices.Contains(actions, v.action)) && slices.ContainsFunc(conditions, func(c condition) bool { return c.isOf(v.key) }) {
			t.remark(true, "%s", v.what)
		}
	}
}

const orAccept = "--accept-wider-access keeps it as it is written"

// narrowToMinIO splits off the actions of p for which a condition may allow more in Ashlar than in MinIO. An Allow
// drops those actions, and a Deny applies to them without that condition.
func (t *translator) narrowToMinIO(p part) (parts []part) {
	if t.acceptsWider {
		return []part{p}
	}
	for _, a := range p.actions {
		kept := slices.DeleteFunc(slices.Clone(p.conditions), func(c condition) bool {
			if !t.mayAllowMore(a, c) {
				return false
			}
			outcome := "is left out for"
			if t.denies() {
				outcome = "denies without that condition for"
			}
			t.remark(false, "could allow more than in MinIO by its condition on %s, so it %s the actions concerned; %s", c.key, outcome, orAccept)
			return true
		})
		if len(kept) == 0 {
			kept = nil
		}
		if t.denies() || len(kept) == len(p.conditions) {
			parts = addPart(parts, part{[]access.Action{a}, p.places, kept})
		}
	}
	return parts
}

// mayAllowMore reports whether c uses a key of otherValues such that Ashlar may allow a request that MinIO refuses.
func (t *translator) mayAllowMore(a access.Action, c condition) bool {
	needsKey := c.holdsWithoutKey() == t.denies()
	switch {
	case c.isOf(existingTag):
		return needsKey && (a == access.ReadPast || slices.Contains(guards[a], "GetObject"))
	case c.isOf(access.KeyRequestTag, requestTagKeys), c.key == access.KeyCopySource && c.operator != "Null":
		return needsKey && a == access.PutObject
	case c.key == access.KeyLockDays:
		return needsKey && (a == access.PutObject || a == access.PutObjectRetention)
	case c.key == versionID:
		return needsKey && a == access.DeleteObjectVersion || !needsKey && a == access.PutObject
	}
	return false
}
