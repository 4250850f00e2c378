package state_test

// redundancyOf returns the highest redundancy that references to the block ask for; 0 if
// there are none.
func (w *twin) redundancyOf(b *twinBlock) (highest int) {
	if b == nil {
		return 0
	}
	for r, count := range b.asked {
		if r == 0 {
			r = w.redundancy
		}
		if count > 0 {
			highest = max(highest, r)
		}
	}
	return highest
}

// highestRedundancy returns the highest redundancy that any block would have if the cluster's were this.
func (w *twin) highestRedundancy(clusters int) int {
	out := clusters
	for _, b := range w.blocks {
		for r, count := range b.asked {
			if count > 0 {
				out = max(out, r)
			}
		}
	}
	return out
}

// bucketRedundancy returns the redundancy that objects of a bucket ask for. Only the bucket
// "random" has a setting of its own. 0 means the cluster's redundancy.
func (w *twin) bucketRedundancy(bucket string) int {
	if bucket != "random" {
		return 0
	}
	return w.asked
}
