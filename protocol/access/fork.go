package access

import "slices"

// Fork is a new bucket that gets the objects of another. Policies name buckets, so they may decide differently in the two.
type Fork struct {
	Source, Target string
	// SourceRules and TargetRules are the access settings of the two buckets. The target's policy has no Allow
	// statements.
	SourceRules, TargetRules *Bucket
	// OfPast is set if the objects are those of an earlier point in time.
	OfPast bool
}

// Policy returns the Deny statements of the source's policy with the target's name, or nil if there are none. The result may
// exceed the limits of a policy.
func (f *Fork) Policy(ofSource []byte) ([]byte, error) {
	r := &policyParser{bucket: f.Source}
	p, err := r.parse(ofSource)
	if err != nil {
		return nil, err
	}
	list := r.root.member("Statement")
	statements, err := list.list()
	kept := node{kind: '[', name: list.name}
	for i, n := range statements {
		s := &p.statements[i]
		if !s.Denies {
			continue
		}
		field, places := "Resource", f.placesInTarget(s, r.variables)
		resources := n.member(field)
		if s.notResources {
			if resources = n.member("NotResource"); places == nil {
				places = []string{"*"}
			} else {
				field = resources.name
			}
		}
		*resources = node{kind: '[', name: field}
		for _, place := range places {
			resources.items = append(resources.items, &node{kind: '"', text: resourcePrefix + place})
		}
		if places != nil {
			kept.items = append(kept.items, &node{kind: '{', items: slices.DeleteFunc(n.items, func(item *node) bool { return item.isNull })})
		}
	}
	if *list = kept; kept.items == nil {
		return nil, err
	}
	return r.root.appendJSON(nil), err
}

// placesInTarget returns resources with which a Deny covers at least as much in the target as in the source.
func (f *Fork) placesInTarget(s *Statement, variables bool) (places []string) {
	for _, resource := range s.resources {
		g := globOf(resource, nil)
		if g.matchesBucket(f.Source, !s.notResources) {
			places = append(places, f.Target)
		}
		for _, name := range g.namesIn(f.Source, !s.notResources) {
			places = append(places, f.Target+"/"+name.format(variables))
		}
	}
	slices.Sort(places)
	return slices.Compact(places)
}

// Opens reports whether p may be able to read or list something in the target that it cannot in the source. If the
// rules cannot be compared, it reports true. An Allow for current objects also counts for the earlier point in time,
// since the fork is meant to expose that state.
func (f *Fork) Opens(p *Principal) bool {
	// Each list begins with the action that reveals at least as much as the others in the list, and ends with its
	// point-in-time variant, if any.
	for _, reads := range [][]Action{
		{GetObject, GetObjectAttributes, GetObjectVersion, ReadPast}, {ListBucket, ListBucketVersions, ListPast}, {GetObjectTagging},
	} {
		past := reads[len(reads)-1]
		for _, a := range reads {
			target := f.reachInTarget(p, a, reads[0])
			if target == nil {
				continue
			}
			isKnownBy := func(a Action) bool { return f.sourceAllows(p, a, target) && f.keepsDenies(p, a, target) }
			if !isKnownBy(a) && !isKnownBy(reads[0]) && (!f.OfPast || !isKnownBy(past)) || f.OfPast && !f.keepsDenies(p, past, target) {
				return true
			}
		}
	}
	return false
}

// selection is the requests for one action in one bucket that a grant or a statement matches.
type selection struct {
	// names and except are the included and excluded patterns. They match object names, or the prefixes of listings.
	names      glob
	except     []glob
	conditions []condition
}

func (s selection) covers(other selection) bool {
	return s.names.covers(other.names) && coversAll(other.except, s.except, glob.covers) && coversAll(other.conditions, s.conditions, condition.implies)
}

// reach is an upper bound on a principal's access: the requests that every list in allows matches, minus denies.
type reach struct {
	allows [][]selection
	denies []selection
}

func (r *reach) isWithin(allows []selection) bool {
	allows = slices.Concat(allows, r.denies)
	return slices.ContainsFunc(r.allows, func(own []selection) bool { return coversAll(allows, own, selection.covers) })
}

// reachInTarget returns an upper bound on where p can perform action a in the forked bucket, or nil if nowhere. A Deny
// of the base action, plain, also covers its versioned and point-in-time variants.
func (f *Fork) reachInTarget(p *Principal, a, plain Action) *reach {
	s := f.newSelector(p, a, f.Target, f.TargetRules, true)
	r := &reach{allows: append(s.selectLimits(), s.selectOwn(p.extentIn(f.Target, f.TargetRules.Owner)))}
	if r.isWithin(nil) {
		return nil
	}
	if r.denies = s.selectDenies(); a != plain {
		s.q.Action = plain
		r.denies = append(r.denies, s.selectDenies()...)
	}
	if r.isWithin(nil) {
		return nil
	}
	return r
}

func (f *Fork) keepsDenies(p *Principal, a Action, target *reach) bool {
	return coversAll(target.denies, f.newSelector(p, a, f.Source, f.SourceRules, false).selectDenies(), selection.covers)
}

