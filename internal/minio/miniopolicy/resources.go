package miniopolicy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/access"
)

// UserNameKey is the condition key and variable with the name of the user.
const UserNameKey = "aws:username"

const (
	resourcePrefix = "arn:aws:s3:::"
	oneCharacter   = "the wildcard ?, which is one byte in MinIO and one character here"
)

// variable matches a policy variable, even without its closing brace.
var variable = regexp.MustCompile(`\$\{[^}]*\}?`)

// replaceVariables converts MinIO's policy variables in text to Ashlar's. A variable without an equivalent becomes *,
// and is returned as unknown.
func (t *translator) replaceVariables(text string) (replaced, unknown string) {
	replaced = variable.ReplaceAllStringFunc(text, func(v string) string {
		switch {
		case v == "${aws:username}" || v == "${aws:userid}":
			if t.user == "" {
				return "${" + UserNameKey + "}"
			}
			return strings.ReplaceAll(t.user, "$", "${$}")
		case claimVariable.MatchString(v):
			return v
		}
		unknown = v
		return "*"
	})
	return replaced, unknown
}

var claimVariable = regexp.MustCompile(`^\$\{jwt:\w+\}$`)

// readPlaces returns the patterns of the source's resources, without the ARN's prefix.
func (t *translator) readPlaces() (places []string) {
	for _, resource := range slices.Concat(t.source.Resource, t.source.NotResource) {
		place, isOfS3 := strings.CutPrefix(resource, resourcePrefix)
		if !isOfS3 && resource != "*" {
			continue
		}
		place, unknown := t.replaceVariables(place)
		switch {
		case unknown != "" && t.isWiderSafe():
			t.remark(false, "has %s, which does not exist here; it stands for any text, so the policy allows less", quote(unknown))
		case unknown != "":
			t.remark(false, "has %s, which does not exist here; that resource is left out, so the policy allows less", quote(unknown))
			continue
		}
		// Bucket names are ASCII, so whether "?" matches a byte or a character matters only in the object name.
		switch name := strings.IndexAny(place, "/*"); {
		case name < 0 || !strings.Contains(place[name:], "?"):
		case t.acceptsWider:
			t.remark(true, "has %s", oneCharacter)
		case t.isWiderSafe():
			t.remark(false, "has %s; it stands for any text, so the policy allows less; %s", oneCharacter, orAccept)
			place = place[:name] + strings.ReplaceAll(place[name:], "?", "*")
		default:
			t.remark(false, "has %s; that resource is left out, so the policy allows less; %s", oneCharacter, orAccept)
			continue
		}
		if place != "" && place[0] != '/' {
			places = append(places, place)
		}
	}
	return places
}

// isWiderSafe reports whether widening the statement's resource patterns can only reduce what the policy allows.
func (t *translator) isWiderSafe() bool { return t.denies() == (t.source.NotResource == nil) }

// placesFor translates MinIO's resource patterns (places) into equivalent Ashlar patterns, for the actions of a scope.
func (t *translator) placesFor(s scope, places []string) (found []string) {
	for _, place := range places {
		switch s {
		case ofBucket:
			found = append(found, bucketsOf(place)...)
		case ofObjectACL:
			for _, bucket := range bucketsOf(place) {
				// A wildcard before the end of the bucket pattern could match the slash, and so the objects of other
				// buckets.
				isExact := !hasWildcard(strings.TrimRight(bucket, "*"))
				if isExact || t.isWiderSafe() {
					found = append(found, objectsIn(bucket))
				}
				if !isExact && (t.names("GetBucketPolicy") || t.names("PutBucketPolicy")) {
					t.remark(true, "allows less about the ACLs of objects here, because of the wildcard in %s", quote(bucket))
				}
			}
		default:
			if hasWildcard(place) || strings.Contains(place, "/") {
				found = append(found, place)
			}
			if !hasWildcard(place) && strings.Contains(place, "/") && !strings.HasSuffix(place, "/") {
				found = append(found, place+"/") // MinIO takes the marker of a folder for the object of that name
			}
		}
	}
	return simplifyPlaces(found)
}

// bucketsOf returns the patterns of the buckets that a resource covers. MinIO compares it with BUCKET, and
// matches its wildcards against BUCKET/.
func bucketsOf(place string) (buckets []string) {
	if bucket, name, found := strings.Cut(place, "/"); found || !hasWildcard(place) {
		if strings.Trim(name, "*") != "" {
			return nil
		}
		return []string{bucket}
	}
	if strings.HasSuffix(place, "*") {
		buckets = append(buckets, place)
	}
	if bucket, found := strings.CutSuffix(strings.TrimRight(place, "*"), "?"); found && bucket != "" {
		buckets = append(buckets, bucket)
	}
	return buckets
}

func objectsIn(buckets string) string {
	if strings.HasSuffix(buckets, "*") {
		return buckets
	}
	return buckets + "/*"
}

func hasWildcard(place string) bool { return strings.ContainsAny(place, "*?") }

// mayApply reports whether the resource pattern place can match a resource of the action in Ashlar.
func mayApply(a access.Action, place string) bool {
	if a.IsOnObject() {
		return hasWildcard(place) || strings.Contains(place, "/")
	}
	return !strings.Contains(place, "/")
}

// isCovered reports whether one of the patterns in by certainly matches every resource that the pattern place matches.
func isCovered(place string, by []string) bool {
	return slices.ContainsFunc(by, func(other string) bool {
		start, isOpen := strings.CutSuffix(other, "*")
		return other == place || isOpen && strings.HasPrefix(place, start)
	})
}

// simplifyPlaces sorts patterns, and removes those that another one covers.
func simplifyPlaces(places []string) []string {
	places = sortedSet(places)
	for i := len(places) - 1; i >= 0; i-- {
		if isCovered(places[i], places[:i]) || isCovered(places[i], places[i+1:]) {
			places = slices.Delete(places, i, i+1)
		}
	}
	return places
}
