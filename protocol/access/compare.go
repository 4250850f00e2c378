package access

import "slices"

// Denials returns r without its grants and Allow statements. That is what remains of a disabled group.
func (r Rights) Denials() Rights {
	out := Rights{Of: r.Of}
	for _, named := range r.Policies {
		denies := slices.DeleteFunc(slices.Clone(named.Policy.all()), func(s Statement) bool { return !s.Denies })
		if len(denies) > 0 {
			policy := *named.Policy
			policy.statements = denies
			out.Policies = append(out.Policies, NamedPolicy{named.Name, &policy})
		}
	}
	return out
}

// Includes reports whether r surely allows all that other allows, and denies nothing more. It compares single grants and
// statements, so it may report false for rights that are only written differently.
func (r Rights) Includes(other Rights) bool {
	for _, g := range other.Grants {
		if !r.Grants.include(g) {
			return false
		}
	}
	return coversAll(r.statements(false), other.statements(false), (*Statement).covers) &&
		coversAll(other.statements(true), r.statements(true), (*Statement).covers)
}

func (r Rights) statements(denies bool) (found []*Statement) {
	for _, named := range r.Policies {
		for i := range named.Policy.all() {
			if s := &named.Policy.statements[i]; s.Denies == denies {
				found = append(found, s)
			}
		}
	}
	return found
}

// covers reports whether s surely matches every request that other matches.
func (s *Statement) covers(other *Statement) bool {
	for i, bits := range other.actions {
		if bits&^s.actions[i] != 0 {
			return false
		}
	}
	wide, narrow := s, other
	if s.notResources {
		wide, narrow = other, s
	}
	return s.notResources == other.notResources && s.usesLocalNames == other.usesLocalNames &&
		(s.assumes || !other.assumes) && (s.spellsAssume || !other.spellsAssume) && (s.assumesByWeb || !other.assumesByWeb) &&
		coversAll(wide.resources, narrow.resources, pattern.equals) && coversAll(wide.roles, narrow.roles, pattern.equals) &&
		containsAll(s.principals, other.principals) && coversAll(other.conditions, s.conditions, condition.implies)
}

// implies reports whether other surely holds whenever c does.
func (c condition) implies(other condition) bool {
	if c.name != other.name || c.key != other.key || c.ifExists != other.ifExists || c.forAll != other.forAll || c.forAny != other.forAny {
		return false
	}
	if c.negated {
		c, other = other, c
	}
	return coversAll(other.patterns, c.patterns, pattern.equals) && containsAll(other.numbers, c.numbers) && containsAll(other.networks, c.networks)
}

// coversAll reports whether one of wide covers each of narrow.
func coversAll[T any](wide, narrow []T, covers func(wide, narrow T) bool) bool {
	return !slices.ContainsFunc(narrow, func(n T) bool {
		return !slices.ContainsFunc(wide, func(w T) bool { return covers(w, n) })
	})
}

func containsAll[T comparable](list, items []T) bool {
	return coversAll(list, items, func(a, b T) bool { return a == b })
}

func (p pattern) equals(other pattern) bool { return slices.EqualFunc(p, other, slices.Equal[segment]) }
