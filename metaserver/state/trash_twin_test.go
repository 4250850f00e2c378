package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This is the part of the twin for the trash. It has the deleted objects by name and
// version.

type twinTrashed struct {
	object       *twinObject
	cause        pb.TrashCause
	deleted, due int64
	// keptUntil is the counted time at which the object is due; 0 at feature level 1.
	keptUntil int64
}

// endObject moves an object without a name to the trash, or removes its references if the
// bucket has no trash.
func (w *twin) endObject(name string, o *twinObject, version uint64, cause pb.TrashCause) {
	if w.keep == 0 {
		w.startJob(&twinJob{blocks: o.blocks, upload: o.upload, asked: o.asked}, version)
		return
	}
	if w.trash[name] == nil {
		w.trash[name] = map[uint64]*twinTrashed{}
	}
	t := &twinTrashed{object: o, cause: cause, deleted: w.now, due: w.now + int64(w.keep)}
	if w.level >= 2 {
		t.keptUntil = w.elapsed + int64(w.keep)
	}
	w.trash[name][o.version] = t
}

func (w *twin) runTrashCommand(c *record.Command) (string, bool) {
	switch body := c.Body.(type) {
	case *record.Command_PutBucket:
		return w.putBucket(body.PutBucket), true
	case *record.Command_Undelete:
		return w.runOnce(body.Undelete.Call, func() string { return w.undeleteObject(body.Undelete) }), true
	case *record.Command_EmptyTrash:
		if q := body.EmptyTrash; w.level < 2 { // it has no other fields
			return w.emptyTrash(&record.EmptyTrash{Items: q.Items, IfGeneration: q.IfGeneration}), true
		}
		return w.runOnce(body.EmptyTrash.Asked.GetCall(), func() string { return w.emptyTrash(body.EmptyTrash) }), true
	}
	return "", false
}

func (w *twin) putBucket(q *record.PutBucket) string {
	if q.IfVersion.GetCounter() != w.keptSince {
		return w.answerText(protocol.Changed)
	}
	had := w.keep > 0 || w.asked > 0
	changed := printSetting("trash_keep_ms", w.keep, q.TrashKeepMs) + printSetting("redundancy", uint64(w.asked), uint64(q.Redundancy))
	w.keep, w.asked = q.TrashKeepMs, int(q.Redundancy)
	if had || w.keep > 0 || w.asked > 0 {
		w.keptSince = w.takeVersion()
	}
	if changed != "" && w.level >= 2 {
		w.addAuditLine(21, "%s", changed)
	}
	return w.answerText(0)
}

func (w *twin) undeleteObject(q *pb.UndeleteRequest) string {
	found := q.Version.GetCounter()
	if found == 0 {
		for version := range w.trash[q.Name] {
			found = max(found, version)
		}
	}
	t := w.trash[q.Name][found]
	if t == nil {
		return w.answerText(protocol.NotFound)
	}
	live := w.objects[q.Name]
	if q.Precondition == nil && live != nil || !w.meetsPrecondition(q.Precondition, live) {
		return w.answerText(protocol.PreconditionFailed)
	}
	delete(w.trash[q.Name], found)
	version := w.takeVersion()
	again := *t.object
	again.version = version
	w.objects[q.Name] = &again
	out := w.answerText(0) + fmt.Sprintf(" undeleted 1.%d", found)
	if live != nil {
		w.endObject(q.Name, live, version, pb.TrashCause_TRASH_CAUSE_OVERWRITTEN)
		out += fmt.Sprintf(" replaced 1.%d", live.version)
		w.addAuditLine(1, "%s", printEnded(q.Name, live.version, version))
	}
	return out
}

func (w *twin) emptyTrash(q *record.EmptyTrash) string {
	applied, bytes, ended := 0, uint64(0), ""
	for _, item := range q.Items {
		t := w.trash[item.Name][item.Version.Counter]
		if q.IfGeneration > 1 || t == nil || t.due != item.IfDueUnixMs || q.IfGeneration > 0 && w.elapsed < t.keptUntil {
			continue
		}
		delete(w.trash[item.Name], item.Version.Counter)
		w.startJob(&twinJob{blocks: t.object.blocks, upload: t.object.upload, asked: t.object.asked}, w.takeVersion())
		applied++
		bytes += t.object.size
		ended += printEnded(item.Name, item.Version.Counter, w.version)
	}
	if ended != "" {
		w.addAuditLine(14, "%s", ended)
	}
	out := w.answerText(0) + fmt.Sprintf(" applied %d ignored %d bytes %d", applied, len(q.Items)-applied, bytes)
	if q.Next != "" {
		out += " next " + q.Next
	}
	return out
}

func (w *twin) printTrash(out *strings.Builder) {
	fmt.Fprintf(out, "bucket keeps %d asks for %d since %d\n", w.keep, w.asked, w.keptSince)
	for _, name := range sortedKeys(w.trash) {
		for version := w.version; version > 0; version-- {
			if t := w.trash[name][version]; t != nil {
				out.WriteString(printTrashed(&pb.TrashedObject{
					Object: &pb.ObjectInfo{Name: name, Version: &pb.Version{Generation: 1, Counter: version}, Size: t.object.size},
					Cause:  t.cause, DeletedUnixMs: t.deleted, DueUnixMs: t.due,
				}))
			}
		}
	}
}

// describeTrash prints the machine's trash as twin.printTrash does. It reads pages of two
// objects.
func describeTrash(m *machine, out *strings.Builder) error {
	answer, err := state.BucketSettings(m.table, &pb.BucketGetRequest{Bucket: "random"})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "bucket keeps %d asks for %d since %d\n", answer.Bucket.TrashKeepMs, answer.Bucket.Redundancy, answer.Bucket.Version.Counter)
	for q := (&pb.TrashListRequest{Bucket: "random", Limit: 2}); ; {
		page, err := state.ListTrash(m.table, q)
		if err != nil {
			return err
		}
		for _, t := range page.Objects {
			out.WriteString(printTrashed(t))
		}
		if page.Next == "" {
			return nil
		}
		q.After, q.AfterVersion = page.Next, page.NextVersion
	}
}
