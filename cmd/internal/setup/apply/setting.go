package apply

import (
	"cmp"
	"context"
	"slices"
)

// setting describes how to parse, show, read and write one setting. S is its target (a bucket or the cluster), and T
// the type of its value.
type setting[S, T any] struct {
	name  string
	parse func(node) (T, error)
	// show returns the text of a value. Values with the same text are equal.
	show  func(T) string
	read  func(S, context.Context) (T, error)
	write func(S, context.Context, T) error
	// refuse returns why a change must not be made and how to make it on purpose, or "". It may be nil.
	refuse func(of S, ctx context.Context, old, next T) (string, error)
}

// row is a setting with its value type erased, so that settings of different types fit in one table.
type row[S any] interface {
	title() string
	want(node) (wanted[S], error)
}

// wanted is a setting together with the value that the setup file requests.
type wanted[S any] struct {
	name, text string
	at         node
	// warnings are shown when the setting is changed to this value.
	warnings []string
	// ambiguity, unless it is nil, refuses the change to this value.
	ambiguity error
	// compare returns the text of the current value, and why it must not be changed, if so.
	compare func(context.Context, S) (old, refusal string, err error)
	write   func(context.Context, S) error
}

func (s setting[S, T]) title() string { return s.name }

func (s setting[S, T]) want(n node) (wanted[S], error) {
	value, err := s.parse(n)
	if err != nil {
		return wanted[S]{}, err
	}
	return s.wantValue(n, value), nil
}

func (s setting[S, T]) wantValue(n node, value T) wanted[S] {
	w := wanted[S]{name: s.name, text: s.show(value), at: n}
	w.write = func(ctx context.Context, of S) error { return s.write(of, ctx, value) }
	w.compare = func(ctx context.Context, of S) (old, refusal string, err error) {
		current, err := s.read(of, ctx)
		if old = s.show(current); err == nil && old != w.text && s.refuse != nil {
			refusal, err = s.refuse(of, ctx, current, value)
		}
		return old, refusal, err
	}
	return w
}

// parseSettings returns the settings that a mapping names, in the order of the table.
func parseSettings[S any](n node, table []row[S]) (list []wanted[S], err error) {
	names := make([]string, len(table))
	for i, r := range table {
		names[i] = r.title()
	}
	fields, err := n.fields(names...)
	if err != nil {
		return nil, err
	}
	for _, r := range table {
		if value, named := fields[r.title()]; named {
			w, err := r.want(value)
			if err != nil {
				return nil, err
			}
			w.ambiguity = cmp.Or(w.ambiguity, value.checkPeriod())
			list = append(list, w)
		}
	}
	return list, nil
}

// findWanted returns the setting with this name; the zero value if the file does not name it.
func findWanted[S any](list []wanted[S], name string) (w wanted[S]) {
	if at := slices.IndexFunc(list, func(w wanted[S]) bool { return w.name == name }); at >= 0 {
		w = list[at]
	}
	return w
}

// planSettings adds a step for each setting that differs. subject has the Kind and the Name of the changes.
func planSettings[S any](ctx context.Context, p *Plan, subject Change, of S, list []wanted[S]) error {
	for _, w := range list {
		old, refusal, err := w.compare(ctx, of)
		if err != nil {
			return err
		}
		if old == w.text {
			continue
		}
		p.Warnings = append(p.Warnings, w.warnings...)
		change := subject
		change.Setting, change.Old, change.New, change.Refused = w.name, old, w.text, cmp.Or(reasonOf(w.ambiguity), refusal)
		p.add(func(ctx context.Context, _ *Result) error { return w.write(ctx, of) }, change)
	}
	return nil
}
