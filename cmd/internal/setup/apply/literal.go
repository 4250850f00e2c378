package apply

import (
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// WarnOfLifecycle names the prefixes of rules that look like a pattern or a list.
func WarnOfLifecycle(c lifecycle.Config) (warnings []string) {
	for _, r := range c.Rules {
		warnings = append(warnings, literal.WarnOfPrefix(r.Prefix)...)
	}
	return warnings
}

// WarnOfNotifications names the prefixes and suffixes of rules that look like a pattern or a list.
func WarnOfNotifications(rules []client.NotificationRule) (warnings []string) {
	for _, r := range rules {
		warnings = slices.Concat(warnings, literal.WarnOfPrefix(r.Prefix), literal.WarnOfSuffix(r.Suffix))
	}
	return warnings
}

// warnOfPeriod cites the line of a value whose minutes may be meant as months.
func (n node) warnOfPeriod() (warnings []string) {
	for _, warning := range literal.WarnOfPeriod(n.name, n.Value) {
		warnings = append(warnings, n.errorf("%s", warning).Error())
	}
	return warnings
}

// rulesRow is a bucket setting that consists of rules. Warnings about the rules cite the setting's line in the setup
// file.
type rulesRow[T any] struct {
	setting[bucket, T]
	warn func(T) []string
}

func withWarnings[T any](warn func(T) []string, s setting[bucket, T]) row[bucket] {
	return rulesRow[T]{s, warn}
}

func (r rulesRow[T]) want(n node) (wanted[bucket], error) {
	value, err := r.parse(n)
	if err != nil {
		return wanted[bucket]{}, err
	}
	w := r.wantValue(n, value)
	for _, warning := range r.warn(value) {
		w.warnings = append(w.warnings, n.errorf("%s", warning).Error())
	}
	return w, nil
}
