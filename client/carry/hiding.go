package carry

import (
	"crypto/rand"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// A copy that cannot have its source's current version of an object must not serve another one. It then gets a delete
// marker that the source lacks. Later runs recognise that marker by its version id, and remove it.

// NewHidingMarker returns a delete marker that keeps a wrong version of a copy from being current.
func NewHidingMarker() client.Import {
	return client.Import{VersionID: protocol.HidingIDPrefix + rand.Text(), Modified: time.Now()}
}

// IsHidingID reports whether a version id is that of such a marker, or of a provisional one.
func IsHidingID(id string) bool { return strings.HasPrefix(id, protocol.HidingIDPrefix) }
