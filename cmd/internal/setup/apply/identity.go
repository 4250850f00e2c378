package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// wantedIdentity is a user, group, role, named policy or provider that the cluster should have.
type wantedIdentity struct {
	kind        *identitysetting.Kind
	owner, name string
	values      []identitysetting.Value
}

// ReadIdentityValue resolves the argument of a flag. It returns the content of the named file for file-valued fields,
// and otherwise word itself.
func ReadIdentityValue(f *identitysetting.Field, word string) (string, error) {
	switch {
	case f.Shape == identitysetting.Secret:
		return keyfile.ReadSecret(word)
	case f.Shape == identitysetting.Document && strings.HasPrefix(strings.TrimSpace(word), "{"):
	case f.Shape == identitysetting.Document, f.Shape == identitysetting.File:
		return readPolicyFile(word)
	}
	return word, nil
}

// parseIdentities reads the sections of all kinds, in the order in which they can be created.
func parseIdentities(sections map[string]node, around Surroundings) (all []wantedIdentity, err error) {
	for _, kind := range identitysetting.All {
		n, named := sections[kind.Plural]
		if !named {
			continue
		}
		entries, err := n.limitedEntries()
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			w, err := parseIdentity(kind, e, around)
			if err != nil {
				return nil, err
			}
			if declares(all, kind, w.owner, w.name) {
				return nil, e.key.errorf("another %s differs from %s only in the case of its letters; remove one of them", kind.Name(), protocol.Quote(w.name))
			}
			all = append(all, w)
		}
	}
	return all, nil
}

func declares(all []wantedIdentity, kind *identitysetting.Kind, owner, name string) bool {
	return slices.ContainsFunc(all, func(w wantedIdentity) bool {
		return w.kind == kind && w.owner == owner && strings.EqualFold(w.name, name)
	})
}

// spelling is one of the YAML names under which an identity's field can be given, with its parser.
type spelling struct {
	name  string
	field *identitysetting.Field
	// read returns the YAML value as a list of strings, which is empty for an empty value.
	read func(node) ([]string, error)
}

func listSpellings(kind *identitysetting.Kind, around Surroundings) (all []spelling) {
	for _, f := range kind.Fields {
		add := func(suffix string, read func(node) (string, error)) {
			all = append(all, spelling{f.Name + suffix, f, func(n node) ([]string, error) {
				if strings.EqualFold(n.Value, none) {
					return nil, nil
				}
				text, err := read(n)
				return []string{text}, err
			}})
		}
		fromFile := parseWith(func(path string) (string, error) { return ReadIdentityValue(f, around.locate(path)) })
		switch {
		case f.IsLater:
		case f.Shape == identitysetting.List:
			all = append(all, spelling{f.Name, f, readItems})
		case f.Shape == identitysetting.Document:
			add("", policyCheck(f.ParsePolicy).parse)
			add("-file", fromFile)
		case f.Shape == identitysetting.File:
			add("-file", fromFile)
		case f.Shape == identitysetting.Secret:
			add("-file", fromFile)
			add("-env", parseWith(around.readVariable))
		default:
			add("", node.word)
		}
	}
	return all
}

func readItems(n node) ([]string, error) {
	switch {
	case n.isEmpty():
		return nil, n.errorf("the value is missing; write [] for an empty list")
	case strings.EqualFold(n.Value, none):
		return nil, nil
	}
	return n.words()
}

func parseIdentity(kind *identitysetting.Kind, e entry, around Surroundings) (w wantedIdentity, err error) {
	w = wantedIdentity{kind: kind, owner: protocol.DefaultOwner, name: e.key.Value}
	if err := identities.CheckName(kind.Kind, w.name); err != nil {
		return w, e.key.locate(err)
	}
	spellings, known := listSpellings(kind, around), []string{"owner"}
	for _, s := range spellings {
		known = append(known, s.name)
	}
	fields, err := e.value.fields(known...)
	if err != nil {
		return w, err
	}
	for _, s := range spellings {
		n, named := fields[s.name]
		if !named {
			continue
		}
		if slices.ContainsFunc(w.values, func(v identitysetting.Value) bool { return v.Field == s.field }) {
			return w, n.errorf("another field already sets the %s; remove one of them", s.field.Label)
		}
		texts, err := s.read(n)
		if err != nil {
			return w, err
		}
		v, err := s.field.ParseDeclared(texts...)
		if err != nil {
			return w, n.locate(err)
		}
		w.values = append(w.values, v)
	}
	if f := kind.FindMissing(w.values); f != nil {
		return w, node{e.key.Node, e.value.name}.errorf("a %s needs its %s, in the field %s", kind.Name(), f.Label, f.Name)
	}
	err = parseField(fields, "owner", &w.owner, expect(bucketsetting.ParseOwner))
	return w, err
}

