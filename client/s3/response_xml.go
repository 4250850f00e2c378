package s3

import (
	"encoding/xml"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// namespace is the XML namespace of all S3 responses except errors.
const namespace = "http://s3.amazonaws.com/doc/2006-03-01/"

func (q *request) writeXML(status int, v any) {
	out := takeXMLBuffer()
	defer out.release()
	if err := xml.NewEncoder(out).Encode(v); err != nil {
		q.gateway.cfg.Logger.Error("cannot encode a response as XML; please report this bug", "err", err)
		status = http.StatusInternalServerError
		out.Reset()
	}
	text := out.Bytes()
	if q.keptAlive {
		_, _ = q.response.Write(text)
		return
	}
	q.response.Header().Set("Content-Type", "application/xml")
	q.response.Header().Set("Content-Length", strconv.Itoa(len(xml.Header)+len(text)))
	q.response.WriteHeader(status)
	_, _ = io.WriteString(q.response, xml.Header)
	_, _ = q.response.Write(text)
}

// inNamespace marshals a value with S3's XML namespace. The value's type declares none, because it also parses
// requests, which may omit the namespace.
type inNamespace struct {
	element string
	value   any
}

// MarshalXML implements xml.Marshaler.
func (n inNamespace) MarshalXML(e *xml.Encoder, _ xml.StartElement) error {
	return e.EncodeElement(n.value, xml.StartElement{Name: xml.Name{Space: namespace, Local: n.element}})
}

const xmlTime = "2006-01-02T15:04:05.000Z"

// formatTime writes whole seconds, as Last-Modified has them. Programs that sync compare the two.
func formatTime(t time.Time) string {
	return t.UTC().Truncate(time.Second).Format(xmlTime)
}

// fitsXML reports whether XML 1.0 can hold text. The encoder writes U+FFFD for other characters, so the response can
// always be parsed.
func fitsXML(text string) bool {
	return !strings.ContainsFunc(text, func(c rune) bool { return c < ' ' && c != '\t' && c != '\n' && c != '\r' || c == 0xfffe || c == 0xffff })
}
