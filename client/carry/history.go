package carry

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// A commit can only add the newest version of a name, so imports, replications and restores copy the oldest one first. A copy
// that cannot have its source's current version must not serve another one. It then gets a delete marker that the source lacks.
// Later runs of all three recognize that marker by its version id.

// Version is what a listing says about an object version or a delete marker.
type Version struct {
	// ID is never empty.
	ID string
	// First is the log version at which it was written, in the cluster that lists it.
	First    client.Version
	Modified time.Time
	Size     int64
	// Digest and ETag are compared only if both sides have them.
	Digest           client.Hash
	ETag             string
	Marker, Imported bool
	// MayBeTruncated means that Modified may be the source's date in whole seconds.
	MayBeTruncated bool
}

// VersionOf describes an object version or a delete marker of a cluster, without its ETag.
func VersionOf(o client.Object, isMarker bool) Version {
	return Version{
		ID: cmp.Or(o.VersionID, protocol.NullVersionID), First: cmp.Or(o.First, o.Version), Modified: o.Modified,
		Size: o.Size, Digest: o.Digest, Marker: isMarker, Imported: o.Imported,
	}
}

// Same reports whether v is a copy of the source's version. Equal ids are not enough: "null" is reused, and each cluster
// generates its own ids.
func (v Version) Same(source Version) bool {
	isTruncated := v.MayBeTruncated && v.Modified.Equal(source.Modified.Truncate(time.Second))
	isSameDate := v.Modified.Equal(source.Modified) || isTruncated
	return v.ID == source.ID && isSameDate && v.SameContent(source)
}

// SameContent reports whether both are delete markers, or objects that agree in all that is known of their content.
func (v Version) SameContent(other Version) bool {
	if v.Marker || other.Marker {
		return v.Marker == other.Marker
	}
	return v.Size == other.Size && agreeIfKnown(v.Digest, other.Digest) && agreeIfKnown(v.ETag, other.ETag)
}

func agreeIfKnown[T comparable](x, y T) bool {
	var unknown T
	return x == y || x == unknown || y == unknown
}

// NewHidingMarker returns a delete marker that keeps a wrong version of a copy from being current.
func NewHidingMarker() client.Import {
	return client.Import{VersionID: protocol.HidingIDPrefix + rand.Text(), Modified: time.Now()}
}

// IsHiding reports whether v is a marker of NewHidingMarker, or a provisional one.
func (v Version) IsHiding() bool {
	return v.Marker && v.Imported && strings.HasPrefix(v.ID, protocol.HidingIDPrefix)
}

// IsProvisional reports whether v is a delete marker that the next imported version of its name replaces.
func (v Version) IsProvisional() bool { return v.Marker && protocol.IsProvisionalID(v.ID) }

// Need says what a copy has to do about one version of its source.
type Need int

const (
	// Missing versions must be copied, the oldest first.
	Missing Need = iota
	// Present versions are in the copy.
	Present
	// Late versions are missing below a present one, where no commit can put them.
	Late
	// Covered versions are provisional markers below another version. In the copy, that version would replace them.
	Covered
)

// PlanName returns the need of each of theirs, the source's versions of a name, oldest first. ours are the versions in the copy.
func PlanName(theirs, ours []Version) []Need {
	byID := make(map[string]Version, len(ours))
	for _, v := range ours {
		byID[v.ID] = v
	}
	needs := make([]Need, len(theirs))
	isBelowPresent := false
	for i, v := range slices.Backward(theirs) {
		switch {
		case byID[v.ID].Same(v):
			needs[i] = Present
			isBelowPresent = true
		case v.IsProvisional() && i < len(theirs)-1:
			needs[i] = Covered
		case isBelowPresent:
			needs[i] = Late
		}
	}
	return needs
}
