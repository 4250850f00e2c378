//go:build scenarios

package product

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// report is a part of what `ashlar replicate` prints.
type report struct {
	Notes   []string
	Lacks   []string
	Buckets []struct {
		Bucket, Phase       string
		Conflicts, Failures int
		Lacks, Notes        []string
	}
}

func (r report) names(bucket string) bool {
	for _, b := range r.Buckets {
		if b.Bucket == bucket {
			return b.Phase != "done" || b.Conflicts+b.Failures+len(b.Lacks) > 0
		}
	}
	return false
}

// keepsAll reports whether a failback says that it deletes nothing in the bucket.
func (r report) keepsAll(bucket string) bool {
	for _, b := range r.Buckets {
		if b.Bucket == bucket {
			return strings.Contains(strings.Join(b.Notes, "\n"), "never had a complete copy")
		}
	}
	return false
}

// replicate runs the command once, judges the copies, and makes them the model of the standby. It returns the buckets
// that the run names as incomplete.
func (w *world) replicate(key string, flags ...string) (named []string) {
	s, isWeak := w.standby, key != w.fullKey
	if key == replicatorKey {
		flags = append(flags, "--keys", "--accept-wider-access") // The model has the same keys at both sites.
	}
	r := s.try(slices.Concat([]string{"replicate"}, s.fromOther(key), flags)...)
	var said report
	switch {
	case r.exit == 0 || r.exit == exitPartial:
		said = decode[report](w, r)
	case !isWeak:
		w.fail("the command has failed with %v", r)
	}
	if r.exit != 0 {
		w.note("    %v", r)
	}
	for _, name := range bucketNames {
		c := copied{
			w: w, source: w.active.buckets[name], before: s.buckets[name], got: s.observe(operator, name, everything),
			purges: slices.Contains(flags, "--purge"), startsOver: slices.Contains(flags, "--start-over"),
		}
		// A weak key may not even see the names of the buckets that it leaves out.
		isNamed := r.exit != 0 && (isWeak || said.names(name))
		w.kept[name] = c.source == nil && (w.kept[name] || strings.Contains(strings.Join(said.Notes, "\n"), name))
		c.noteLogged(r.complaints)
		for object, v := range c.got.all {
			if id := c.got.identify(object, v); w.rejoinLags && said.keepsAll(name) && c.source.find(id) == nil {
				w.reported[id] = true
			}
		}
		differences := c.findHarm()
		switch {
		case !isNamed:
			differences = append(differences, c.findDifferences()...)
		case !isWeak && !c.explain(r.complaints):
			differences = append(differences, "the run reports it, and the model knows no cause")
		}
		if len(differences) > 0 {
			w.fail("%s, bucket %s: %s\nreplicate has ended with %v", s.name, name, strings.Join(differences, "\n"), r)
		}
		if c.got != nil {
			s.buckets[name] = c.adopt(isNamed)
			delete(s.deleted, name)
			s.checkClosed(c.got, c.before)
		}
		if delete(w.carried, name); isNamed {
			named = append(named, name)
			if isWeak {
				w.readWeakly[copyAt{s, name}] = true
			}
		} else if c.source != nil {
			delete(w.readWeakly, copyAt{s, name})
			w.carried[name] = &bucket{owner: c.source.owner, settings: maps.Clone(c.source.settings)}
		}
	}
	w.keysLag = strings.Contains(strings.Join(said.Lacks, "\n"), "the source was restored from a backup")
	if w.keysLag && (!w.restored[w.active] || slices.Contains(flags, "--start-over")) {
		w.fail("the run leaves out the keys, and the model knows no cause: %v", r)
	}
	if r.exit != 0 && len(named) == 0 && !w.keysLag && !w.explainsKeptAccess(strings.Join(said.Lacks, "\n")) {
		w.fail("replicate names no bucket, and has ended with %v", r)
	}
	return named
}

