package client

import "github.com/ashlar/ashlar/protocol/pb"

// LeftOut counts, per attribute, the objects that were copied or restored without that attribute.
type LeftOut struct {
	Tags      uint64 `json:"tags,omitempty"`
	ACL       uint64 `json:"acl,omitempty"`
	Owner     uint64 `json:"owner,omitempty"`
	Retention uint64 `json:"retention,omitempty"`
	LegalHold uint64 `json:"legal_hold,omitempty"`
	// The content type and user metadata are lost only when an object is copied to a file.
	ContentType uint64 `json:"content_type,omitempty"`
	Metadata    uint64 `json:"metadata,omitempty"`
}

func leftOutFromWire(l *pb.LeftOut) LeftOut {
	return LeftOut{Tags: l.GetTags(), ACL: l.GetAcl(), Owner: l.GetOwner(), Retention: l.GetRetention(), LegalHold: l.GetLegalHold()}
}
