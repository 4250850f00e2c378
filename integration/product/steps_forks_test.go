//go:build scenarios

package product

import (
	"maps"
	"slices"
)

var forkSteps = []step{
	{name: "fork", weight: 6, run: forkBucket},
}

// forkBucket forks the present or a snapshot, also for the other tenant and into the name of a deleted bucket. If all names
// are taken, it deletes a bucket first. The source may be written while the job runs.
func forkBucket(w *world) bool {
	s, source := w.active, w.pickBucket(func(b *bucket) bool { return len(b.currents()) > 0 })
	fork := w.newBucket(pick(w, bucketNames...), pick(w, tenants...))
	old := s.buckets[fork.name]
	if source == nil || old == source || old != nil && (!isDeletable(old) || !w.oneIn(3)) {
		return false
	}
	if old != nil {
		s.deleteSnapshots(old)
		s.deleteBucket(old)
		s.deleted[old.name] = deletedBucket{bucket: old}
	}
	if former, ok := s.deleted[fork.name]; ok && former.owner != fork.owner {
		s.emptyTrashOfDeleted(fork.name)
	}
	delete(s.deleted, fork.name)

	command, objects := []string{"bucket", "fork", source.name, fork.name}, source.currents()
	flags := []string{"--owner", fork.owner}
	if len(source.snapshots) > 0 && w.oneIn(2) {
		past := pick(w, source.snapshots...)
		flags, objects = append(flags, "--at", past.name), past.objects
	}
	if w.oneIn(2) {
		s.run(slices.Concat(command, flags, []string{"--no-wait"})...)
		name := pick(w, slices.Sorted(maps.Keys(source.currents()))...)
		s.change(request{key: source.owner, method: "DELETE", path: source.path(name)})
		source.delete(name)
		flags = []string{"--watch"}
	}
	if done := decode[struct{ Objects int }](w, s.run(append(command, flags...)...)); done.Objects != len(objects) {
		w.fail("the fork reports %d objects, and the model has %d", done.Objects, len(objects))
	}
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		fork.putCopy(name, objects[name])
		fork.current(name).Modified = objects[name].Modified
	}
	s.buckets[fork.name] = fork
	s.prepare(fork)
	return true
}