// findMissing returns a refusal message if neither the file nor the cluster has the referenced identity, and otherwise
// "".
func (s *Setup) findMissing(ctx context.Context, c *admin.Client, kind *identitysetting.Kind, owner, name string) (refusal string, err error) {
	if declares(s.identities, kind, owner, name) {
		return "", nil
	}
	if _, err = kind.Find(ctx, c, owner, name); errors.Is(err, client.ErrNotFound) {
		return fmt.Sprintf("the owner %s has no %s %s; add it to the section %s", protocol.Quote(owner), kind.Name(), protocol.Quote(name), kind.Plural), nil
	}
	return "", err
}

func (w wantedIdentity) plan(ctx context.Context, p *Plan, s *Setup, sdk *client.Client) error {
	c := admin.New(sdk)
	subject := Change{Kind: w.kind.Name(), Name: w.name}
	var changes []Change
	current, err := w.kind.Find(ctx, c, w.owner, w.name)
	if errors.Is(err, client.ErrNotFound) {
		current, changes = &pb.Identity{Kind: w.kind.Kind, Owner: w.owner, Name: w.name}, []Change{subject}
	} else if err != nil {
		return err
	}
	q, differences := identitysetting.Edit(current, w.values)
	if at := slices.IndexFunc(differences, func(d identitysetting.Change) bool { return d.Setting == identitysetting.Allow.Name }); at >= 0 {
		q.Identity.Grants = p.keepStoredPrefixes(subject, q.Identity.Grants, current.Grants)
		differences[at].New = identitysetting.Allow.Describe(q.Identity)
		if identitysetting.Allow.IsSame(current, q.Identity) {
			differences = slices.Delete(differences, at, at+1)
		}
	}
	if changes == nil && len(differences) == 0 {
		return nil
	}
	trial := proto.CloneOf(q)
	trial.DryRun = true
	tried, err := c.PutIdentity(ctx, trial)
	if protocol.KindOf(err) == protocol.Conflict { // It would pass rights on to a namesake, which must not stop a server's start.
		subject.Refused = protocol.AsError(err).Detail
		p.add(nil, subject)
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", subject.Kind, protocol.Quote(w.name), err)
	}
	if !tried.GetChanged() { // It exists, and keeps its secret.
		differences = slices.DeleteFunc(differences, func(d identitysetting.Change) bool { return d.Setting == identitysetting.ClientSecret.Name })
		if len(differences) == 0 {
			return nil
		}
	}
	for _, warning := range tried.GetWarnings() {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s %s: %s", subject.Kind, w.name, warning))
	}
	s.warnOfAbsentBuckets(ctx, p, sdk, subject, q.GetIdentity().GetGrants())
	for _, d := range differences {
		change := subject
		change.Setting, change.Old, change.New = d.Setting, d.Old, d.New
		changes = append(changes, change)
		if d.Ambiguity != nil {
			changes[0].Refused = protocol.AsError(d.Ambiguity).Detail
		}
		for _, warning := range d.Warnings {
			p.Warnings = append(p.Warnings, fmt.Sprintf("the %s of %s %s: %s", d.Setting, subject.Kind, w.name, warning))
		}
	}
	for kind, name := range identitysetting.References(q.GetIdentity()) {
		refusal, err := s.findMissing(ctx, c, kind, w.owner, name)
		if p.refusesCreation(kind.Name(), name) {
			refusal = fmt.Sprintf("the %s %s cannot be created", kind.Name(), protocol.Quote(name))
		}
		if changes[0].Refused = cmp.Or(changes[0].Refused, refusal); err != nil {
			return err
		}
	}
	p.add(func(ctx context.Context, _ *Result) error {
		_, err := c.PutIdentity(ctx, q)
		if protocol.KindOf(err) == protocol.PreconditionFailed && q.GetIfVersion() == nil {
			if _, missing := w.kind.Find(ctx, c, w.owner, w.name); missing == nil {
				return protocol.Errorf(protocol.Changed, "%w", err) // Another machine has created it.
			}
		}
		return err
	}, changes...)
	disables := q.GetIfVersion() != nil && q.GetIdentity().GetDisabled() && !current.GetDisabled()
	if disables && isRefused(changes[0]) && len(w.values) > 1 { // Taking access away must not wait for the rest.
		w.values = slices.DeleteFunc(slices.Clone(w.values), func(v identitysetting.Value) bool { return v.Field.Name != "disabled" })
		return w.plan(ctx, p, s, sdk)
	}
	return nil
}
