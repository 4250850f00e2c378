package s3

import (
	"bytes"
	"encoding/xml"
	"sync"
	"time"
)

// xmlBuffer holds a response, or a part of one. Its methods write the entries of a listing, with the same bytes as
// xml.Marshal, whose reflection would be the largest cost of a page.
type xmlBuffer struct{ bytes.Buffer }

// maxPooledXML is the capacity of the largest buffer that is reused. A page of 1,000 usual names fits.
const maxPooledXML = 1 << 20

var xmlBuffers = sync.Pool{New: func() any { return &xmlBuffer{} }}

func takeXMLBuffer() *xmlBuffer { return xmlBuffers.Get().(*xmlBuffer) }

// release ends the use of the buffer and of its bytes.
func (b *xmlBuffer) release() {
	if b.Cap() <= maxPooledXML {
		b.Reset()
		xmlBuffers.Put(b)
	}
}

func (b *xmlBuffer) begin(element string) {
	b.WriteByte('<')
	b.WriteString(element)
	b.WriteByte('>')
}

func (b *xmlBuffer) end(element string) {
	b.WriteString("</")
	b.WriteString(element)
	b.WriteByte('>')
}

func (b *xmlBuffer) add(element, text string) {
	b.begin(element)
	if isPlainXML(text) {
		b.WriteString(text)
	} else {
		_ = xml.EscapeText(b, []byte(text)) // Writes to a buffer do not fail.
	}
	b.end(element)
}

func (b *xmlBuffer) addTime(element string, t time.Time) {
	b.begin(element)
	b.Write(t.UTC().AppendFormat(b.AvailableBuffer(), xmlTime))
	b.end(element)
}

func (b *xmlBuffer) addOwner(o owner) {
	b.begin("Owner")
	b.add("ID", o.ID)
	b.add("DisplayName", o.DisplayName)
	b.end("Owner")
}

// isPlainXML reports whether text is printable ASCII that needs no escaping.
func isPlainXML(text string) bool {
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '&' || c == '\'' || c == '<' || c == '>' {
			return false
		}
	}
	return true
}
