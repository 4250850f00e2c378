package past

import (
	"maps"
	"time"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// importedVersions is the length of the history that a lossless world imports.
const importedVersions = 60

// importHistory makes up the history of another store, and imports it name by name, as importers do.
func (w *secondsWorld) importHistory() {
	byName, objects, date := map[string][]*record.Command{}, map[string]object{}, int64(epoch-hour)
	w.promisedFrom = date
	for range importedVersions {
		name, content := seeded.Pick(w.rng, append(names, "a", "a")...), w.newName("imported")
		m := &pb.Import{VersionId: content, ModifiedUnixMs: date}
		c := &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
			Bucket: w.bucket, Name: name, Size: uint64(len(content)), ContentType: "text/" + content, Inline: []byte(content), Import: m,
		}}}
		objects = maps.Clone(objects)
		objects[name] = object{size: uint64(len(content)), modified: date, contentType: "text/" + content, inline: content}
		if w.chance(0.25) {
			c = w.importStep(pb.ImportRequest_MARKER, name, m)
			delete(objects, name)
		}
		byName[name] = append(byName[name], c)
		w.source = append(w.source, moment{unixMs: date, buckets: map[string]map[string]object{w.bucket: objects}})
		date += w.rng.Int64N(2000)
	}
	cursor := &pb.CursorMove{Name: protocol.UnfinishedImportCursor + "source"}
	begun := w.mustApply(w.importStep(pb.ImportRequest_CURSOR, "", &pb.Import{Cursor: cursor}))
	for _, name := range names {
		for _, c := range byName[name] {
			w.mustApply(c)
		}
		if ans, err := state.PastVersion(w.table, &pb.PastVersionRequest{Bucket: w.bucket, UnixMs: date}); err == nil {
			w.Fail("second", "an unfinished import is read as %v", ans)
		}
	}
	w.mustApply(w.importStep(pb.ImportRequest_CURSOR, "", &pb.Import{Cursor: &pb.CursorMove{Name: cursor.Name, From: begun.Version, Remove: true}}))
	w.own = len(w.moments) - 1
}

func (w *secondsWorld) importStep(step pb.ImportRequest_Step, name string, m *pb.Import) *record.Command {
	return &record.Command{Body: &record.Command_Import{Import: &pb.ImportRequest{Bucket: w.bucket, Step: step, Name: name, Import: m}}}
}

func (w *secondsWorld) encodeRules(rules []lifecycle.Rule) []byte {
	value, err := lifecycle.Encode(lifecycle.Config{Rules: rules}, time.UnixMilli(w.now))
	w.Require(err)
	return value
}

// expire offers the versions of the bucket to its lifecycle rules.
func (w *secondsWorld) expire() {
	q := &record.Expire{Bucket: w.bucket}
	before := w.versions(w.bucket)
	for _, v := range before[:min(len(before), state.MaxExpireItems)] {
		q.Items = append(q.Items, &record.ExpireItem{Name: v.Name, First: state.VersionToPB(state.FirstVersion(v.Object))})
	}
	w.apply(&record.Command{Body: &record.Command_Expire{Expire: q}})
	w.Counts["version expired"] += len(before) - len(w.versions(w.bucket))
}
