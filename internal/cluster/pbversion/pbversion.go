// Package pbversion converts between protocol.Version and its protobuf form. Neither of those
// packages imports the other, so the conversion is here.
package pbversion

import (
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// From converts a version from a message or row. nil becomes the zero version.
func From(v *pb.Version) protocol.Version {
	return protocol.Version{Generation: v.GetGeneration(), Counter: v.GetCounter()}
}

// To converts a version for a message or row. The result is never nil.
func To(v protocol.Version) *pb.Version {
	return &pb.Version{Generation: v.Generation, Counter: v.Counter}
}
