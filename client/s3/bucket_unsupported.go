package s3

import (
	"encoding/xml"
	"net/http"

	"github.com/ashlar/ashlar/protocol"
)

// These handlers serve requests for bucket settings that Ashlar does not support. They respond as S3 does when the
// setting is not configured.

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

// listNone responds with an empty list of configurations, or that the one with the request's id is missing.
func listNone(element string) func(*request) error {
	return func(q *request) error {
		if q.query.Has("id") {
			return refuse("NoSuchConfiguration", "the bucket has no configuration with the id "+protocol.Quote(q.query.Get("id")))
		}
		return q.writeSetting(inNamespace{element, struct{ IsTruncated bool }{}})
	}
}

func (q *request) getABAC() error {
	return q.writeSetting(inNamespace{"AbacStatus", struct{ Status string }{"Disabled"}})
}

func (q *request) getPayer() error {
	return q.writeSetting(struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ RequestPaymentConfiguration"`
		Payer   string
	}{Payer: "BucketOwner"})
}

// deleteNothing responds with success to the deletion of a bucket setting that Ashlar does not support.
func (q *request) deleteNothing() error {
	q.response.WriteHeader(http.StatusNoContent)
	return nil
}
