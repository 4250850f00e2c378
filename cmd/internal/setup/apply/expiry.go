package apply

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// maxNamedRules bounds the rules that a warning names.
const maxNamedRules = 5

// WarnOfHiding names the rules that only hide objects in a bucket with versions, because no rule deletes those later.
func WarnOfHiding(b client.Bucket, c lifecycle.Config) string {
	var ids []string
	for _, r := range c.Named().Rules {
		if expiresCurrent(r) && !slices.ContainsFunc(c.Rules, func(other lifecycle.Rule) bool { return freesAfter(other, r) }) {
			ids = append(ids, protocol.Quote(r.ID))
		}
	}
	if len(ids) == 0 || !hasVersions(b) {
		return ""
	}
	return fmt.Sprintf("the bucket %s has versions, so expiry only hides them behind delete markers, and frees no space (rules: %s); "+
		"to delete versions a week after they are hidden or overwritten, add a rule with `expire-noncurrent-after: 7d` and without `keep-noncurrent`", b.Name, joinRuleIDs(ids))
}

// WarnOfCounting names the rules through which overwrites destroy versions, because they expire them by their number alone.
func WarnOfCounting(b client.Bucket, c lifecycle.Config) string {
	var ids []string
	for _, r := range c.Named().Rules {
		if r.ExpiresByCount() {
			ids = append(ids, protocol.Quote(r.ID))
		}
	}
	if len(ids) == 0 || !hasVersions(b) || b.TrashKeep > 0 {
		return ""
	}
	return fmt.Sprintf("the bucket %s expires versions by their number alone, so ransomware or a stolen key can destroy them within minutes by overwriting (rules: %s); "+
		"add `expire-noncurrent-after: 30d` beside `keep-noncurrent`, or run `ashlar bucket set %[1]s --trash 30d`", b.Name, joinRuleIDs(ids))
}

// WarnOfRules returns the results of WarnOfHiding and WarnOfCounting that are not empty.
func WarnOfRules(b client.Bucket, c lifecycle.Config) []string {
	return slices.DeleteFunc([]string{WarnOfHiding(b, c), WarnOfCounting(b, c)}, func(warning string) bool { return warning == "" })
}

func joinRuleIDs(ids []string) string {
	if len(ids) > maxNamedRules {
		ids = append(ids[:maxNamedRules], "and more")
	}
	return strings.Join(ids, ", ")
}

// DeletesData reports whether a rule deletes an object or a version, and does not only hide it.
func DeletesData(b client.Bucket, c lifecycle.Config) bool {
	return slices.ContainsFunc(c.Rules, func(r lifecycle.Rule) bool {
		if !r.Disabled && max(r.NoncurrentDays, r.NewerVersions) > 0 {
			return true
		}
		return expiresCurrent(r) && b.Versioning != client.VersioningEnabled
	})
}

func hasVersions(b client.Bucket) bool {
	return b.Versioning == client.VersioningEnabled || b.Versioning == client.VersioningSuspended
}

func expiresCurrent(r lifecycle.Rule) bool {
	hasExpiry := r.Days > 0 || !r.Date.IsZero()
	return hasExpiry && !r.Disabled
}

// freesAfter reports whether r deletes all the versions that another rule hides.
func freesAfter(r, hiding lifecycle.Rule) bool {
	if !r.Covers(hiding.Prefix) || r.NoncurrentDays == 0 || r.NewerVersions > 0 {
		return false
	}
	r.Prefix, hiding.Prefix = "", ""
	own, _ := DescribeRule(r)
	other, _ := DescribeRule(hiding)
	return own == "" || own == other
}

// ListRules returns each rule in one line, in the words of the YAML file.
func ListRules(c lifecycle.Config) (lines []string) {
	for _, r := range c.Named().Rules {
		lines = append(lines, "id="+text.QuoteIfNeeded(r.ID)+" "+showRule(r))
	}
	return lines
}
