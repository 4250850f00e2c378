// Package told records what clients of the simulation know about objects from the results
// of their requests. It interprets commands and results in the simplest way, and uses none
// of the logic of package state, so that the checkers can compare the two.
package told

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Name is the name of an object in its bucket, or a prefix of such names.
type Name struct{ Bucket, Name string }

// String returns the name as traces show it.
func (n Name) String() string { return n.Bucket + "/" + n.Name }

// isPrefixOf reports whether the object's name begins with this prefix.
func (n Name) isPrefixOf(object Name) bool {
	return n.Bucket == object.Bucket && strings.HasPrefix(object.Name, n.Name)
}

// content is what an object or upload consists of. asks is its replication factor; 0 means the cluster's default.
type content struct {
	asks uint32
	// mayAsk has other replication factors that a conversion may have given it, and that are lower, or may be at another
	// factor of the cluster.
	mayAsk []uint32
	hashes []byte
	sizes  []uint32
	// unknown is true if some of it was copied from an object that no client knows.
	unknown bool
}

func (c *content) add(b *pb.Blocks) {
	c.hashes, c.sizes = append(c.hashes, b.GetHashes()...), append(c.sizes, b.GetPlainSizes()...)
}

// noteConversion records that the content may have been converted to what its bucket asks for.
func (c *content) noteConversion(asks uint32, mayWeaken bool) {
	followsCluster := asks == 0 || c.asks == 0 || slices.Contains(c.mayAsk, 0)
	switch {
	case asks > protocol.MaxRedundancy:
		c.asks = asks
	case (followsCluster || mayWeaken) && !slices.Contains(c.mayAsk, asks):
		c.mayAsk = append(c.mayAsk, asks)
	}
}

// leastCopies returns the lowest replication factor that the content may have. clusters is the cluster's default.
func (c *content) leastCopies(clusters uint32) uint32 {
	least := cmp.Or(c.asks, clusters)
	for _, asks := range c.mayAsk {
		least = min(least, cmp.Or(asks, clusters))
	}
	return least
}

// upload is the bucket that an upload was made for, and the content that it has so far.
type upload struct {
	bucket string
	*content
}

type object struct {
	version protocol.Version
	// content is nil if no client knows it, because a restore or the trash has brought the
	// object back.
	content *content
}

// Objects is what clients know about all objects. A restore of the metadata replaces it.
type Objects struct {
	objects  map[Name]object
	prefixes map[protocol.Version]Name
	copyJobs map[protocol.Version]*copyJob
	uploads  map[string]upload
	asks     map[string]uint32
	// mayWeaken has the buckets whose objects may lose copies to what the bucket asks for now.
	mayWeaken map[string]bool
}

// New returns an Objects without any object.
func New() *Objects {
	return &Objects{
		objects: map[Name]object{}, prefixes: map[protocol.Version]Name{}, copyJobs: map[protocol.Version]*copyJob{},
		uploads: map[string]upload{}, asks: map[string]uint32{}, mayWeaken: map[string]bool{},
	}
}

