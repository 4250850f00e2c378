package nodememory

import "time"

const (
	// restShare and quietShare throttle the scans of a node's block files, as ratios of pause to work time. restShare
	// applies after each scan, and after each page of the listing while clients keep the node busy. Otherwise
	// quietShare applies after a page.
	restShare  = 30
	quietShare = 1
	// cheapPage and cheapWalk are the durations, for one page of a node's file listing and for the whole scan, up to
	// which no throttling is needed. A node is that fast when its directories are cached.
	cheapPage = 20 * time.Millisecond
	cheapWalk = 5 * time.Second
	// restPerFile is the pause between two scans for each file beyond cheapFiles. The leader's cost of a scan follows
	// the number of files however fast the node lists them, so this keeps its cost per hour constant as nodes fill.
	restPerFile = 10 * time.Millisecond
	cheapFiles  = 5000
	// maxPagePause caps the pause between pages of a file listing, so that a busy disk with 19 million files is scanned
	// within five days.
	maxPagePause = 20 * time.Second
	// promptWalks is how many file scans may fail to confirm all of a node's block copies before its scans are
	// throttled like routine ones.
	promptWalks = 3
	// headerWalks is how many scans of a node that may have lost files can confirm block copies by their file headers
	// alone (reclamation.md, LostDisk).
	headerWalks = 2
)

// NotePageTime records how long the node took to list one page of its block files, and returns the pause before the
// next page.
func (w *Walk) NotePageTime(took time.Duration, busy bool) time.Duration {
	w.spent += took
	switch {
	case w.IsSuspect() || took <= cheapPage:
		return 0
	case busy:
		return min(restShare*(took-cheapPage), maxPagePause)
	}
	return min(quietShare*took, maxPagePause)
}

// restAfter returns the minimum pause before the next scan. A scan that a restart of the node has interrupted needs no
// pause.
func (w *Walk) restAfter() time.Duration {
	if !w.IsDone() {
		return 0
	}
	forDisks, forLeader := restShare*(w.spent-cheapWalk), restPerFile*time.Duration(w.files-cheapFiles)
	return min(max(forDisks, forLeader, 0), idleWalkRest)
}
