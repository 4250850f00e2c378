package replicate

import (
	"testing"

	"github.com/ashlar/ashlar/client"
)

// TestNoEventDeletesAVersion: without Purge, not even an event that no honest source writes.
func TestNoEventDeletesAVersion(t *testing.T) {
	b := &bucket{replicator: &replicator{}}
	for kind := client.EventPut; kind <= client.EventUpdate+1; kind++ {
		for _, marker := range []bool{false, true} {
			for _, s := range b.planEvent(client.Event{Kind: kind, Name: "a", VersionID: "v1.5", DeleteMarker: marker}) {
				if s.kind == stepDelete && s.ID == "v1.5" {
					t.Errorf("%s with marker=%t deletes the version", kind, marker)
				}
			}
		}
	}
}
