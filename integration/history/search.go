package history

import (
	"fmt"
	"math"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/ashlar/ashlar/protocol"
)

// infinity is the return time of an open operation in the search.
const infinity = math.MaxInt64

// part is the group of operations that one search checks.
type part struct {
	name  string
	model porcupine.Model
	ops   []porcupine.Operation
}

// prepareForSearch returns the operations for the strict models. It leaves out unanswered
// reads, certain failures and weaker levels. Operations with an unknown outcome are open,
// unless somebody has read what they wrote. Puts get the version that others have read, if
// their own answer does not say it.
func prepareForSearch(ops []Operation) []Operation {
	first := map[string]*Seen{}
	until := map[string]int64{}
	versions := map[string]protocol.Version{}
	for i := range ops {
		for _, s := range ops[i].observations() {
			if at, ok := until[s.Tag]; !ok || ops[i].Return < at {
				until[s.Tag], first[s.Tag] = ops[i].Return, &s
			}
			if !s.Version.IsZero() {
				versions[s.Tag] = s.Version
			}
		}
	}
	var out []Operation
	for _, o := range ops {
		if o.Outcome == Nothing || o.IsRead() && (o.Level != Linearizable || o.Outcome == Unknown) {
			continue
		}
		if o.Outcome == Unknown {
			o.Return = Open
			if seen := first[o.Tag]; o.Verb == Put && seen != nil {
				o.Return, o.Seen = max(until[o.Tag], o.Call), seen
			}
		}
		if o.Verb == Put && o.Seen != nil && o.Seen.Version.IsZero() {
			seen := *o.Seen
			seen.Version = versions[o.Tag]
			o.Seen = &seen
		}
		out = append(out, o)
	}
	return out
}

// byKey groups operations by key, without listings.
func byKey(ops []Operation) []part {
	return groupOperations(ops, func(o *Operation) string {
		if o.Verb == List {
			return ""
		}
		return o.Key
	}, func(string, []Operation) (porcupine.Model, error) { return registerModel, nil })
}

// byPrefix groups operations by prefix, for every prefix that was listed.
func byPrefix(ops []Operation) ([]part, error) {
	listed := map[string]bool{}
	for i := range ops {
		if ops[i].Verb == List {
			listed[ops[i].Key] = true
		}
	}
	var failed error
	parts := groupOperations(ops, func(o *Operation) string {
		prefix := o.Key
		if o.Verb != List {
			prefix = PrefixOf(o.Key)
		}
		if !listed[prefix] {
			return ""
		}
		return prefix
	}, func(_ string, ops []Operation) (porcupine.Model, error) {
		keys, err := keysOf(ops)
		failed = firstError(failed, err)
		return prefixModel(keys), nil
	})
	return parts, failed
}

func firstError(a, b error) error {
	if a != nil {
		return a
	}
	return b
}

func groupOperations(ops []Operation, name func(*Operation) string, model func(string, []Operation) (porcupine.Model, error)) []part {
	groups := map[string][]Operation{}
	for i := range ops {
		if n := name(&ops[i]); n != "" {
			groups[n] = append(groups[n], ops[i])
		}
	}
	var parts []part
	for n, group := range groups {
		m, _ := model(n, group)
		p := part{name: n, model: m}
		for i := range group {
			p.ops = append(p.ops, toPorcupine(&group[i]))
		}
		parts = append(parts, p)
	}
	sort.Slice(parts, func(i, j int) bool { return parts[i].name < parts[j].name })
	return parts
}

// toPorcupine converts an operation. An open one gets a client of its own, because its
// real client continues before it returns.
func toPorcupine(o *Operation) porcupine.Operation {
	p := porcupine.Operation{ClientId: o.Client, Input: o, Output: o, Call: o.Call, Return: o.Return}
	if o.Outcome == Unknown {
		p.ClientId = 1_000_000 + o.ID
	}
	if o.Return == Open {
		p.Return = infinity
	}
	return p
}

var registerModel = porcupine.Model{
	Init: func() any { return register{} },
	Step: func(s, in, _ any) (bool, any) {
		after, ok := s.(register).step(in.(*Operation))
		return ok, after
	},
	DescribeOperation: describeOperation,
	DescribeState:     func(s any) string { return s.(register).String() },
}

func prefixModel(keys []string) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return prefixState{} },
		Step: func(s, in, _ any) (bool, any) {
			after, ok := s.(prefixState).step(keys, in.(*Operation))
			return ok, after
		},
		DescribeOperation: describeOperation,
		DescribeState: func(s any) string {
			text := ""
			for i, k := range keys {
				text += fmt.Sprintf("%s: %s; ", k, s.(prefixState)[i])
			}
			return text
		},
	}
}

func describeOperation(in, _ any) string { return in.(*Operation).String() }

// String describes the operation on one line.
func (o *Operation) String() string {
	text := fmt.Sprintf("#%d client %d: %s %s", o.ID, o.Client, o.Verb, o.Key)
	if o.Condition != Always {
		text += " " + string(o.Condition)
	}
	if o.Condition == IfVersion {
		text += " " + o.If.String()
	}
	if o.Condition == IfTag {
		text += " " + o.IfTag
	}
	if o.Verb == Put {
		text += " " + o.Tag
	}
	text += ": " + string(o.Outcome)
	if o.Seen != nil {
		text += fmt.Sprintf(" %s at %s", o.Seen.Tag, o.Seen.Version)
	}
	for _, s := range o.Listed {
		text += fmt.Sprintf(" [%s %s at %s]", s.Key, s.Tag, s.Version)
	}
	return text
}

// search looks for a valid order of the operations. It stops after the time limit.
func (p *part) search(limit time.Duration) (porcupine.CheckResult, porcupine.LinearizationInfo) {
	return porcupine.CheckOperationsVerbose(p.model, p.ops, limit)
}
