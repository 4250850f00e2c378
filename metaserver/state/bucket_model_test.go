package state_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestBucketModel runs random histories of old gateways, adoptions and new clients against a small model. The model
// knows who may read each object, wherever that is stored, so it finds an object that becomes public on the way.
func TestBucketModel(t *testing.T) {
	checkProperty(t, func(rt *rapid.T) {
		w := &bucketModel{bucketTest: newBucketTest(t), rt: rt, draw: newDraw(rt)}
		for _, name := range []string{"one", "two"} {
			w.buckets = append(w.buckets, &modelBucket{name: name, objects: map[string]*modelObject{}, trash: map[string][]*modelObject{}, old: map[string]*pb.AdoptItem{}})
			w.setTrash(name, 1000)
		}
		steps := []func(*modelBucket, string){
			w.create, w.remove, w.remove, w.update, w.mark, w.mark, w.putOld, w.putOld, w.revokeOld, w.revokeOld, w.adopt, w.adopt,
			w.put, w.change, w.duplicate, w.duplicate, w.renew, w.discard, w.discard, w.discard, w.restore,
		}
		for range rapid.IntRange(1, 80).Draw(rt, "steps") {
			steps[w.draw(len(steps))](w.buckets[w.draw(2)], []string{"a", "b"}[w.draw(2)])
			w.compare()
		}
	})
}

type bucketModel struct {
	bucketTest
	rt      *rapid.T
	draw    func(int) int
	buckets []*modelBucket
}

type modelBucket struct {
	name, cors              string
	created, marked, frozen bool
	objects                 map[string]*modelObject
	trash                   map[string][]*modelObject
	// old has the settings in ashlar.s3 by their names, with what each means.
	old map[string]*pb.AdoptItem
}

type modelObject struct {
	modelAttributes
	// labelled: its tags are in labels, which count only in a created bucket.
	labelled        bool
	version, origin *pb.Version
}

type modelAttributes struct {
	tags, owner string
	public      bool
}

func attributesFromPB(at *pb.Attributes) modelAttributes {
	var tags []string
	for _, t := range at.GetTags().GetTags() {
		tags = append(tags, t.Key+"="+t.Value)
	}
	return modelAttributes{strings.Join(tags, " "), at.GetOwner(), len(at.GetAcl().GetEntries()) > 0}
}

func (b *modelBucket) state() pb.BucketState {
	switch {
	case b.created:
		return pb.BucketState_BUCKET_STATE_CREATED
	case b.frozen:
		return pb.BucketState_BUCKET_STATE_ADOPTING
	case b.marked:
		return pb.BucketState_BUCKET_STATE_MARKED
	case len(b.objects) > 0:
		return pb.BucketState_BUCKET_STATE_IMPLICIT
	}
	return pb.BucketState_BUCKET_STATE_ABSENT
}

func (b *modelBucket) isAbsent() bool { return b.state() == pb.BucketState_BUCKET_STATE_ABSENT }

// visible returns what a lookup shows of an object.
func (b *modelBucket) visible(o *modelObject) modelAttributes {
	switch {
	case b.created:
		return o.modelAttributes
	case o.labelled:
		return modelAttributes{}
	}
	return modelAttributes{tags: o.tags}
}

// needCreated returns the error of a command that needs a created bucket.
func (b *modelBucket) needCreated() protocol.Kind {
	switch {
	case b.isAbsent():
		return protocol.NoSuchBucket
	case !b.created && (b.marked || b.frozen || len(b.old) > 0):
		return protocol.NotAdopted
	}
	return 0
}

// oldRefusal returns the error of an old gateway's change.
func (b *modelBucket) oldRefusal() protocol.Kind {
	return cmp.Or(kindIf(b.created, protocol.Unsupported), kindIf(b.frozen, protocol.Busy))
}

// becomeCreated makes all that is in the trash private.
func (b *modelBucket) becomeCreated() {
	if !b.created {
		b.forgetTrashAccess()
	}
	b.created, b.frozen = true, false
}

func (b *modelBucket) forgetTrashAccess() {
	for _, versions := range b.trash {
		for _, o := range versions {
			o.modelAttributes, o.labelled = (&modelBucket{}).visible(o), false
		}
	}
}

