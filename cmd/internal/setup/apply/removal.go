package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
)

// ended is the latest statement about an entry that was disabled because its source removed it.
var ended = statement{value: "ended"}

// grantingSettings are those whose removal ends them. Any other setting stays as it is.
var grantingSettings = []string{"allow", "groups", "attach", "policy", "acl", "mirror"}

func (d declaration) has(e Entry) bool { return d.values[line{e, exists}] != "" || d.mentioned[e] }

// listLatest returns the lines in which this source has had the last word, in a fixed order.
func (m *Memory) listLatest() []line {
	lines := slices.DeleteFunc(m.latest.listLines(), func(l line) bool { return m.id == "" || m.latest.get(l).source != m.id })
	slices.SortFunc(lines, compareLines)
	return lines
}

func compareLines(a, b line) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Name, b.Name), cmp.Compare(a.setting, b.setting))
}

// seemsMistaken reports whether a source has lost all its entries, or several keys and with them the last one.
func (p *Plan) seemsMistaken(before []line) bool {
	var kept, keptKeys, lostKeys int
	for _, l := range before {
		switch isKey := l.Kind == "key" && l.setting == exists; {
		case p.declared.has(l.Entry) && isKey:
			keptKeys++
			kept++
		case p.declared.has(l.Entry), p.declared.values[l] != "":
			kept++
		case isKey:
			lostKeys++
		}
	}
	return kept == 0 || lostKeys > 1 && keptKeys == 0
}

// planRemovals ends the access that the source has declared before, and no longer does.
func (p *Plan) planRemovals(ctx context.Context, c *client.Client) error {
	m, before := p.memory, p.memory.listLatest()
	seemsMistaken := !m.source.Overwrites && p.seemsMistaken(before)
	for _, l := range before {
		if p.declared.values[l] != "" || p.declared.mentioned[l.Entry] {
			continue
		}
		s, err := p.planRemoval(ctx, c, l)
		if err != nil && !errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.ErrNoSuchBucket) {
			return err
		}
		if s == nil {
			continue
		}
		switch change := &s.changes[0]; {
		case seemsMistaken:
			p.isMistaken = true
			change.Refused = "the source has lost all its entries or all its keys, so it may be the wrong one; " +
				"correct it, or make this change by hand or with --overwrite"
		case m.source.Machine != "" && m.own.get(l).value == "":
			change.Refused = "a newer or another file at this path has declared it; correct this machine's file, " +
				"make this change by hand, or give different files different names in the field source"
		case l.Kind == "key" && l.Name == m.source.KeyInUse:
			change.Refused = "you are using this key; run the command with another one"
		}
		s.ends = l
		p.steps = append(p.steps, *s)
	}
	for _, l := range m.own.listLines() {
		other := m.latest.get(l).source
		if l.setting == exists && l.Kind != "bucket" && !p.declared.has(l.Entry) && other != "" && other != m.id {
			p.Warnings = append(p.Warnings, fmt.Sprintf("the %s %s stays, because another setup file or an import has declared it since", l.Kind, l.Name))
		}
	}
	return nil
}

// maxNamedEntries is how many entries one warning names.
const maxNamedEntries = 10

// warnOfFormerSources is for a file that the cluster does not know, as in a new folder of a CI job. If it has entries of
// another source, it may be a later version of that one, and nothing ends what it has dropped.
func (p *Plan) warnOfFormerSources() {
	m, isFormer := p.memory, map[string]bool{}
	if len(m.own.records) > 0 {
		return
	}
	for l := range p.declared.values {
		if said := m.latest.get(l); l.setting == exists && said.value != "" && said != ended {
			isFormer[said.source] = m.id == "" || said.source != m.id
		}
	}
	var dropped []string
	for e := range m.latest.records {
		said, givesAccess := m.latest.get(line{e, exists}), e.Kind == "key" || findField(line{e, "disabled"}) != nil
		if givesAccess && said.value == digest("") && isFormer[said.source] && !p.declared.has(e) {
			dropped = append(dropped, e.Kind+" "+e.Name)
		}
	}
	if len(dropped) > 0 {
		slices.Sort(dropped)
		p.Warnings = append(p.Warnings, fmt.Sprintf("this file ends nothing that a file from another path or from standard input has declared, "+
			"so %d such entries stay, among them %s; end them by hand if you have removed them, and write `source: NAME` into a file that has no fixed path",
			len(dropped), strings.Join(dropped[:min(len(dropped), maxNamedEntries)], ", ")))
	}
}

