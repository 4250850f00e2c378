package server

import (
	"strings"
	"testing"
)

func TestStopObstacles(t *testing.T) {
	// The machine b stops. Another one has - if it is down, ! if it lacks its redundancy, and . if it is stopping.
	for _, c := range []struct {
		others                 string
		hasRedundancy, mayStop bool
		want                   string
	}{
		{"", true, false, ""},
		{"a c", true, false, ""},
		{"a c", false, false, ""},
		{"a- c", true, true, "a does not respond"},
		{"a! c-", false, true, "c does not respond"},
		{"a c!", true, true, "c lacks"},
		{"a c!.", true, true, "c lacks"},
		{"a! c!", false, true, ""},
		{"a! c!", false, false, "a lacks"},
		{"a. c", true, true, "a stops first"},
		{"a c.", true, true, ""},
		{"a. c", false, false, ""}, // a waits for b
	} {
		var others []neighbor
		for word := range strings.FieldsSeq(c.others) {
			others = append(others, neighbor{
				host: word[:1], responds: !strings.Contains(word, "-"), hasRedundancy: !strings.ContainsAny(word, "-!"), isStopping: strings.Contains(word, "."),
			})
		}
		got := findStopObstacle(others, "b", c.hasRedundancy, func() bool { return c.mayStop })
		if (got == "") != (c.want == "") || !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
