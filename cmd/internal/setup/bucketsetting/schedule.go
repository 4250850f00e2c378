package bucketsetting

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// keepRule is a retention rule of a snapshot schedule, such as hourly=24. period is 0 for the rule "last", which keeps
// the newest snapshots.
type keepRule struct {
	name   string
	count  *int
	period time.Duration
}

func keepRulesOf(s *client.SnapshotSchedule) []keepRule {
	return []keepRule{{"last", &s.Last, 0}, {"hourly", &s.Hourly, time.Hour}, {"daily", &s.Daily, 24 * time.Hour}, {"weekly", &s.Weekly, 7 * 24 * time.Hour}}
}

// parseSchedule reads off, or rules such as every=15m,last=4,hourly=24. Without every, the interval is the shortest
// period that has a rule.
func parseSchedule(input string) (s client.SnapshotSchedule, err error) {
	if strings.EqualFold(input, "off") {
		return s, nil
	}
	wrong := func(why string) (client.SnapshotSchedule, error) {
		return client.SnapshotSchedule{}, fmt.Errorf("rules as in hourly=24,daily=7,weekly=4 or every=15m,last=8, or off; %s", why)
	}
	rules := keepRulesOf(&s)
	var seen []string
	for part := range strings.SplitSeq(input, ",") {
		name, value, _ := strings.Cut(strings.ToLower(strings.TrimSpace(part)), "=")
		switch i := slices.IndexFunc(rules, func(r keepRule) bool { return r.name == name }); {
		case slices.Contains(seen, name):
			return wrong(name + " appears twice")
		case name == "every":
			if s.Every, err = text.ParseWithin(value, protocol.MaxSnapshotEvery); err != nil || s.Every <= 0 || s.Every%time.Second != 0 {
				return wrong("every needs a time such as 15m or 1d, not " + protocol.Quote(value))
			}
		case i < 0:
			return wrong("there is no rule " + protocol.Quote(name))
		default:
			if *rules[i].count, err = strconv.Atoi(value); err != nil || *rules[i].count < 0 {
				return wrong(name + " needs a number, not " + protocol.Quote(value))
			}
		}
		seen = append(seen, name)
	}
	for _, r := range rules {
		if *r.count > 0 {
			s.Every = cmp.Or(s.Every, r.period)
		}
	}
	if s.Every == 0 {
		return wrong("add every=TIME to say how often a snapshot is taken")
	}
	if err := s.Check(); err != nil {
		return wrong(protocol.AsError(err).Detail)
	}
	return s, nil
}

// ScheduleText returns a text that parseSchedule reads as s.
func ScheduleText(s client.SnapshotSchedule) string {
	if s.Every == 0 {
		return "off"
	}
	every := strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(text.Duration(s.Every))
	if text.MayMeanMonths(every) {
		every = "0h" + every
	}
	line := "every=" + every
	for _, r := range keepRulesOf(&s) {
		if *r.count > 0 {
			line += fmt.Sprintf(",%s=%d", r.name, *r.count)
		}
	}
	return line
}
