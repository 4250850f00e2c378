//go:build scenarios

package product

import (
	"cmp"
	"maps"
	"slices"
)

const (
	nullID = "null"
	// The states of versioning, as S3 names them.
	enabled, suspended = "Enabled", "Suspended"
	governance         = "GOVERNANCE"
	compliance         = "COMPLIANCE"
)

// payload is what a put gives an object, and what every copy keeps.
type payload struct {
	Content, ETag, Type, Metadata, Parts string
}

type lock struct {
	Mode string
	// Until is empty while the model has not learned the date of a default retention.
	Until string
	Hold  bool
}

// facts are what clients see of a version. ID and Modified are empty until the model has learned them.
type facts struct {
	ID, Modified string
	Marker       bool
	payload
	Tags string
	lock
}

// version is an object version or a delete marker. The trash and snapshots point to the same one as the bucket.
type version struct {
	facts
	// place orders the versions of a name. It is kept in the trash.
	place int
}

// identity tells a version from all others, at both sites. The id does not: "null" is used again.
type identity struct {
	bucket, name, id, modified, content, metadata string
}

func (v *version) isLocked() bool { return v.lock != lock{} }

// bucket is the model of one bucket at one site, or what clients have read of it.
type bucket struct {
	w           *world
	name, owner string
	// keepsNullVersions is set during a restore that only adds versions, even while versioning is suspended.
	keepsNullVersions bool
	// born tells a bucket from an earlier one of the same name.
	born     int
	settings map[string]string
	// versions has the newest first, and trash the last one deleted.
	versions, trash map[string][]*version
	hasTrash        bool
	snapshots       []snapshot
	// changed has the names to read after the step. The empty name stands for the settings.
	changed map[string]bool
}

type snapshot struct {
	name    string
	objects map[string]*version
	// place is above those of the versions that existed then.
	place int
}

func (w *world) newBucket(name, owner string) *bucket {
	return &bucket{
		w: w, name: name, owner: owner, born: w.next(), settings: map[string]string{},
		versions: map[string][]*version{}, trash: map[string][]*version{}, changed: map[string]bool{"": true},
	}
}

func (b *bucket) path(name string) string { return b.name + "/" + name }

func (b *bucket) identify(name string, v *version) identity {
	return identity{b.name, name, v.ID, v.Modified, v.Content, v.Metadata}
}

func (b *bucket) set(setting, value string) {
	b.settings[setting], b.changed[""] = value, true
}

func (b *bucket) versioning() string { return valueOf(b.settings["versioning"], "Status") }

func (b *bucket) hasObjectLock() bool { return b.settings["object-lock"] != "" }

// current returns the object that a GET returns, or nil.
func (b *bucket) current(name string) *version {
	if all := b.versions[name]; len(all) > 0 && !all[0].Marker {
		return all[0]
	}
	return nil
}

// currents returns the objects by name.
func (b *bucket) currents() map[string]*version {
	objects := map[string]*version{}
	for name := range b.versions {
		if v := b.current(name); v != nil {
			objects[name] = v
		}
	}
	return objects
}

// all yields the versions and markers in a fixed order. A nil bucket has none.
func (b *bucket) all(yield func(string, *version) bool) {
	if b == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(b.versions)) {
		for _, v := range slices.Clone(b.versions[name]) {
			if !yield(name, v) {
				return
			}
		}
	}
}

// put stores a new version. Unless versioning is enabled, it replaces the null version.
func (b *bucket) put(name string, f facts) *version {
	f.ID, f.Modified = "", ""
	getsID := b.versioning() == enabled || b.versioning() == suspended && b.keepsNullVersions
	if !getsID {
		f.ID = nullID
		if at := slices.IndexFunc(b.versions[name], func(v *version) bool { return v.ID == nullID }); at >= 0 {
			b.remove(name, b.versions[name][at])
		}
	}
	if !f.Marker {
		f.Mode = cmp.Or(f.Mode, valueOf(b.settings["object-lock"], "Mode"))
	}
	v := &version{facts: f, place: b.w.next()}
	if b.changed[name] = true; !f.Marker || b.versioning() != "" {
		b.insert(name, v)
	}
	return v
}

// putCopy stores a copy of v, which does not inherit a lock.
func (b *bucket) putCopy(name string, v *version) {
	b.put(name, facts{payload: v.payload, Tags: v.Tags})
}

// delete is a DELETE without a version id.
func (b *bucket) delete(name string) { b.put(name, facts{Marker: true}) }

func (b *bucket) insert(name string, v *version) {
	b.versions[name], b.changed[name] = append(b.versions[name], v), true
	slices.SortFunc(b.versions[name], func(x, y *version) int { return y.place - x.place })
}

// remove deletes one version.
func (b *bucket) remove(name string, v *version) {
	b.versions[name], b.changed[name] = drop(b.versions[name], v), true
	if b.hasTrash && !v.Marker {
		b.trash[name] = slices.Insert(b.trash[name], 0, v)
	}
}

func drop(all []*version, v *version) []*version {
	return slices.DeleteFunc(slices.Clone(all), func(o *version) bool { return o == v })
}

// pickBucket returns a bucket of the active site that fits, or nil.
func (w *world) pickBucket(fits func(*bucket) bool) *bucket {
	var found []*bucket
	for _, name := range bucketNames {
		if b := w.active.buckets[name]; b != nil && fits(b) {
			found = append(found, b)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return pick(w, found...)
}

func anyBucket(*bucket) bool { return true }

// located is a version with its bucket and name.
type located struct {
	*version
	b    *bucket
	name string
}

func (l located) path() string { return l.b.path(l.name) }

func (l located) isCurrent() bool { return l.b.current(l.name) == l.version }

// request is for this version, as the bucket's owner.
func (l located) request(method, subresource string) request {
	return request{key: l.b.owner, method: method, path: l.path(), query: subresource + "&versionId=" + l.ID}
}

// pickVersion returns a version of the active site that fits.
func (w *world) pickVersion(fits func(located) bool) (_ located, ok bool) {
	var found []located
	for _, bucketName := range bucketNames {
		b := w.active.buckets[bucketName]
		for name, v := range b.all {
			if l := (located{v, b, name}); fits(l) {
				found = append(found, l)
			}
		}
	}
	if len(found) == 0 {
		return located{}, false
	}
	return pick(w, found...), true
}