// place stores an object, or deletes it if o is nil.
func (b *modelBucket) place(name string, o *modelObject, version *pb.Version) {
	if old := b.objects[name]; old != nil {
		b.trash[name] = append(b.trash[name], old)
	}
	if delete(b.objects, name); o != nil {
		o.version, o.origin, b.objects[name] = version, cmp.Or(o.origin, version), o
	}
}

func kindIf(condition bool, kind protocol.Kind) protocol.Kind {
	if condition {
		return kind
	}
	return 0
}

// expect applies a command, and returns its version if it has succeeded.
func (w *bucketModel) expect(kind protocol.Kind, c *record.Command) *pb.Version {
	before := w.Version()
	r := w.applyOne(c)
	w.rt.Logf("%v: %v", c, r)
	if protocol.Kind(r.Kind) != kind || kind != 0 && w.Version() != before {
		w.rt.Fatalf("want %s", kind)
	}
	if kind != 0 {
		return nil
	}
	return r.Version
}

func (w *bucketModel) create(b *modelBucket, _ string) {
	if w.expect(kindIf(!b.isAbsent(), protocol.BucketExists), createBucketCommand(b.name, nil)) != nil {
		b.becomeCreated()
	}
}

func (w *bucketModel) remove(b *modelBucket, _ string) {
	kind := cmp.Or(kindIf(b.isAbsent(), protocol.NoSuchBucket), kindIf(len(b.objects) > 0, protocol.BucketNotEmpty))
	if w.expect(kind, deleteBucketCommand(b.name)) != nil {
		b.created, b.marked, b.frozen, b.cors = false, false, false, ""
	}
}

func (w *bucketModel) update(b *modelBucket, value string) {
	if w.expect(b.needCreated(), updateBucketCommand(b.name, changeOfSettings(&pb.BucketSetting{Kind: kindCORS, Value: []byte(value)}))) != nil {
		b.becomeCreated()
		b.cors = value
	}
}

func (w *bucketModel) mark(b *modelBucket, _ string) {
	if w.expect(b.oldRefusal(), commitCommand(oldObjectRequest("bucket/"+b.name))) != nil {
		b.marked = true
	}
}

func (w *bucketModel) putOld(b *modelBucket, name string) {
	v := w.expect(0, commitCommand(&pb.CommitRequest{Bucket: b.name, Name: name, Labels: &pb.Labels{Data: []byte(publicLabels)}}))
	b.place(name, &modelObject{modelAttributes: modelAttributes{tags: "k=label", public: true}, labelled: true}, v)
}

func (w *bucketModel) revokeOld(b *modelBucket, name string) {
	o, source := b.objects[name], fmt.Sprintf("setting/%s/object/%s/acl", b.name, name)
	if o == nil || !o.labelled {
		return
	}
	if v := w.expect(b.oldRefusal(), commitCommand(oldObjectRequest(source))); v != nil {
		o.public = false
		b.old[source] = &pb.AdoptItem{Source: source, SourceVersion: v, Name: name, Origin: o.origin, Change: &pb.AttributeChange{ReplaceAcl: true}}
	}
}

// adopt takes the next step of an adoption.
func (w *bucketModel) adopt(b *modelBucket, _ string) {
	cursor := w.bucketInfo(b.name).AdoptionCursor
	left := slices.DeleteFunc(slices.Sorted(maps.Keys(b.old)), func(name string) bool { return name <= cursor })
	switch {
	case b.created:
		w.expect(0, adoptCommand(b.name, pb.BucketAdoptRequest_CLEAN))
		clear(b.old)
	case !b.frozen:
		if w.expect(kindIf(b.isAbsent(), protocol.NoSuchBucket), adoptCommand(b.name, pb.BucketAdoptRequest_FREEZE)) == nil {
			return
		}
		if b.frozen = true; len(b.old) == 0 {
			b.becomeCreated()
		}
	case len(left) > 0:
		w.expect(protocol.Changed, adoptCommand(b.name, pb.BucketAdoptRequest_FINISH))
		item := b.old[left[0]]
		w.expect(0, adoptCommand(b.name, pb.BucketAdoptRequest_COPY, item))
		if o := b.objects[item.Name]; o != nil && o.origin == item.Origin {
			o.labelled = false
		}
	default:
		w.expect(0, adoptCommand(b.name, pb.BucketAdoptRequest_FINISH))
		b.becomeCreated()
	}
}

