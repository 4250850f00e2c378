//go:build scenarios

package product

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

var copySteps = []step{
	{name: "cp", weight: 3, run: func(w *world) bool { return copyObject(w, "cp") }},
	{name: "mv", weight: 3, run: func(w *world) bool { return copyObject(w, "mv") }},
	{name: "cp-folder", weight: 2, run: func(w *world) bool { return copyFolder(w, "cp") }},
	{name: "mv-folder", weight: 2, run: func(w *world) bool { return copyFolder(w, "mv") }},
	{name: "undelete", weight: 4, run: undeleteObject},
	{name: "restore-version", weight: 2, run: restoreVersion},
	{name: "snapshot", weight: 2, run: takeSnapshot},
	{name: "restore-snapshot", weight: 3, run: restoreSnapshot},
}

func copyObject(w *world, command string) bool {
	from, ok := w.pickVersion(located.isCurrent)
	to, name := w.pickBucket(anyBucket), pick(w, objectNames...)
	if !ok || to.path(name) == from.path() {
		return false
	}
	w.active.run(command, "ashlar://"+from.path(), "ashlar://"+to.path(name))
	if to.putCopy(name, from.version); command == "mv" {
		from.b.delete(from.name)
	}
	return true
}

// isCopyOf reports whether a job skips the object, because it is the same as its source.
func (v *version) isCopyOf(source *version) bool {
	return v != nil && v.payload == source.payload && (source.Tags == "" || v.Tags == source.Tags)
}

func copyFolder(w *world, command string) bool {
	fromFolder, toFolder := pick(w, folders...), pick(w, folders...)
	from, ok := w.pickVersion(func(v located) bool { return v.isCurrent() && strings.HasPrefix(v.name, fromFolder) })
	to := w.pickBucket(anyBucket)
	if !ok || to.path(toFolder) == from.b.path(fromFolder) {
		return false
	}
	w.active.run(command, "-r", "ashlar://"+from.b.path(fromFolder), "ashlar://"+to.path(toFolder))
	for _, base := range baseNames {
		v := from.b.current(fromFolder + base)
		switch {
		case v == nil:
		case command == "mv":
			to.putCopy(toFolder+base, v)
			from.b.delete(fromFolder + base)
		case !to.current(toFolder + base).isCopyOf(v):
			to.putCopy(toFolder+base, v)
		}
	}
	return true
}

// findTrashed returns the names whose last deleted version can come back. With versioning, the id null names no single one.
func (b *bucket) findTrashed() []string {
	return slices.DeleteFunc(slices.Clone(objectNames), func(name string) bool {
		return len(b.trash[name]) == 0 || b.versioning() != "" && b.trash[name][0].ID == nullID
	})
}

// undeleteObject takes a version out of the trash. With versioning, it gets its id and its place back.
func undeleteObject(w *world) bool {
	b := w.pickBucket(func(b *bucket) bool { return len(b.findTrashed()) > 0 })
	if b == nil {
		return false
	}
	name := pick(w, b.findTrashed()...)
	v := b.trash[name][0]
	if b.versioning() == "" {
		w.active.run("undelete", b.path(name), "--replace")
		b.putCopy(name, v)
	} else {
		w.active.run("undelete", b.path(name), "--version-id", v.ID)
		v.lock = lock{} // whoever has deleted it has overruled its retention
		b.insert(name, v)
		w.reinserted[b.identify(name, v)] = true
	}
	b.trash[name] = drop(b.trash[name], v)
	return true
}

// restoreVersion makes a copy of a noncurrent version.
func restoreVersion(w *world) bool {
	v, ok := w.pickVersion(func(v located) bool { return !v.Marker && !v.isCurrent() })
	if ok {
		w.active.run("undelete", v.path(), "--version-id", v.ID, "--replace")
		v.b.putCopy(v.name, v.version)
	}
	return ok
}

func takeSnapshot(w *world) bool {
	b := w.pickBucket(func(b *bucket) bool { return len(b.currents()) > 0 })
	if b != nil {
		place := w.next()
		b.snapshots = append(b.snapshots, snapshot{fmt.Sprint("s", place), b.currents(), place})
		w.active.run("snapshot", "create", b.name, b.snapshots[len(b.snapshots)-1].name)
	}
	return b != nil
}

func restoreSnapshot(w *world) bool {
	b := w.pickBucket(func(b *bucket) bool {
		return slices.ContainsFunc(b.snapshots, func(s snapshot) bool { return !maps.Equal(s.objects, b.currents()) })
	})
	if b == nil {
		return false
	}
	past, present := pick(w, b.snapshots...), b.currents()
	done := decode[struct{ Undo string }](w, w.active.run("snapshot", "restore", b.name, past.name))
	b.snapshots = append(b.snapshots, snapshot{done.Undo, present, w.next()})
	b.keepsNullVersions = true
	defer func() { b.keepsNullVersions = false }()
	for _, name := range objectNames {
		switch was, is := past.objects[name], present[name]; {
		case was == nil && is != nil:
			b.delete(name)
		case was != nil && (!is.isCopyOf(was) || is.Tags != was.Tags): // a restore also removes tags
			if w.limits[b.owner] > 0 { // Under a quota, the object may leave the trash, so steps use only later ones.
				delete(b.trash, name)
			}
			b.putCopy(name, was)
		}
	}
	return true
}
