package s3

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

// Without these limits, the decoder could need 25 times as much memory as a body has bytes.
const (
	// maxXMLElements bounds the elements in a request's XML. The largest DeleteObjects request, with every field set,
	// fits.
	maxXMLElements   = 16 * maxDeletes
	maxXMLDepth      = 32
	maxXMLAttributes = 16
	// maxXMLRun bounds the bytes from the end of one tag to the end of the next. The longest name fits,
	// with every byte escaped.
	maxXMLRun = 16 << 10
)

// takeXMLMemory charges the request for the decoded form of its body, if admission has charged less. limit bounds the body.
func (q *request) takeXMLMemory(limit int) error {
	const shortestElement, elementMemory = len("<a/>"), 256
	size := connlimit.BodySize(q.http, limit)
	needed := int64(size+min(size/shortestElement, maxXMLElements)*elementMemory) >> 10
	if needed <= uploadCost {
		return nil
	}
	return q.takeMemory(charge{q.gateway.admission.transfers, needed, q.charges[memoryCharge].sender})
}

// decodeXML decodes src into v. It refuses a body that is not the document of v, or has more than v can hold.
func decodeXML(src io.Reader, v any) error {
	check, err := decodeKnownXML(src, v, maxXML, maxXMLElements, false)
	if err != nil {
		return err
	}
	return check.refusal()
}

// decodeInDialect is decodeXML for CreateBucket, DeleteObjects and CompleteMultipartUpload. MinIO reads these as UTF-8
// whatever they declare, and the last two under any root element. That is safe, because no other document has their items.
func (q *request) decodeInDialect(src io.Reader, v any, bytes int64, elements int) error {
	check, err := decodeKnownXML(src, v, bytes, elements, q.isLikeMinIO)
	if err != nil {
		return err
	}
	if q.isLikeMinIO {
		check.rootWord = ""
	}
	return check.refusal()
}

// decodeKnownXML decodes what v can hold, and returns what else the document has. It reads to EOF, because the body's
// signature and checksums are verified only then.
func decodeKnownXML(src io.Reader, v any, bytes int64, elements int, ignoresEncoding bool) (*elementCheck, error) {
	limited := &io.LimitedReader{R: src, N: bytes}
	tokens := &boundedTokens{src: limited, room: maxXMLRun, maxElements: elements, check: newElementCheck(v)}
	tokens.raw = xml.NewDecoder(tokens)
	if ignoresEncoding {
		tokens.raw.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil }
	}
	d := xml.NewTokenDecoder(tokens)
	err := d.Decode(v)
	for err == nil {
		_, err = d.Token()
	}
	var known *sigv4.Error
	switch {
	case errors.As(err, &known):
		return nil, err
	case limited.N == 0:
		return nil, refuse("MalformedXML", "the XML is too long")
	case err != io.EOF:
		return nil, refuseDocument(err.Error())
	case tokens.raw.InputOffset() == 0:
		return nil, refuseDocument("it is empty")
	case tokens.check.rootName == "" && tokens.check.hasStrayText:
		return nil, refuseDocument("it has no element; send XML, not JSON or text")
	}
	return tokens.check, nil
}

func refuseDocument(why string) error {
	return refuse("MalformedXML", "the body is not the XML that this operation expects: "+why)
}

// boundedTokens wraps both the input and the output of an XML tokenizer, to limit the bytes read and the tokens
// produced.
type boundedTokens struct {
	src   io.Reader
	raw   *xml.Decoder
	check *elementCheck
	// room is how many bytes may be read before the next tag ends.
	room                         int
	depth, elements, maxElements int
}

func (b *boundedTokens) Read(p []byte) (int, error) {
	if b.room == 0 {
		return 0, refuse("MalformedXML", fmt.Sprintf("the XML has a tag or a text of more than %d bytes", maxXMLRun))
	}
	n, err := b.src.Read(p[:min(len(p), b.room)])
	b.room -= n
	return n, err
}

// Token implements xml.TokenReader.
func (b *boundedTokens) Token() (xml.Token, error) {
	token, err := b.raw.RawToken()
	switch t := token.(type) {
	case xml.StartElement:
		b.depth, b.elements, b.room = b.depth+1, b.elements+1, maxXMLRun
		if b.depth > maxXMLDepth || b.elements > b.maxElements || len(t.Attr) > maxXMLAttributes {
			return nil, refuse("MalformedXML",
				fmt.Sprintf("the XML has more than %d elements, %d levels, or %d attributes in a tag", b.maxElements, maxXMLDepth, maxXMLAttributes))
		}
		b.check.begin(t.Name.Local)
	case xml.EndElement:
		b.depth, b.room = b.depth-1, maxXMLRun
		b.check.end()
	case xml.CharData:
		b.check.checkText(t)
	}
	return token, err
}
