package report

import (
	"slices"

	"github.com/ashlar/ashlar/client"
)

// ExpiryTotal is the total for one action of one lifecycle rule.
type ExpiryTotal struct {
	Rule   string `json:"rule"`
	Action string `json:"action"`
	Count  int64  `json:"count"`
	Bytes  int64  `json:"bytes"`
}

// ExpiryTotals are the totals of a lifecycle dry run for each rule and action, in order of first occurrence.
type ExpiryTotals []ExpiryTotal

// Add counts one item.
func (totals *ExpiryTotals) Add(e client.Expiry) {
	action := ExpiryAction(e)
	at := slices.IndexFunc(*totals, func(t ExpiryTotal) bool { return t.Rule == e.Rule && t.Action == action })
	if at < 0 {
		at, *totals = len(*totals), append(*totals, ExpiryTotal{Rule: e.Rule, Action: action})
	}
	(*totals)[at].Count++
	(*totals)[at].Bytes += e.Size
}

// ExpiryAction returns the lifecycle action of e. If the action is blocked, it returns held (by a change feed
// reader) or locked (by object lock).
func ExpiryAction(e client.Expiry) string {
	switch {
	case e.Reader != "":
		return "held"
	case e.Locked:
		return "locked"
	}
	return string(e.Action)
}
