package state

// checkTagIndex checks that the index has the tags of all current objects, as far as the count of older rows has
// come, and nothing else.
func checkTagIndex(w *world) error {
	found := 0
	for _, o := range w.objects {
		key := keyInTable(tableObjects, o.key)
		bucket, name := splitObjectKey(key)
		for _, tagKey := range tagKeys(&Stored{Bucket: bucket, Name: name, Object: o.row}) {
			if _, ok := findRow(w.tags, tagKey[1:]); ok {
				found++
			} else if isInUsage(w.cluster, key) {
				return brokenInvariant("tags", "a tag of %q in bucket %s is not in the index", name, bucket)
			}
		}
	}
	if level := w.cluster.Settings.GetFeatureLevel(); found != len(w.tags) || found > 0 && level < 3 {
		return brokenInvariant("tags", "the index has %d rows at feature level %d, and %d belong to current objects", len(w.tags), level, found)
	}
	return nil
}
