package s3

import (
	"net/http"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
)

// Web pages of any origin may call STS. A request authenticates with a JWT or a signature, never with a cookie, so a
// page gets nothing that it could not get outside the browser.

// isSTSPreflight reports whether the request is a CORS preflight for a call that would be routed to STS.
func (q *request) isSTSPreflight() bool {
	r := q.http
	method, bucket := r.Header.Get("Access-Control-Request-Method"), q.gateway.bucketInHost(hostOf(r))
	switch {
	case r.URL.Path != "/":
		return false
	case r.URL.RawQuery == "":
		return method == http.MethodPost && (bucket == "" || bucket == awsquery.STS)
	}
	return bucket == "" && r.URL.Query().Has("Action") && (method == http.MethodPost || method == http.MethodGet)
}

func (q *request) allowSTSPreflight() {
	h := q.response.Header()
	allowAnyOrigin(h)
	h.Set("Access-Control-Allow-Methods", q.http.Header.Get("Access-Control-Request-Method"))
	// The wildcard * would not cover Authorization.
	h.Set("Access-Control-Allow-Headers", strings.Join(q.http.Header.Values("Access-Control-Request-Headers"), ", "))
	h.Set("Access-Control-Max-Age", "3600")
}

// allowAnyOrigin exposes Date, by which SDKs correct their clocks.
func allowAnyOrigin(h http.Header) {
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Access-Control-Expose-Headers", "Date, X-Amzn-Requestid")
}
