package s3

import (
	"encoding/xml"
	"net/http"
)

// listAnnotations responds that an object has no annotations. Clients ask before they copy an object with
// all its properties.
func (q *request) listAnnotations() error {
	if err := q.checkAnnotated(); err != nil {
		return err
	}
	q.writeXML(http.StatusOK, struct {
		XMLName          xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListObjectAnnotationsOutput"`
		Bucket, Key      string
		AnnotationPrefix string `xml:",omitempty"`
		AnnotationCount  int
	}{Bucket: q.bucket, Key: q.name, AnnotationPrefix: q.query.Get("annotation-prefix")})
	return nil
}

func (q *request) getAnnotation() error {
	if err := q.checkAnnotated(); err != nil {
		return err
	}
	return refuse("NoSuchAnnotation", "the object has no annotations")
}

// checkAnnotated fails if there is no such object.
func (q *request) checkAnnotated() error {
	if _, err := q.readTarget(); err != nil {
		return err
	}
	_, err := q.statTarget()
	return err
}

func (q *request) putAnnotation() error {
	return notImplemented("annotations; use tags or metadata instead")
}
