package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// runAndRemember runs the plan. A failure to remember it stops neither a server, which must serve a store that cannot
// write, nor a run that has revoked its own key.
func (p *Plan) runAndRemember(ctx context.Context, c *client.Client, r *Result) error {
	if err := p.Run(ctx, r); err != nil {
		return err
	}
	err := p.remember(ctx, c)
	if err != nil && (p.skipsRefused || protocol.KindOf(err) == protocol.Unauthorized) {
		r.Warnings = append(r.Warnings, err.Error())
		return nil
	}
	return err
}

// Remember stores what s declares, and changes nothing else. It is for a server that has started before the finalization,
// so that its next start tells the changed lines from the others.
func (s *Setup) Remember(ctx context.Context, c *client.Client) (isDone bool) {
	if can, _ := CanRemember(ctx, c); !can {
		return false
	}
	p, err := s.Plan(ctx, c)
	return err == nil && p.memory.obstacle == "" && p.remember(ctx, c) == nil
}

// findRefusedLines returns the new lines that are not in force, and so stay new.
func (p *Plan) findRefusedLines() map[line]bool {
	refused, entries := map[line]bool{}, map[Entry]bool{}
	for _, s := range p.steps {
		if !slices.ContainsFunc(s.changes, isRefused) {
			continue
		}
		for _, change := range s.changes {
			refused[p.declared.lineOf(change)] = true
			// The refusal of a key can hide its other changes.
			if change.Kind == "key" && p.old[p.declared.lineOf(change)] == "" || change.Setting == "" {
				entries[p.declared.lineOf(Change{Kind: change.Kind, Name: change.Name}).Entry] = true
			}
		}
	}
	for l := range p.declared.values {
		isInForce := l.setting == exists || !entries[l.Entry]
		refused[l] = p.old[l] == "" && (refused[l] || !isInForce)
	}
	return refused
}

// remember stores what the source has declared, after the plan has run.
func (p *Plan) remember(ctx context.Context, c *client.Client) error {
	m, refused := p.memory, p.findRefusedLines()
	source := m.id
	if p.isMistaken { // It must not have entries in common with the source at its next run.
		source = ""
	}
	for l, value := range p.declared.values {
		isNew := m.own.get(l) != statement{value, source}
		if refused[l] || !isNew && !m.source.Overwrites {
			continue
		}
		m.own.set(l, statement{value, source})
		if latest := m.latest.get(l); p.old[l] == "" || latest.value == "" || latest.value == value {
			m.latest.set(l, statement{value, cmp.Or(source, latest.source)})
		}
	}
	p.forgetRemoved()
	// The source's own list comes last, because it ends a first start.
	for _, list := range []statements{m.latest, m.firstKeys, m.own} {
		if err := list.save(ctx, c); err != nil {
			return fmt.Errorf("the cluster could not store what was declared, so the next run takes it for new: %w", err)
		}
	}
	return nil
}

// EndRemoved ends what an import has brought before and no longer has, and stores its entries. An entry is false if the
// import has left it out. EndRemoved returns the changes, of which some may be refused.
func (m *Memory) EndRemoved(ctx context.Context, c *client.Client, entries map[Entry]bool, dryRun bool) ([]Change, error) {
	p := &Plan{memory: m, declared: newDeclaration()}
	for e, isImported := range entries {
		if isImported {
			p.declared.values[line{e, exists}] = digest("")
		} else {
			p.declared.mentioned[e] = true
		}
	}
	if err := p.planRemovals(ctx, c); err != nil || dryRun {
		return p.Changes(), err
	}
	if err := p.Run(ctx, &Result{}); err != nil {
		return nil, err
	}
	return p.Changes(), p.remember(ctx, c)
}
