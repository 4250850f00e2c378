package state

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Once an undo has chosen the object that a name is to have, it takes back the senders' changes of that object's attributes.
// Each tag, the ACL and the owner end as anybody else last left them, or else as they were at the restore point.

// attributeStep leads from some known attributes to the next known ones.
type attributeStep struct {
	before, after      *pb.Attributes
	isTheirs, restores bool
}

// attributePart returns one tag, the ACL or the owner, in a form that can be compared.
type attributePart func(*pb.Attributes) string

func (s attributeStep) changes(part attributePart) bool { return part(s.before) != part(s.after) }

// undoAttributes returns the attributes that o is to have, or nil if it keeps them. isComplete is false if a change of the
// senders may remain.
func (s *copyStep) undoAttributes(o *record.Object) (undone *pb.Attributes, isComplete bool) {
	steps, isComplete := s.listAttributeSteps(o)
	if !slices.ContainsFunc(steps, func(step attributeStep) bool { return step.isTheirs }) {
		return nil, isComplete
	}
	keys := listTagKeys(steps[0].after)
	for _, step := range steps {
		keys = append(keys, listTagKeys(step.before)...)
	}
	slices.Sort(keys)
	var tags []*pb.Meta
	for _, key := range slices.Compact(keys) {
		from, _ := findUndone(steps, func(at *pb.Attributes) string {
			return fmt.Sprint(findTag(at, key) != nil, findTag(at, key).GetValue())
		})
		if tag := findTag(from, key); tag != nil {
			tags = append(tags, tag)
		}
	}
	if len(tags) > protocol.MaxObjectTags { // Others have used the places of tags that the senders had removed.
		tags, isComplete = steps[0].after.GetTags().GetTags(), false
	}
	ofOwner, _ := findUndone(steps, (*pb.Attributes).GetOwner)
	ofACL, isCovered := findUndone(steps, func(at *pb.Attributes) string { return fmt.Sprint(aclEntries(at.GetAcl())) })
	mayKeepTheirGrant := isCovered && ofACL.GetAcl() != nil
	undone = &pb.Attributes{Tags: knownTags(tags), Acl: ofACL.GetAcl(), Owner: ofOwner.GetOwner()}
	if proto.Equal(undone, steps[0].after) {
		undone = nil
	}
	return undone, isComplete && !mayKeepTheirGrant
}

// listAttributeSteps returns the steps since the restore point, the newest first. They end early, and isComplete is false,
// where the old values are missing that would tell the senders' changes from others.
func (s *copyStep) listAttributeSteps(o *record.Object) (steps []attributeStep, isComplete bool) {
	after, end := o.GetAttributes(), len(o.GetRetagged())
	for i, c := range slices.Backward(o.GetRetagged()) {
		if c.Before == nil {
			continue
		}
		changes := o.Retagged[i:end]
		isTheirs := !slices.ContainsFunc(changes, func(c *record.Change) bool { return !s.isTheirs(c.By) })
		if s.isOld(c) || !isTheirs && s.mayIncludeTheirs(changes) {
			break
		}
		steps = append(steps, attributeStep{before: c.Before, after: after, isTheirs: isTheirs, restores: c.Restores})
		after, end = c.Before, i
	}
	return steps, !s.mayIncludeTheirs(o.GetRetagged()[:end])
}

// findUndone returns the attributes from which an undo takes one part. isCovered means that somebody else has changed that
// part after a change of the senders.
func findUndone(steps []attributeStep, part attributePart) (from *pb.Attributes, isCovered bool) {
	from = steps[0].after
	for len(steps) > 0 {
		step := steps[0]
		steps = steps[1:]
		switch {
		case !step.changes(part):
		case step.isTheirs:
			from = step.before
		case step.restores: // It has brought an earlier value back, so the changes in between no longer have any effect.
			undone := slices.IndexFunc(steps, func(older attributeStep) bool { return part(older.before) == part(step.after) })
			if undone < 0 {
				return from, false
			}
			steps = steps[undone+1:]
		default:
			return from, slices.ContainsFunc(steps, func(older attributeStep) bool { return older.isTheirs && older.changes(part) })
		}
	}
	return from, false
}

func listTagKeys(at *pb.Attributes) (keys []string) {
	for _, tag := range at.GetTags().GetTags() {
		keys = append(keys, tag.Key)
	}
	return keys
}

func findTag(at *pb.Attributes, key string) *pb.Meta {
	if i := slices.Index(listTagKeys(at), key); i >= 0 {
		return at.Tags.Tags[i]
	}
	return nil
}
