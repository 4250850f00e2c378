package carry

import (
	"crypto/rand"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
)

// A copy that cannot have its source's current version of an object must not serve another one. It then gets a delete
// marker that the source lacks. Later runs recognise that marker by its version id, and remove it.
const hidingPrefix = "hidden-"

// NewHidingMarker returns a delete marker that keeps a wrong version of a copy from being current.
func NewHidingMarker() client.Import {
	return client.Import{VersionID: hidingPrefix + rand.Text(), Modified: time.Now()}
}

// IsHidingID reports whether NewHidingMarker has made a version id.
func IsHidingID(id string) bool { return strings.HasPrefix(id, hidingPrefix) }
