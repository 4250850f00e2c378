package client

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// MaxComposeSources bounds the sources of one Compose.
	MaxComposeSources = 10_000
	// maxLookAhead bounds the sources whose blocks Compose asks for at once.
	maxLookAhead = 16
)

// Source is the part of an object that Copy, Move or Compose takes.
type Source struct {
	Bucket, Name string
	// Version is the version that the object must have. Zero takes the current one.
	Version Version
	// Offset and Length select a range of bytes. A length of 0 means to the end.
	Offset, Length int64
	// VersionID takes this version of the object instead of the current one. Move refuses it.
	VersionID string
	// At selects the object that was current at this metadata version, as the option At does. Move refuses it. Of that
	// object's attributes, a copy keeps only the tags, and only if the access key may read them.
	At Version
}

// Copy stores the content of an object under another name, without moving its bytes. The copy keeps
// the content type and the user metadata, unless WithContentType or WithUserMetadata replace them.
// An object can be copied to its own name, to change these. Only a copy of the whole content keeps
// the ETag and the checksums of S3. It keeps the tags. Within one bucket, a copy
// by the object's owner and every move also keep the ACL and the owner.
//
// It fails with ErrNotFound if there is no such object, and with ErrChanged if from.Version is set and
// the object has another one, or if the object changed during the copy. Then nothing is stored.
func (c *Client) Copy(ctx context.Context, from Source, bucket, name string, opts ...Option) (Object, error) {
	o, err := applyOptions(verbCompose, opts)
	if err != nil {
		return Object{}, err
	}
	return c.compose(ctx, bucket, name, []Source{from}, composition{options: o, inherits: true})
}

// Move gives an object another name, or brings it to another bucket, without moving its bytes. Readers
// see the object under one of the two names at any time, never under both or none. The old name is
// deleted as with Delete, so it goes to the trash if its bucket has one. Otherwise Move does what Copy
// does.
func (c *Client) Move(ctx context.Context, from Source, bucket, name string, opts ...Option) (Object, error) {
	o, err := applyOptions(verbCompose, opts)
	switch {
	case err != nil:
	case from.Offset != 0 || from.Length != 0:
		err = protocol.Errorf(protocol.InvalidArgument, "only whole objects can be moved; copy the range instead")
	case from.VersionID != "" || !from.At.IsZero():
		err = protocol.Errorf(protocol.InvalidArgument, "only the current object can be moved; copy the version instead")
	case from.Bucket == bucket && from.Name == name:
		err = protocol.Errorf(protocol.InvalidArgument, "the object has this name already; choose another target")
	case o.removes != nil:
		err = protocol.Errorf(protocol.InvalidArgument, "Move deletes the old name, and cannot delete another object too")
	}
	if err != nil {
		return Object{}, err
	}
	return c.compose(ctx, bucket, name, []Source{from}, composition{options: o, inherits: true, moves: true})
}

// Compose stores an object that consists of parts of other objects, one after the other. Whole blocks are not moved.
// Only the blocks that a range cuts, and small objects, are read and stored again. The new object appears atomically
// when it is complete. Its digest is zero, unless it is small or a copy of one whole object. At most MaxComposeSources
// sources are possible.
//
// The errors are those of Copy, and ErrRangeInvalid if an object is shorter than its range.
func (c *Client) Compose(ctx context.Context, bucket, name string, sources []Source, opts ...Option) (Object, error) {
	o, err := applyOptions(verbCompose, opts)
	if err != nil {
		return Object{}, err
	}
	return c.compose(ctx, bucket, name, sources, composition{options: o})
}