// NoteResult records the first result of a request. The function there returns the present
// version of an object. NoteResult needs it because a step of a prefix deletion does not
// say which objects it has deleted. The error describes a result that is impossible.
func (o *Objects) NoteResult(cmd *record.Command, r *record.Result, there func(Name) protocol.Version) error {
	version := state.VersionFromPB(r.Version)
	switch b := cmd.Body.(type) {
	case *record.Command_PutBucket:
		bucket, asks := b.PutBucket.Bucket, cmp.Or(b.PutBucket.Code, b.PutBucket.Redundancy)
		keepsConsent := o.mayWeaken[bucket] && asks == o.asks[bucket]
		o.asks[bucket], o.mayWeaken[bucket] = asks, b.PutBucket.MayWeaken || keepsConsent
	case *record.Command_ConvertStep: // The step does not say which objects it has converted.
		for name, at := range o.objects {
			if name.Bucket == b.ConvertStep.Bucket && at.content != nil {
				at.content.noteConversion(o.asks[name.Bucket], o.mayWeaken[name.Bucket])
			}
		}
	case *record.Command_CreateUpload:
		o.uploads[string(b.CreateUpload.Upload)] = upload{b.CreateUpload.Bucket, &content{asks: o.asks[b.CreateUpload.Bucket]}}
	case *record.Command_AppendUpload:
		if u, known := o.uploads[string(b.AppendUpload.Upload)]; known {
			u.add(b.AppendUpload.Blocks)
		}
	case *record.Command_CopyPage:
		return o.noteCopy(b.CopyPage)
	case *record.Command_Commit:
		c := &content{asks: o.asks[b.Commit.Bucket]}
		c.add(b.Commit.Blocks)
		if len(b.Commit.Upload) > 0 {
			c = o.uploads[string(b.Commit.Upload)].content
		}
		if o.IsForOtherBucket(b.Commit) {
			return fmt.Errorf("an upload of another bucket was committed to %s/%s", b.Commit.Bucket, b.Commit.Name)
		}
		o.objects[Name{b.Commit.Bucket, b.Commit.Name}] = object{version, c}
		return o.noteRemoved(b.Commit.Removes)
	case *record.Command_Undelete:
		name := Name{b.Undelete.Bucket, b.Undelete.Name}
		if b.Undelete.KeepId {
			version = there(name)
		}
		o.follow(name, version)
	case *record.Command_DeleteVersions:
		for _, item := range b.DeleteVersions.Items {
			name := Name{b.DeleteVersions.Bucket, item.Name}
			o.follow(name, there(name))
		}
	case *record.Command_Delete:
		for _, item := range b.Delete.Items {
			delete(o.objects, Name{b.Delete.Bucket, item.Name})
		}
	case *record.Command_DeletePrefix:
		o.prefixes[version] = Name{b.DeletePrefix.Bucket, b.DeletePrefix.Prefix}
	case *record.Command_CopyPrefix:
		q := b.CopyPrefix
		o.copyJobs[version] = &copyJob{from: Name{q.Bucket, q.Prefix}, to: Name{q.ToBucket, q.ToPrefix}, moves: q.Moves, turns: map[Name]*turn{}}
	case *record.Command_CancelPrefixJob:
		delete(o.copyJobs, state.VersionFromPB(b.CancelPrefixJob.Job))
	case *record.Command_DeletePrefixStep:
		return o.noteStep(state.VersionFromPB(b.DeletePrefixStep.Job), r.GetPrefixStep(), there)
	}
	return nil
}

// IsForOtherBucket reports whether q commits an upload that was made for another bucket.
func (o *Objects) IsForOtherBucket(q *pb.CommitRequest) bool {
	u, known := o.uploads[string(q.GetUpload())]
	return known && u.bucket != q.GetBucket()
}

// noteStep records a step of a prefix deletion. The step may have deleted some of the
// objects, or finished the job.
func (o *Objects) noteStep(job protocol.Version, step *record.PrefixStepResult, there func(Name) protocol.Version) error {
	for _, name := range o.Names() {
		if !o.prefixes[job].isPrefixOf(name) || job.Less(o.objects[name].version) {
			continue
		}
		switch at := there(name); {
		case !step.GetStale() && at != o.objects[name].version:
			delete(o.objects, name)
		case step.GetDone():
			return fmt.Errorf("the delete of prefix %s is done and has left %s at %s", o.prefixes[job], name, at)
		}
	}
	return nil
}

// Names returns the names of all objects in order.
func (o *Objects) Names() []Name { return sortedNames(o.objects) }

// Version returns the version that clients know for an object.
func (o *Objects) Version(n Name) protocol.Version { return o.objects[n].version }

// HighestRedundancy returns the highest replication factor of the objects with this block. clusters is the cluster's
// default. The result is 0 if no known object has the block, or all use an erasure code.
func (o *Objects) HighestRedundancy(h protocol.Hash, clusters uint32) (highest uint32) {
	for _, at := range o.objects {
		if at.content != nil && at.content.asks <= protocol.MaxRedundancy && at.content.hasHash(h) {
			highest = max(highest, at.content.leastCopies(clusters))
		}
	}
	return highest
}

func (c *content) hasHash(h protocol.Hash) bool {
	for rest := c.hashes; len(rest) >= len(h); rest = rest[len(h):] {
		if protocol.Hash(rest) == h {
			return true
		}
	}
	return false
}

// Reset replaces everything after a restore of the metadata. known are the objects that
// exist, jobs are the listed jobs on prefixes, and asks are the settings
// of buckets.
func (o *Objects) Reset(known []*pb.ObjectInfo, jobs []*record.PrefixJob, asks []*pb.BucketInfo) {
	*o = *New()
	for _, at := range known {
		o.objects[Name{at.Bucket, at.Name}] = object{state.VersionFromPB(at.Version), nil}
	}
	for _, j := range jobs {
		if j.Copy == nil {
			o.prefixes[state.VersionFromPB(j.Upto)] = Name{j.Bucket, j.Prefix}
		} else if j.State == record.PrefixJob_RUNNING {
			o.resumeCopyJob(j, known)
		}
	}
	for _, b := range asks {
		// The restored metadata may have a conversion with consent.
		o.asks[b.Bucket], o.mayWeaken[b.Bucket] = cmp.Or(b.Code, b.Redundancy), true
	}
}
