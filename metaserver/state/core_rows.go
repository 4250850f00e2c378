package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// row is a message that is stored in the table. No such message has a map, so it always
// encodes to the same bytes.
type row interface {
	MarshalVT() ([]byte, error)
	UnmarshalVT([]byte) error
}

// load reads the row at key into out, which must be empty. It returns false if there is no
// such row.
func load(r Reader, key []byte, out row) (bool, error) {
	value, ok, err := r.Get(key)
	if err != nil || !ok {
		return false, err
	}
	if o, isObject := out.(*record.Object); isObject {
		return true, decodeSharingInline(key, value, o)
	}
	return true, decode(key, value, out)
}

// decodeSharingInline does not copy the content in a row from before feature level 7: o.Inline is a part of value.
func decodeSharingInline(key, value []byte, o *record.Object) error {
	const inlineField = 7
	for at := 0; at < len(value); {
		number, kind, size := protowire.ConsumeField(value[at:])
		if size < 0 {
			break
		}
		if number == inlineField && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(value[at:])
			inline, _ := protowire.ConsumeBytes(value[at+tag:])
			err := cmp.Or(decode(key, value[:at], o), decode(key, value[at+size:], o))
			if o.Inline == nil { // else the field came again, and the last one holds
				o.Inline = slices.Clip(inline)
			}
			return err
		}
		at += size
	}
	return decode(key, value, o)
}

func decode(key, value []byte, out row) (err error) {
	switch out := out.(type) {
	case *record.Key:
		err = decodeKeyRow(value, out)
	case *record.StandbyKey:
		err = decodeStandbyRow(value, out)
	default:
		err = out.UnmarshalVT(value)
	}
	if err != nil {
		return protocol.Errorf(protocol.Corrupt, "the row at key %x is damaged: %w", key, err)
	}
	return nil
}

// scanRows decodes the rows whose keys begin with prefix, each into a new message, and
// passes them to fn until fn returns false.
func scanRows[T any, PT interface {
	*T
	row
}](r Reader, prefix []byte, fn func(key []byte, r PT) bool) error {
	return scanRowsBetween(r, prefix, prefixEnd(prefix), fn)
}

// scanRowsBetween does the same as scanRows for the keys in [lower, upper).
func scanRowsBetween[T any, PT interface {
	*T
	row
}](r Reader, lower, upper []byte, fn func(key []byte, r PT) bool) error {
	var failed error
	err := r.Scan(lower, upper, func(key, value []byte) bool {
		out := PT(new(T))
		if failed = decode(key, value, out); failed != nil {
			return false
		}
		return fn(key, out)
	})
	if err != nil {
		return err
	}
	return failed
}

// load reads a row into out and returns whether it exists. After a failure of the table,
// which stays in tx.err, it returns false for every row.
func (t *tx) load(key []byte, out row) bool {
	ok, err := load(t, key, out)
	if err != nil {
		t.noteError(err)
	}
	return ok && err == nil
}

func (t *tx) store(key []byte, r row) {
	value, err := r.MarshalVT()
	if err != nil {
		t.noteError(err)
		return
	}
	t.put(key, value)
}

// VersionToPB converts a version to the form that rows and messages use.
func VersionToPB(v protocol.Version) *pb.Version {
	return pbversion.To(v)
}

// VersionFromPB converts a version from a row or message; nil becomes the zero version.
func VersionFromPB(v *pb.Version) protocol.Version {
	return pbversion.From(v)
}

// PresentVersion returns the cluster's most recently allocated log version.
func PresentVersion(c *record.Cluster) protocol.Version {
	return protocol.Version{Generation: c.GetGeneration(), Counter: c.GetCounter()}
}
