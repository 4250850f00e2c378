package state

import (
	"encoding/binary"
	"math/bits"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// checkObjects checks that names and contents are well-formed, and no version is above the
// current one.
func checkObjects(w *world) error {
	for _, o := range w.objects {
		bucket, name := splitObjectKey(append([]byte{tableObjects}, o.key...))
		if err := validateObjectName(bucket, name); err != nil {
			return brokenInvariant("objects", "key %x: %v", o.key, err)
		}
		version := VersionFromPB(o.row.Version)
		if version.IsZero() || PresentVersion(w.cluster).Less(version) {
			return brokenInvariant("objects", "%s/%s is at version %s", bucket, name, version)
		}
		if err := checkContentOf(w, o.row); err != nil {
			return brokenInvariant("objects", "%s/%s %v", bucket, name, err)
		}
	}
	return nil
}

func measureBlocks(b *pb.Blocks) (count, size uint64) {
	for _, plain := range b.GetPlainSizes() {
		size += uint64(plain)
	}
	return uint64(len(b.GetPlainSizes())), size
}

// checkUploads checks that an open upload belongs to an open session, which lists and
// counts it. A closed upload belongs to exactly one object (live or in the trash), job
// or pending copy.
func checkUploads(w *world) error {
	owned := 0
	eachObject(w, func(o *record.Object) {
		if len(o.Upload) > 0 {
			owned++
		}
	})
	for _, j := range w.jobs {
		if len(j.row.Upload) > 0 {
			owned++
		}
	}
	for _, p := range w.pendingCopies {
		if len(p.row.Upload) > 0 {
			owned++
		}
	}
	open := 0
	for _, u := range w.uploads {
		if u.row.Closed {
			owned--
			continue
		}
		open++
		if _, listed := findRow(w.sessionUploads, append(append([]byte(nil), u.row.Session...), u.key...)); !listed {
			return brokenInvariant("uploads", "open upload %x is not listed by its session %x", u.key, u.row.Session)
		}
	}
	if owned != 0 || open != len(w.sessionUploads) {
		return brokenInvariant("uploads", "closed uploads are owned %+d times too often; %d are open and %d listed", owned, open, len(w.sessionUploads))
	}
	for _, s := range w.sessions {
		if listed := rowsWithPrefix(w.sessionUploads, s.key); uint32(len(listed)) != s.row.Uploads {
			return brokenInvariant("uploads", "session %x counts %d uploads and lists %d", s.key, s.row.Uploads, len(listed))
		}
	}
	return nil
}

// checkPages checks that the pages of an upload follow each other without a gap, to its
// end. They begin at the start of the upload, or at the cursor of the job that takes back
// its references.
func checkPages(w *world) error {
	jobs := jobsByUpload(w)
	seen := 0
	for _, u := range w.uploads {
		var offset, block uint64
		if job, ok := findRow(jobs, u.key); ok {
			offset, block = job.PagesEnd, job.Cursor
		}
		for i, p := range rowsWithPrefix(w.pages, u.key) {
			count, size := measureBlocks(p.row.Blocks)
			inside := i == 0 && p.row.FirstBlock <= block && block < p.row.FirstBlock+count
			if p.row.Offset != offset || p.row.FirstBlock != block && !inside {
				return brokenInvariant("pages", "page %x begins at byte %d, block %d; expected %d, %d", p.key, p.row.Offset, p.row.FirstBlock, offset, block)
			}
			offset, block = offset+size, p.row.FirstBlock+count
			if binary.BigEndian.Uint64(p.key[16:]) != offset {
				return brokenInvariant("pages", "page %x ends at byte %d", p.key, offset)
			}
			seen++
		}
		if offset != u.row.Size || block != u.row.BlockCount {
			return brokenInvariant("pages", "upload %x has %d bytes, %d blocks; its pages end at %d, %d", u.key, u.row.Size, u.row.BlockCount, offset, block)
		}
	}
	if seen != len(w.pages) {
		return brokenInvariant("pages", "%d pages of no upload", len(w.pages)-seen)
	}
	return nil
}

// checkJobs checks that a job still has references to take back, and exactly one content:
// blocks or an upload.
func checkJobs(w *world) error {
	for _, j := range w.jobs {
		count, _ := measureBlocks(j.row.Blocks)
		if len(j.row.Upload) > 0 {
			upload, ok := findRow(w.uploads, j.row.Upload)
			if !ok || !upload.Closed || count > 0 {
				return brokenInvariant("jobs", "job %x names upload %x, which is open or gone", j.key, j.row.Upload)
			}
			count = upload.BlockCount
		}
		version, err := protocol.VersionFromBytes(j.key)
		if err != nil || PresentVersion(w.cluster).Less(version) || count != j.row.BlockCount || j.row.Cursor >= count {
			return brokenInvariant("jobs", "job %s is at %d of %d references, content %d", version, j.row.Cursor, j.row.BlockCount, count)
		}
	}
	return nil
}

// checkSessions checks that no session was opened above the current version (rows of old
// builds have no such version). A session has a result for each sequence that it marks as
// done, all inside its window. Every result belongs to a session.
func checkSessions(w *world) error {
	results := 0
	for _, s := range w.sessions {
		if opened := VersionFromPB(s.row.Opened); PresentVersion(w.cluster).Less(opened) {
			return brokenInvariant("sessions", "session %x was opened at %s, and the present version is %s", s.key, opened, PresentVersion(w.cluster))
		}
		lowest, highest := s.row.LowestUnacked, s.row.Highest
		if lowest == 0 || lowest > 1 && highest < lowest || s.row.Done != 0 && highest < lowest+uint64(bits.Len64(s.row.Done))-1 {
			return brokenInvariant("sessions", "session %x begins at %d, done %b, highest %d", s.key, lowest, s.row.Done, highest)
		}
		for done := s.row.Done; done != 0; done &= done - 1 {
			sequence := lowest + uint64(bits.TrailingZeros64(done))
			result, ok := findRow(w.results, keyResult(s.key, sequence)[1:])
			if !ok || result.Detail != "" {
				return brokenInvariant("sessions", "session %x has no plain result for sequence %d", s.key, sequence)
			}
			results++
		}
	}
	if results != len(w.results) {
		return brokenInvariant("sessions", "%d results of no session or outside its window", len(w.results)-results)
	}
	return nil
}

// addHold decodes a hold. If it has references, the invariants take it for a job that has not begun.
func (w *world) addHold(key, value []byte) error {
	if err := addRow(&w.holds, key, value, 16); err != nil {
		return err
	}
	hold := w.holds[len(w.holds)-1].row
	if hold.Content == nil {
		return brokenInvariant("holds", "hold %x has no content", key[1:])
	}
	if hasReferences(hold) {
		w.jobs = append(w.jobs, keyed[*record.Job]{VersionFromPB(hold.Ended).AppendBinary(nil), hold.Content})
	}
	return nil
}

// checkHolds checks that the index lists exactly the holds on objects, and that an object or a
// hold has the references of their content. A job would take them back.
func checkHolds(w *world) error {
	if len(w.holds)+len(w.heldContents) == 0 {
		return nil
	}
	kept := map[string]bool{}
	eachObject(w, func(o *record.Object) { kept[string(keyHeldContent(jobOf(o), nil))] = true })
	for _, h := range w.holds {
		if hasReferences(h.row) {
			kept[string(keyHeldContent(h.row.Content, nil))] = true
		}
	}
	onObjects := 0
	for _, h := range w.holds {
		if h.row.Own {
			continue
		}
		onObjects++
		if _, listed := findRow(w.heldContents, keyHeldContent(h.row.Content, h.key)[1:]); !listed {
			return brokenInvariant("holds", "hold %x is not listed under its content", h.key)
		}
		if !kept[string(keyHeldContent(h.row.Content, nil))] {
			return brokenInvariant("holds", "nothing keeps the blocks of hold %x on %s/%s", h.key, h.row.Bucket, h.row.Name)
		}
	}
	if onObjects != len(w.heldContents) {
		return brokenInvariant("holds", "%d holds on objects, and %d are listed", onObjects, len(w.heldContents))
	}
	return nil
}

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
