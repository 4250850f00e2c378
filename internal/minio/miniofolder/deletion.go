package miniofolder

import (
	"slices"
	"time"
)

// Deletion is a delete in a bucket with versioning, which MinIO's files do not show. It removes the version with ID.
type Deletion struct {
	ID string
	// Marked is the date of a new delete marker with ID, or zero.
	Marked time.Time
}

// After returns o as it is after these deletions, oldest first. No file changes.
func (o Object) After(bucket string, deletions []Deletion) Object {
	if len(deletions) == 0 || o.Err != nil {
		return o
	}
	last := make(map[string]int, len(deletions))
	for i, d := range deletions {
		last[d.ID] = i
	}
	versions := o.Versions
	o.Versions = nil
	add := func(v Version, isRemoved bool) {
		if isRemoved {
			o.Removed = append(o.Removed, v)
		} else {
			o.Versions = append(o.Versions, v)
		}
	}
	for _, v := range versions {
		_, isRemoved := last[v.ID]
		add(v, isRemoved)
	}
	for i, d := range deletions {
		if !d.Marked.IsZero() {
			add(Version{Bucket: bucket, Name: o.Name, ID: d.ID, Modified: d.Marked, Marker: true, stored: &stored{}}, last[d.ID] != i)
		}
	}
	return o
}

// RemovedFiles returns the files that only the versions in Removed need.
func (o Object) RemovedFiles() []string {
	needed := Object{Versions: o.Versions}.Files()
	return slices.DeleteFunc(Object{Versions: o.Removed}.Files(), func(path string) bool {
		_, isNeeded := slices.BinarySearch(needed, path)
		return isNeeded
	})
}
