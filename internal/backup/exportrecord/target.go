package exportrecord

import (
	"regexp"
	"strings"
)

// ChoicePrefix follows the target in the label of a partial export.
const ChoicePrefix = " (only bucket"

// shortened matches the end of a label that was too long for a record.
var shortened = regexp.MustCompile(`\.\.\.[0-9a-f]{16}$`)

// SplitTarget splits the label of a record into a host and a folder, or no host and a URL. isWhole is false if the
// label has only the beginning of the target.
func SplitTarget(label string) (host, target string, isWhole bool) {
	label, _, _ = strings.Cut(label, ChoicePrefix)
	host, target, hasHost := strings.Cut(label, ":")
	if !hasHost || strings.HasPrefix(target, "//") {
		host, target = "", label
	}
	return host, target, !shortened.MatchString(target)
}