func (w *bucketModel) put(b *modelBucket, name string) {
	at, kind := &pb.Attributes{Tags: tagsPB("k=put")}, kindIf(b.isAbsent(), protocol.NoSuchBucket)
	if w.draw(3) > 0 {
		at.Acl, at.Owner, kind = publicACL(), []string{"", "eve"}[w.draw(2)], b.needCreated()
	}
	if v := w.expect(kind, commitCommand(&pb.CommitRequest{Bucket: b.name, Name: name, Attributes: at, InBucket: &pb.BucketCondition{Bucket: b.name}})); v != nil {
		if at.Acl != nil {
			b.becomeCreated()
		}
		b.place(name, &modelObject{modelAttributes: attributesFromPB(at)}, v)
	}
}

func (w *bucketModel) change(b *modelBucket, name string) {
	o, c := b.objects[name], &pb.AttributeChange{Tags: tagsPB("k=changed"), ReplaceAcl: w.draw(2) == 0}
	if w.expect(cmp.Or(kindIf(o == nil, protocol.NotFound), b.needCreated()), setAttributesCommand(b.name, name, c)) != nil {
		b.becomeCreated()
		o.tags, o.public, o.labelled = "k=changed", o.public && !c.ReplaceAcl, false
	}
}

// duplicate copies or moves an object, by a commit or by a job.
func (w *bucketModel) duplicate(b *modelBucket, name string) {
	source, to, moves := b.objects[name], w.buckets[w.draw(2)], w.draw(2) == 0
	if source == nil {
		return
	}
	target, o := map[string]string{"a": "b", "b": "a"}[name], &modelObject{modelAttributes: b.visible(source)}
	if to != b || !moves && o.owner != "" {
		o.modelAttributes = modelAttributes{tags: o.tags}
	}
	if old := to.objects[target]; w.draw(2) == 0 {
		job := w.expect(0, copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: b.name, Prefix: name, ToBucket: to.name, ToPrefix: target, Moves: moves}))
		w.expect(0, copyStepCommand(state.VersionFromPB(job), 10))
		if !moves && old != nil && (o.tags == "" || o.tags == to.visible(old).tags) {
			return // All objects have the same content, so the job skips this one.
		}
	} else {
		q := &pb.CommitRequest{Bucket: to.name, Name: target, AttributesFrom: &pb.ObjectVersion{Bucket: b.name, Name: name, Version: source.version}}
		if moves {
			q.Removes = q.AttributesFrom
		}
		w.expect(0, commitCommand(q))
	}
	stored, _ := w.stat(to.name, target)
	if to.place(target, o, stored.GetVersion()); moves {
		b.place(name, nil, nil)
	}
}

// renew does what a released client does.
func (w *bucketModel) renew(b *modelBucket, name string) {
	if o := b.objects[name]; o != nil {
		stored, _ := w.stat(b.name, name)
		v := w.expect(0, commitCommand(&pb.CommitRequest{Bucket: b.name, Name: name, Labels: &pb.Labels{Data: stored.Labels.GetData(), Origin: o.origin}}))
		b.place(name, new(*o), v)
	}
}

func (w *bucketModel) discard(b *modelBucket, name string) {
	w.expect(0, removeObjectCommand(b.name, name))
	b.place(name, nil, nil)
}

func (w *bucketModel) restore(b *modelBucket, name string) {
	versions := b.trash[name]
	v := w.expect(kindIf(len(versions) == 0, protocol.NotFound), restoreObjectCommand(b.name, name))
	if v != nil {
		b.trash[name] = versions[:len(versions)-1]
		b.place(name, &modelObject{modelAttributes: b.visible(versions[len(versions)-1])}, v)
	}
}

func (w *bucketModel) compare() {
	for _, b := range w.buckets {
		info, cors := w.bucketInfo(b.name, kindCORS), ""
		for _, s := range info.Settings {
			cors = string(s.Value)
		}
		if info.State != b.state() || cors != b.cors || info.TrashKeepMs != 1000 {
			w.rt.Fatalf("%v, want %s with %q", info, b.state(), b.cors)
		}
		for name, o := range b.objects {
			got, err := w.stat(b.name, name)
			if err != nil || attributesFromPB(got.Attributes) != b.visible(o) || versionText(got.Version) != versionText(o.version) {
				w.rt.Fatalf("%v, %v; want %+v at %v", got, err, b.visible(o), o.version)
			}
		}
	}
}
