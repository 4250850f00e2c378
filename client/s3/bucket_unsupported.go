package s3

import (
	"encoding/xml"
	"net/http"
)

// Clients ask for settings that no bucket of Ashlar has. The responses say so in the way in which
// S3 says it.

// missing responds that there is no such setting.
func missing(code string) func(*request) error {
	return func(*request) error {
		return refuse(code, "the bucket has no such setting")
	}
}

func (q *request) writeSetting(v any) error {
	q.writeXML(http.StatusOK, v)
	return nil
}

func (q *request) getLocation() error {
	region := q.gateway.cfg.Region
	if region == DefaultRegion {
		region = "" // S3 says so for its first region.
	}
	return q.writeSetting(struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LocationConstraint"`
		Region  string   `xml:",chardata"`
	}{Region: region})
}

// unset responds with the setting of a bucket for which nobody has set it: an empty element.
func unset(element string) func(*request) error {
	return func(q *request) error {
		return q.writeSetting(struct{ XMLName xml.Name }{xml.Name{Space: namespace, Local: element}})
	}
}

func (q *request) getPayer() error {
	return q.writeSetting(struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ RequestPaymentConfiguration"`
		Payer   string
	}{Payer: "BucketOwner"})
}

// deleteNothing deletes a setting that no bucket has.
func (q *request) deleteNothing() error {
	q.response.WriteHeader(http.StatusNoContent)
	return nil
}
