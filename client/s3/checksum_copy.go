package s3

import (
	"encoding/base64"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// As in S3, a copy gets a full-object checksum, even if its source has a composite one.

// maxUnaskedRead is the size of the largest copy source that is read to compute a checksum that the request did not ask
// for. It is S3's size limit for CopyObject.
const maxUnaskedRead = 5 << 30

// findNewChecksum returns the algorithm of the checksum that a copy needs, or nil if the copy keeps its source's
// checksum.
func (q *request) findNewChecksum(from client.Object) (*algorithm, error) {
	old := storedChecksum(from)
	wanted := q.http.Header.Get(checksumAlgorithm)
	if wanted == "" {
		if old == nil || old.kind() == fullObject || from.Size > maxUnaskedRead {
			return nil, nil
		}
		return old.algorithm, nil
	}
	a := checksumOf(checksumHeader + wanted)
	switch {
	case a == nil:
		return nil, refuse("InvalidRequest", "the gateway does not know the checksum algorithm "+protocol.Quote(wanted))
	case old != nil && old.algorithm == a && old.kind() == fullObject:
		return nil, nil
	}
	return a, nil
}

// checksumWhole returns the full-object checksum of a copy's source. It combines the CRCs of the source's parts if they
// are known, and otherwise reads the content.
func (q *request) checksumWhole(from copiedObject, a *algorithm) ([]byte, error) {
	if _, canJoin := polynomials[a.name]; canJoin {
		t, err := q.loadParts(from.Object, true)
		if err != nil {
			return nil, err
		}
		if t != nil && t.algorithm == a {
			return base64.StdEncoding.DecodeString(t.joinChecksums(fullObject).value)
		}
	}
	return q.computeChecksum(a, from.source())
}

// replaceChecksum makes sum the only checksum in the metadata of an object.
func replaceChecksum(metadata map[string]string, a *algorithm, sum []byte) {
	for _, other := range algorithms {
		delete(metadata, other.key)
	}
	metadata[a.key] = base64.StdEncoding.EncodeToString(sum)
}
