package s3

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/xml"
	"fmt"
	"io"
	"strings"

	"github.com/ashlar/ashlar/client"
)

const (
	// maxCompleteXML bounds the list of parts. One part with a SHA-512 and indentation takes about 250 bytes.
	maxCompleteXML = maxParts * 400
	// maxPartXML bounds what is read for one part, and behind the last one. The decoder can need 25 times as
	// much memory, for nested elements.
	maxPartXML = 16 << 10
	// maxPartETag is more than the length of any ETag that the gateway gives to a part.
	maxPartETag = 80
)

// wantedPart is what a client says about a part of the upload that it completes. It is small, because
// each of many requests may have maxParts of them.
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

// hashSums returns a hash of the checksums that value has for the given algorithms.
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

// decodeParts reads the body of a request that completes an upload.
func decodeParts(src io.Reader) ([]wantedPart, error) {
	request := struct {
		XMLName xml.Name `xml:"CompleteMultipartUpload"`
		Part    partList
	}{Part: partList{src: src, room: maxPartXML}}
	list := &request.Part
	if err := decodeXMLUpTo(list, &request, maxCompleteXML); err != nil {
		return nil, err
	}
	if len(list.parts) == 0 {
		return nil, refuse("MalformedXML", "the request names no parts")
	}
	return list.parts, nil
}

// partList gives the decoder its bytes and gets the parts back, so it can bound the bytes of each part.
type partList struct {
	src io.Reader
	// room is how many bytes may be read before the next part ends.
	room  int
	parts []wantedPart
}

func (l *partList) Read(p []byte) (int, error) {
	if l.room == 0 {
		return 0, refuse("MalformedXML", fmt.Sprintf("the XML has more than %d bytes for one part", maxPartXML))
	}
	n, err := l.src.Read(p[:min(len(p), l.room)])
	l.room -= n
	return n, err
}

// UnmarshalXML adds one part. It refuses the first one too many, so that small elements cannot fill
// the memory.
func (l *partList) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	if len(l.parts) == maxParts {
		return refuse("MalformedXML", fmt.Sprintf("an upload has at most %d parts", maxParts))
	}
	var p struct {
		PartNumber int
		ETag       string
		checksums
	}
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
	l.parts, l.room = append(l.parts, w), maxPartXML
	return nil
}