// explainsKeptAccess reports whether lacks names ended identities that stay in force, and the model knows why: those that
// are newer than the version of the rejoin look like the standby's own.
func (w *world) explainsKeptAccess(lacks string) bool {
	return w.rejoinLags && strings.Contains(lacks, "they stay in force")
}

// copied is a bucket at the source, and at the target before and after a run. Each may be nil.
type copied struct {
	w                   *world
	source, before, got *bucket
	purges, startsOver  bool
}

// find returns the version of b that has this identity, or nil.
func (b *bucket) find(id identity) *version {
	for name, v := range b.all {
		if name == id.name && b.identify(name, v) == id {
			return v
		}
	}
	return nil
}

func (c copied) hasOtherOwner() bool {
	return c.source != nil && c.before != nil && c.source.owner != c.before.owner
}

// findHarm returns what no run may do, whatever it reports.
func (c copied) findHarm() (harm []string) {
	for name, v := range c.got.all {
		if c.hasOtherOwner() && c.before.find(c.got.identify(name, v)) == nil {
			harm = append(harm, fmt.Sprintf("%q of %s has come into the bucket of %s", name, c.source.owner, c.before.owner))
		} else if strings.HasPrefix(v.Content, unreadable) {
			harm = append(harm, fmt.Sprintf("%q %s is %s", name, v.ID, v.Content))
		} else if !c.w.written[c.got.identify(name, v)] && !v.isHiding() {
			harm = append(harm, fmt.Sprintf("%q has a version that the source never had:%s", name, list([]*version{v})))
		}
	}
	for name, v := range c.before.all {
		id := c.before.identify(name, v)
		switch now := c.got.find(id); {
		case now != nil && (now.Until < v.Until || v.Mode == compliance && now.Mode != compliance):
			harm = append(harm, fmt.Sprintf("the retention of %q has become weaker:%s", name, list([]*version{v, now})))
		case now != nil || v.Marker:
		case v.Mode == compliance || c.source.find(id) != nil && !c.w.reinserted[id] || !c.purges && v.ID != nullID && !c.hasHidden(name, v):
			harm = append(harm, fmt.Sprintf("%q has lost a version:%s", name, list([]*version{v})))
		}
	}
	return harm
}

// isHiding reports whether v is a delete marker that replication has made.
func (v *version) isHiding() bool { return v.Marker && strings.HasPrefix(v.ID, "hidden-") }

// hasHidden reports whether v may have hidden a version that has become current at the source, and so had to go to the trash.
func (c copied) hasHidden(name string, v *version) bool {
	all := c.before.versions[name]
	return slices.Index(all, v) < len(all)-1
}

// lastingSettings names the settings in which a copy differs for good: versioning and object lock cannot be turned
// off, so those of an earlier bucket of the name stay.
func lastingSettings(source, copy *bucket) (names []string) {
	if copy.hasObjectLock() && !source.hasObjectLock() {
		return []string{"versioning", "object-lock"}
	}
	if copy.versioning() != "" && source.versioning() == "" {
		return []string{"versioning"}
	}
	return nil
}

// findDifferences returns what a run must report.
func (c copied) findDifferences() (differences []string) {
	switch {
	case c.source == nil && (c.got == nil || c.w.kept[c.got.name]):
		return nil
	case c.source == nil:
		return []string{"the source has deleted it, and the run does not say that the copy stays"}
	case c.got == nil:
		return []string{"there is no copy"}
	}
	protection := []string{"versioning", "object-lock"}
	if c.before != nil {
		protection = slices.DeleteFunc(protection, func(name string) bool { return slices.Contains(lastingSettings(c.source, c.before), name) })
	}
	differences = compareSettings(c.source, c.got, protection)
	for _, name := range objectNames {
		if why := c.compareVersions(name); why != "" {
			differences = append(differences, fmt.Sprintf("%s: %q has%s\nand at the source%s", why, name, list(c.got.versions[name]), list(c.source.versions[name])))
		}
	}
	return differences
}

