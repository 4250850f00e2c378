package s3event

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ReadsWarning is the warning for a notification rule that subscribes to read events (see AsksForReads).
const ReadsWarning = "reads are not reported, so s3:ObjectAccessed sends nothing"

// IsRead reports whether a pattern selects only reads. A rule may have one beside others, because `mc event add` asks for
// reads by default. It stays in the rule, so that `mc event rm` finds the rule again.
func IsRead(pattern string) bool {
	what, ok := strings.CutPrefix(pattern, "s3:ObjectAccessed:")
	return ok && slices.Contains([]string{"*", "Get", "Head", "Attributes", "GetRetention", "GetLegalHold"}, what)
}

// AsksForReads reports whether one of the patterns is for reads.
func AsksForReads(patterns []string) bool { return slices.ContainsFunc(patterns, IsRead) }

// CheckPatterns returns InvalidArgument if a rule with these patterns would wait for an event that never comes.
func CheckPatterns(patterns []string) error {
	for _, pattern := range patterns {
		if !IsKnown(pattern) && !IsRead(pattern) {
			return protocol.Errorf(protocol.InvalidArgument,
				"there is no event %s; s3:ObjectCreated:*, s3:ObjectRemoved:*, s3:LifecycleExpiration:*, s3:ObjectTagging:* and s3:ObjectAcl:Put are some events of S3",
				protocol.Quote(pattern))
		}
	}
	switch {
	case AsksForReads(patterns) && !slices.ContainsFunc(patterns, IsKnown):
		return protocol.Errorf(protocol.InvalidArgument, "reads are not reported, so this rule would send nothing; with mc, write --event put,delete")
	case slices.Contains(patterns, posted) && !MatchesAny(patterns, put):
		return protocol.Errorf(protocol.InvalidArgument, "form uploads (POST) are reported as puts; add s3:ObjectCreated:Put to the rule")
	}
	return nil
}

// Selects reports whether a rule sends an event to a webhook.
func Selects(r *pb.NotificationRule, to *pb.Webhook, e *pb.FeedEvent) bool {
	name, matches := Name(e), Matches
	if to.GetMinioFormat() {
		matches = matchesInMinIO
	}
	return slices.ContainsFunc(r.GetEvents(), func(pattern string) bool { return matches(pattern, name) }) && passesFilter(r, e.GetName())
}

// HasWildcards reports whether the filter of a rule is a pattern. Only MinIO's ARN makes it one: in S3, * is a literal
// character.
func HasWildcards(arn, prefix, suffix string) bool {
	return strings.HasPrefix(arn, "arn:minio:") && strings.ContainsAny(prefix+suffix, "*?")
}

func passesFilter(r *pb.NotificationRule, name string) bool {
	if HasWildcards(r.GetArn(), r.GetPrefix(), r.GetSuffix()) {
		return matchesWildcards(r.GetPrefix()+"*"+r.GetSuffix(), name)
	}
	return strings.HasPrefix(name, r.GetPrefix()) && strings.HasSuffix(name, r.GetSuffix())
}

// matchesWildcards takes * for any text, slashes included, and ? for one character. It goes back only to the last star,
// so its time is at most the product of the two lengths.
func matchesWildcards(pattern, name string) bool {
	want, have := []rune(pattern), []rune(name)
	w, h, star, resume := 0, 0, -1, 0
	for h < len(have) {
		switch {
		case w < len(want) && want[w] == '*':
			star, resume, w = w, h, w+1
		case w < len(want) && (want[w] == '?' || want[w] == have[h]):
			w, h = w+1, h+1
		case star < 0:
			return false
		default:
			resume++
			w, h = star+1, resume
		}
	}
	return strings.Trim(string(want[w:]), "*") == ""
}