// sourceAllows reports whether the source bucket allows p every request in target. It mirrors the logic of findAllow
// and applyLimits, but ignores ACLs.
func (f *Fork) sourceAllows(p *Principal, a Action, target *reach) bool {
	s := f.newSelector(p, a, f.Source, f.SourceRules, false)
	if slices.ContainsFunc(s.selectLimits(), func(limit []selection) bool { return !target.isWithin(limit) }) {
		return false
	}
	return !s.isGuest() && target.isWithin(append(s.selectOwn(p.extentIn(f.Source, s.b.Owner)), s.selectShared(false)...)) ||
		target.isWithin(s.selectOwn(everywhere)) && target.isWithin(s.selectShared(true))
}

// selector computes the sets of requests that grants and policy statements match, for one principal, action and bucket.
type selector struct {
	evaluation
	// favorsAccess treats undecidable cases as allowed. Otherwise they count as denied.
	favorsAccess bool
	ownersDiffer bool
}

func (f *Fork) newSelector(p *Principal, a Action, bucket string, rules *Bucket, favorsAccess bool) *selector {
	return &selector{evaluation{p: p, q: Request{Action: a, Bucket: bucket}, b: rules}, favorsAccess, f.SourceRules.Owner != f.TargetRules.Owner}
}

func (s *selector) selectOwn(holds extent) []selection {
	return append(s.selectAllows(s.p.keyRights(), holds, 0), s.selectAllows(s.p.rights(), holds, OfCluster)...)
}

func (s *selector) selectLimits() (each [][]selection) {
	for _, limit := range s.p.limits() {
		each = append(each, s.selectAllows([]Rights{limit}, everywhere, OfCluster))
	}
	return each
}

// selectAllows returns the sets of requests that the given permissions allow. It mirrors the logic of decideByRights.
func (s *selector) selectAllows(list []Rights, holds extent, ignored Verbs) (found []selection) {
	for _, r := range list {
		for _, g := range r.Grants {
			q := s.q
			q.Name = g.Prefix
			if g.Verbs&ignored == 0 && g.allowsRequest(q) && (holds == everywhere || g.Verbs&OfCluster != 0 || holds == ifNamed && g.Bucket != "") {
				found = append(found, selection{names: glob(g.Prefix) + globStar})
				if g.IsPlace && q.Action.IsOnObject() {
					found = append(found, selection{names: glob(g.Path())})
				}
			}
		}
		for _, statement := range r.statements(false) {
			if holds == everywhere || holds == ifNamed && !statement.notResources {
				found = append(found, s.selectBy(statement, holds)...)
			}
		}
	}
	return found
}

// selectShared returns the sets of requests that the bucket policy allows. It mirrors the logic of
// decideByBucketPolicy.
func (s *selector) selectShared(byOwner bool) (found []selection) {
	policy := s.b.Policy
	if s.b.RestrictPublicBuckets && s.p.Owner != s.b.Owner && policy.IsPublic() {
		return nil
	}
	mayBeShutOut := s.isGuest() && slices.ContainsFunc(policy.all(), func(one Statement) bool { return one.usesLocalNames })
	for i := range policy.all() {
		if one := &policy.statements[i]; !one.Denies && one.isFor(s.p, byOwner) && (!mayBeShutOut || !one.isForEverybody()) {
			found = append(found, s.selectBy(one, everywhere)...)
		}
	}
	return found
}

func (s *selector) selectDenies() (found []selection) {
	for _, r := range slices.Concat(s.p.keyRights(), s.p.rights(), s.p.limits(), []Rights{{Policies: []NamedPolicy{{Policy: s.b.Policy}}}}) {
		for _, statement := range r.statements(true) {
			if statement.isFor(s.p, true) {
				found = append(found, s.selectBy(statement, everywhere)...)
			}
		}
	}
	return found
}

func (s *selector) selectBy(statement *Statement, holds extent) (found []selection) {
	if !statement.actions.has(s.q.Action) {
		return nil
	}
	isWide := s.favorsAccess != statement.Denies
	if s.ownersDiffer && statement.usesKey(func(key string) bool { return key == keyBucketOwner || key == keyS3BucketOwner }) {
		if isWide { // The same text means something else in the other bucket.
			found = []selection{{names: globStar}}
		}
		return found
	}
	var names []glob
	for _, resource := range statement.resources {
		switch g := globOf(resource, &s.evaluation); {
		case holds == ifNamed && !resource.namesBucket():
		case s.q.Action.IsOnObject():
			names = append(names, g.namesIn(s.q.Bucket, isWide != statement.notResources)...)
		case g.matchesBucket(s.q.Bucket, isWide != statement.notResources):
			names = append(names, globStar)
		}
	}
	if statement.notResources {
		if slices.Contains(names, globStar) {
			return nil
		}
		return []selection{{globStar, names, statement.conditions}}
	}
	for _, name := range names {
		found = append(found, selection{names: name, conditions: statement.conditions})
	}
	return found
}