// planRemoval returns nil if there is nothing to end.
func (p *Plan) planRemoval(ctx context.Context, c *client.Client, l line) (*step, error) {
	if l.setting == exists {
		return planSwitch(ctx, c, l.Entry, true)
	}
	isDisabledInstead := l.Kind != "bucket" && !p.declared.has(l.Entry)
	if !slices.Contains(grantingSettings, l.setting) || isDisabledInstead {
		return nil, nil
	}
	g, err := readGrant(ctx, c, l)
	if err != nil || g.text == g.empty {
		return nil, err
	}
	stays := func(why string) (*step, error) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s %s: %s is no longer declared, and stays because %s; to end it, declare the value %s",
			l.Kind, l.Name, l.setting, why, g.empty))
		return nil, nil
	}
	switch {
	case l.digestOf(g.text) != p.memory.latest.get(l).value:
		return stays("it was changed in the cluster")
	case g.restricts:
		return stays("it also restricts access")
	}
	change := Change{Kind: l.Kind, Name: l.Name, Setting: l.setting, Old: g.text, New: g.empty}
	return &step{run: func(ctx context.Context, _ *Result) error { return g.end(ctx) }, changes: []Change{change}}, nil
}

// planReturns enables the entries that a removal has disabled, and that are declared again.
func (p *Plan) planReturns(ctx context.Context, c *client.Client) error {
	m := p.memory
	for _, l := range slices.SortedFunc(maps.Keys(p.declared.values), compareLines) {
		if l.setting != exists || m.latest.get(l) != ended || p.declared.values[line{l.Entry, "disabled"}] != "" {
			continue
		}
		s, err := planSwitch(ctx, c, l.Entry, false)
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
		if s == nil {
			continue
		}
		if p.old[l] != "" {
			s.changes[0].Refused = "it was removed from a newer or another setup file" + withheldAdvice
		}
		p.steps = append(p.steps, *s)
	}
	return nil
}

// planSwitch returns the step that disables or enables a key or an identity; nil if it is so already, or has no such switch.
func planSwitch(ctx context.Context, c *client.Client, e Entry, off bool) (*step, error) {
	operator := admin.New(c)
	change := Change{Kind: e.Kind, Name: e.Name, Setting: "disabled", Old: strconv.FormatBool(!off), New: strconv.FormatBool(off)}
	if findField(line{e, "disabled"}) != nil {
		x, err := findKind(e).Find(ctx, operator, e.Owner, e.Name)
		if err != nil || x.GetDisabled() == off {
			return nil, err
		}
		run := func(ctx context.Context, _ *Result) error {
			return setField(ctx, operator, line{e, "disabled"}, change.New)
		}
		return &step{run: run, changes: []Change{change}}, nil
	}
	if e.Kind != "key" {
		return nil, nil
	}
	k, err := operator.Key(ctx, e.Name)
	if err != nil || k.GetInactive() == off {
		return nil, err
	}
	change.ID, change.Setting = e.Name, "inactive"
	run := func(ctx context.Context, _ *Result) error {
		_, err := operator.SetKeyActive(ctx, e.Name, !off)
		return err
	}
	return &step{run: run, changes: []Change{change}}, nil
}

func setField(ctx context.Context, operator *admin.Client, l line, texts ...string) error {
	value, err := findField(l).Parse(texts...)
	if err == nil {
		_, _, err = findKind(l.Entry).Set(ctx, operator, l.Owner, l.Name, []identitysetting.Value{value}, false)
	}
	return err
}

// forgetRemoved forgets the lines that are no longer declared, unless their end was refused.
func (p *Plan) forgetRemoved() {
	if p.isMistaken {
		return
	}
	m, endings := p.memory, map[line]Change{}
	for _, s := range p.steps {
		if s.ends != (line{}) {
			endings[s.ends] = s.changes[0]
		}
	}
	for _, l := range slices.Concat(m.listLatest(), m.own.listLines()) {
		change, hasStep := endings[l]
		isLeftOut := l.setting == exists && p.declared.mentioned[l.Entry] && m.own.name == ""
		isOfOtherFile := m.source.Machine != "" && m.own.get(l).value == ""
		isPending := isRefused(change) || isRefused(endings[line{l.Entry, exists}])
		if p.declared.values[l] != "" || isPending || isLeftOut || isOfOtherFile {
			continue
		}
		m.own.set(l, statement{})
		switch {
		case m.id == "" || m.latest.get(l).source != m.id:
		case hasStep && l.setting == exists:
			m.latest.set(l, ended)
		default:
			m.latest.set(l, statement{})
		}
	}
}
