package advice

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/pb"
)

// Key returns the code and the subject of a finding, as the field cause of its symptoms has them.
func Key(code, subject string) string { return strings.TrimSpace(code + " " + subject) }

// KeyOf returns the [Key] of f.
func KeyOf(f *pb.Finding) string { return Key(f.GetCode(), f.GetSubject()) }

// AddSymptom links a finding to its cause, which must not be a symptom itself. A cause is as severe as its worst symptom.
func AddSymptom(cause, symptom *pb.Finding) {
	symptom.Cause = KeyOf(cause)
	cause.Severity = min(cause.GetSeverity(), symptom.GetSeverity())
}

// Group returns each cause with its symptoms after it, and otherwise keeps the order. A symptom whose cause is not in
// the list forms a group of its own, at the end.
func Group[T any](all []T, identify func(T) (key, cause string)) (groups [][]T) {
	places := map[string]int{}
	var symptoms []T
	for _, one := range all {
		if key, cause := identify(one); cause == "" {
			places[key] = len(groups)
			groups = append(groups, []T{one})
		} else {
			symptoms = append(symptoms, one)
		}
	}
	for _, one := range symptoms {
		_, cause := identify(one)
		if at, found := places[cause]; found {
			groups[at] = append(groups[at], one)
		} else {
			groups = append(groups, []T{one})
		}
	}
	return groups
}

// Sort puts the worst findings first, each with its symptoms after it. Otherwise it keeps their order.
func Sort(found []*pb.Finding) {
	slices.SortStableFunc(found, func(a, b *pb.Finding) int { return cmp.Compare(a.GetSeverity(), b.GetSeverity()) })
	groups := Group(found, func(f *pb.Finding) (string, string) { return KeyOf(f), f.GetCause() })
	copy(found, slices.Concat(groups...))
}