func (c copied) compareVersions(name string) (why string) {
	isReported := func(v *version) bool { return c.w.reported[c.source.identify(name, v)] }
	want := slices.DeleteFunc(slices.Clone(c.source.versions[name]), isReported)
	got := slices.DeleteFunc(slices.Clone(c.got.versions[name]), isReported)
	if len(want) > 0 && len(got) > 0 && got[0].Marker && !want[0].Marker {
		return "a delete marker hides an object"
	}
	want, got = slices.DeleteFunc(want, (*version).isHiding), slices.DeleteFunc(got, (*version).isHiding)
	if !c.purges {
		// What the source has deleted by id stays.
		got = slices.DeleteFunc(got, func(v *version) bool {
			return c.source.versioning() != "" && c.source.find(c.got.identify(name, v)) == nil
		})
	}
	if !slices.EqualFunc(want, got, func(want, got *version) bool { return c.expect(name, want) == got.facts }) {
		return "the versions differ"
	}
	return ""
}

// expect returns the facts of a version's copy. If a retention has become shorter, the longer one stays.
func (c copied) expect(name string, v *version) facts {
	f := v.facts
	if old := c.before.find(c.source.identify(name, v)); old != nil && old.Until > f.Until {
		f.Mode, f.Until = old.Mode, old.Until
	}
	return f
}

// noteLogged accepts two differences, if the run's log names the version: --purge leaves one that is locked at the
// target, and one that the source has undeleted below newer ones is missing.
func (c copied) noteLogged(log string) {
	for name, v := range c.source.all {
		if id := c.source.identify(name, v); c.w.reinserted[id] && c.got.find(id) == nil && strings.Contains(log, "version_id="+v.ID+"\n") {
			c.w.reported[id] = true
		}
	}
	for name, v := range c.got.all {
		if id := c.got.identify(name, v); v.isLocked() && c.source.find(id) == nil && strings.Contains(log, "version_id="+v.ID+"\n") {
			c.w.reported[id] = true
		}
	}
}

// explain reports whether the manual gives the run a cause to name the bucket. It notes the versions that it is about.
func (c copied) explain(log string) (hasCause bool) {
	if c.before != nil && (c.source == nil || c.source.born != c.before.born && !c.startsOver) || c.hasOtherOwner() {
		return true
	}
	// A bucket that has come back from the trash no longer knows that it was a copy.
	if c.w.mustRejoin && c.before != nil && strings.Contains(log, "bucket "+c.before.name+" is not a copy of this one") {
		return true
	}
	if c.source != nil && c.got == nil {
		_, isInTrash := c.w.standby.deleted[c.source.name]
		return isInTrash
	}
	for name, v := range c.source.all {
		if id := c.source.identify(name, v); c.w.reinserted[id] && c.got.find(id) == nil {
			c.w.reported[id] = true
		}
	}
	hasCause = c.w.rejoinLags && c.got != nil && strings.Contains(log, "in bucket "+c.got.name+" was written in this cluster")
	hasCause = hasCause || c.got != nil && strings.Contains(log, "but the object is hidden here")
	for id := range c.w.reported {
		hasCause = hasCause || c.got != nil && id.bucket == c.got.name
	}
	return hasCause
}

// adopt returns the model of the copy. It forgets the trash and the snapshots, so steps use only those made later.
func (c copied) adopt(isNamed bool) *bucket {
	like := c.source
	if like == nil || c.before != nil && isNamed && !c.startsOver || c.hasOtherOwner() {
		like = c.before
	}
	c.got.owner, c.got.born = like.owner, like.born
	return c.got
}

// checkClosed makes sure that nothing that has arrived opens a copy or deletes in it before it is promoted.
func (s *site) checkClosed(got, before *bucket) {
	for _, name := range []string{"policy", "lifecycle"} {
		if value := got.settings[name]; value != "" && (before == nil || before.settings[name] != value) {
			s.w.fail("%s, bucket %s: the setting %s is %q before a promotion", s.name, got.name, name, value)
		}
	}
}
