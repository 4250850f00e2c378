package miniopolicy

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol/access"
)

// These facts carry an Unmoved. No policy can name them.
const (
	keyUnmoved      = "ashlar:unmoved"
	keyUnmovedState = keyUnmoved + "-state"
	keyUnmovedTag   = keyUnmoved + "-tag/"
)

// VersionState says what a request finds.
type VersionState string

// A delete marker is Noncurrent if the request names its id, and otherwise Missing.
const (
	Missing    VersionState = "missing"
	Current    VersionState = "current"
	Noncurrent VersionState = "noncurrent"
)

// Unmoved is what authorization needs to know of an object that is still in MinIO's folders. A gateway sends it in place of
// the stored object.
type Unmoved struct {
	Bucket, Name string
	State        VersionState
	Tags         access.Facts
}

// AddTo returns facts with u in place of any other Unmoved.
func (u Unmoved) AddTo(facts access.Facts) access.Facts {
	facts = slices.DeleteFunc(slices.Clone(facts), func(f access.Fact) bool { return strings.HasPrefix(f.Key, keyUnmoved) })
	facts = append(facts, access.Fact{Key: keyUnmoved, Value: u.Bucket + "/" + u.Name}, access.Fact{Key: keyUnmovedState, Value: string(u.State)})
	for _, tag := range u.Tags {
		facts = append(facts, access.Fact{Key: keyUnmovedTag + tag.Key, Value: tag.Value})
	}
	return facts
}

// FindUnmoved returns nil unless the facts describe this object.
func FindUnmoved(facts access.Facts, bucket, name string) *Unmoved {
	if !slices.ContainsFunc(facts, func(f access.Fact) bool { return f.Key == keyUnmoved && f.Value == bucket+"/"+name }) {
		return nil
	}
	u := &Unmoved{Bucket: bucket, Name: name}
	for _, f := range facts {
		if key, isTag := strings.CutPrefix(f.Key, keyUnmovedTag); isTag {
			u.Tags = append(u.Tags, access.Fact{Key: key, Value: f.Value})
		} else if f.Key == keyUnmovedState {
			u.State = VersionState(f.Value)
		}
	}
	return u
}
