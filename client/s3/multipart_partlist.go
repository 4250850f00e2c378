package s3

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
)

const (
	// maxCompleteXML bounds the list of parts. One part with a SHA-512 and indentation takes about 250 bytes.
	maxCompleteXML = maxParts * 400
	// maxCompleteElements leaves room for every checksum of each part.
	maxCompleteElements = maxParts * 16
	// maxPartETag is more than the length of any ETag that the gateway gives to a part.
	maxPartETag = 80
)

// wantedPart is one part in a CompleteMultipartUpload request. It is small, because each of many requests may have
// maxParts of them.
type wantedPart struct {
	number int
	etag   string
	// given has bit i set if the client names a checksum of algorithms[i]. sums is the hash of these checksums.
	given uint16
	sums  [16]byte
}

// matches reports whether a stored part has the ETag and the checksums that the client names.
func (w wantedPart) matches(stored client.Object) bool {
	return matchesETag(w.etag, etagOf(stored)) && w.sums == w.hashSums(func(i int) string { return stored.UserMetadata[algorithms[i].key] })
}

// contradicts reports whether the client sent a different value for the part's known checksum. If the client sent
// several checksums it returns false, because only their combined hash is kept.
func (w wantedPart) contradicts(known *checksum) bool {
	return known != nil && w.given == 1<<slices.Index(algorithms, known.algorithm) && w.sums != w.hashSums(func(int) string { return known.value })
}

func (w *wantedPart) dropChecksums() {
	w.given = 0
	w.sums = w.hashSums(nil)
}

// hashSums returns a combined hash of the part's checksums, calling value for each algorithm in the bit set w.given.
func (w wantedPart) hashSums(value func(algorithm int) string) [16]byte {
	all := make([]byte, 0, 128)
	for i := range algorithms {
		if w.given&(1<<i) != 0 {
			text := value(i)
			all = append(binary.AppendUvarint(all, uint64(len(text))), text...)
		}
	}
	sum := sha256.Sum256(all)
	return [16]byte(sum[:])
}

type completeRequest struct{ Part partList }

// decodeParts reads the body of a request that completes an upload.
func (q *request) decodeParts(src io.Reader) ([]wantedPart, error) {
	var request completeRequest
	if err := q.decodeInDialect(src, &request, maxCompleteXML, maxCompleteElements); err != nil {
		return nil, err
	}
	if len(request.Part) == 0 {
		return nil, refuse("MalformedXML", "the request must list at least one part")
	}
	return request.Part, nil
}

type xmlPart struct {
	PartNumber int
	ETag       string
	checksums
	// Programs that resume an upload send back what ListParts has told them. The ETag identifies the part without these.
	Size, LastModified string
}

type partList []wantedPart

// UnmarshalXML adds one part. It fails as soon as there are too many, so that small elements cannot fill the memory.
func (l *partList) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	if len(*l) == maxParts {
		return refuse("MalformedXML", fmt.Sprintf("an upload must have at most %d parts", maxParts))
	}
	var p xmlPart
	if err := d.DecodeElement(&p, &start); err != nil {
		return err
	}
	w := wantedPart{number: p.PartNumber}
	if etag := strings.TrimSpace(p.ETag); len(etag) <= maxPartETag { // without one, it matches no part
		w.etag = strings.Clone(etag)
	}
	fields := p.fields()
	for i, field := range fields {
		if *field != "" {
			w.given |= 1 << i
		}
	}
	w.sums = w.hashSums(func(i int) string { return *fields[i] })
	*l = append(*l, w)
	return nil
}
