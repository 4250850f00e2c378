package s3

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// corsRules say which web pages may use a bucket from a browser. They give nobody access: a page still needs a
// signature or a presigned URL.
type corsRules struct {
	XMLName  xml.Name `xml:"CORSConfiguration" json:"-"`
	CORSRule []CORSRule
}

// CORSRule lets the pages of some origins send some requests. The fields are those of S3.
type CORSRule struct {
	ID            string   `xml:",omitempty" json:",omitempty"`
	AllowedMethod []string `json:",omitempty"`
	AllowedOrigin []string `json:",omitempty"`
	AllowedHeader []string `json:",omitempty"`
	ExposeHeader  []string `json:",omitempty"`
	MaxAgeSeconds *int     `xml:",omitempty" json:",omitempty"`
}

// maxCORSRules is the limit of S3.
const maxCORSRules = 100

var bucketCORS = bucketSetting[corsRules]{
	kind: pb.SettingKind_SETTING_KIND_CORS, element: "CORSConfiguration", missing: "NoSuchCORSConfiguration",
	encode: func(c corsRules) ([]byte, error) {
		value, err := json.Marshal(c)
		if len(value) > protocol.MaxCORSSize {
			err = refuse("MalformedXML", fmt.Sprintf("the CORS rules must total at most %d bytes as JSON; these have %d", protocol.MaxCORSSize, len(value)))
		}
		return value, cmp.Or(checkCORS(c), err)
	},
	decode: func(value []byte) (c corsRules, err error) {
		err = json.Unmarshal(value, &c)
		return c, err
	},
}

func checkCORS(c corsRules) error {
	if len(c.CORSRule) == 0 || len(c.CORSRule) > maxCORSRules {
		return refuse("MalformedXML", "a CORS configuration must have 1 to 100 rules")
	}
	for _, r := range c.CORSRule {
		if len(r.AllowedMethod) == 0 || len(r.AllowedOrigin) == 0 {
			return refuse("MalformedXML", "a CORS rule needs an AllowedMethod and an AllowedOrigin")
		}
		for _, m := range r.AllowedMethod {
			if !slices.Contains([]string{http.MethodGet, http.MethodPut, http.MethodPost, http.MethodDelete, http.MethodHead}, m) {
				return refuse("InvalidRequest", fmt.Sprintf("the AllowedMethod of a CORS rule must be GET, PUT, POST, DELETE or HEAD, not %.64q", m))
			}
		}
		for _, pattern := range slices.Concat(r.AllowedOrigin, r.AllowedHeader) {
			if strings.Count(pattern, "*") > 1 {
				return refuse("InvalidRequest", fmt.Sprintf("the CORS origin or header %.200q must contain at most one *", pattern))
			}
		}
	}
	return nil
}

// matches reports whether text has the form of a pattern, in which * stands for any text.
func matches(pattern, text string) bool {
	before, after, found := strings.Cut(pattern, "*")
	if !found {
		return pattern == text
	}
	return len(text) >= len(before)+len(after) && strings.HasPrefix(text, before) && strings.HasSuffix(text, after)
}

// find returns the first rule that allows the request, and the origin that the response names.
func (c *corsRules) find(origin, method string, headers []string) (r *CORSRule, allowed string) {
	for i := range c.CORSRule {
		r := &c.CORSRule[i]
		at := slices.IndexFunc(r.AllowedOrigin, func(p string) bool { return matches(p, origin) })
		if at < 0 || !slices.Contains(r.AllowedMethod, method) {
			continue
		}
		if slices.ContainsFunc(headers, func(h string) bool {
			return !slices.ContainsFunc(r.AllowedHeader, func(p string) bool { return matches(strings.ToLower(p), h) })
		}) {
			continue
		}
		if r.AllowedOrigin[at] == "*" {
			return r, "*"
		}
		return r, origin
	}
	return nil, ""
}

// allowOrigin tells a browser whether the page that has sent the request may use the response. It reports whether
// a rule allows that.
func (q *request) allowOrigin(bucket string) (bool, error) {
	if q.http.Header.Get("Origin") == "" {
		return false, nil
	}
	if checkOpenBucket(bucket) != nil {
		return q.applyDefaultCORS(), nil
	}
	b, err := q.gateway.describeBucket(q.ctx(), bucket, bucketCORS.kind)
	if err != nil {
		return false, err
	}
	if _, found := b.Setting(bucketCORS.kind); !found {
		return q.applyDefaultCORS(), nil
	}
	return q.applyCORS(b)
}

// exposedByDefault is the default Access-Control-Expose-Headers. It names headers in addition to *, because browsers
// ignore the wildcard for requests with credentials.
const exposedByDefault = "ETag, Date, Location, Accept-Ranges, Content-Range, Content-Encoding, Content-Disposition, " +
	"X-Amz-Request-Id, X-Amz-Version-Id, *"

// applyDefaultCORS allows all methods and headers to Config.CORSOrigins. Websites follow only their bucket's rules,
// and MinIO's admin calls are not for web pages.
func (q *request) applyDefaultCORS() bool {
	origins, origin, h := q.gateway.cfg.CORSOrigins, q.http.Header.Get("Origin"), q.response.Header()
	if len(origins) == 0 || q.visit != nil || q.findMinIOCall() != "" {
		return false
	}
	if !slices.Contains(h["Vary"], varyByOrigin) {
		h.Add("Vary", varyByOrigin)
	}
	if !slices.ContainsFunc(origins, func(pattern string) bool { return matches(pattern, origin) }) {
		return false
	}
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Access-Control-Allow-Credentials", "true")
	h.Set("Access-Control-Allow-Methods", "GET, PUT, POST, DELETE, HEAD")
	h.Set("Access-Control-Expose-Headers", exposedByDefault)
	if headers := listIn(q.http.Header, "Access-Control-Request-Headers"); headers != "" {
		h.Set("Access-Control-Allow-Headers", headers)
	}
	return true
}

const varyByOrigin = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"

// applyCORS sets the response's CORS headers and reports whether a rule allows the request. b must have been fetched
// with its CORS rules.
func (q *request) applyCORS(b client.Bucket) (bool, error) {
	origin := q.http.Header.Get("Origin")
	if origin == "" {
		return false, nil
	}
	c, found, err := bucketCORS.of(b)
	if err != nil || !found {
		return false, err
	}
	method := cmp.Or(q.http.Header.Get("Access-Control-Request-Method"), q.http.Method)
	var headers []string
	for name := range strings.SplitSeq(listIn(q.http.Header, "Access-Control-Request-Headers"), ",") {
		if name = strings.ToLower(strings.TrimSpace(name)); name != "" {
			headers = append(headers, name)
		}
	}
	h := q.response.Header()
	if !slices.Contains(h["Vary"], varyByOrigin) {
		h.Add("Vary", varyByOrigin)
	}
	r, allowed := c.find(origin, method, headers)
	if r == nil {
		return false, nil
	}
	h.Set("Access-Control-Allow-Origin", allowed)
	if allowed != "*" {
		h.Set("Access-Control-Allow-Credentials", "true")
	}
	h.Set("Access-Control-Allow-Methods", strings.Join(r.AllowedMethod, ", "))
	if len(headers) > 0 {
		h.Set("Access-Control-Allow-Headers", strings.Join(headers, ", "))
	}
	if len(r.ExposeHeader) > 0 {
		h.Set("Access-Control-Expose-Headers", strings.Join(r.ExposeHeader, ", "))
	}
	if r.MaxAgeSeconds != nil {
		h.Set("Access-Control-Max-Age", strconv.Itoa(*r.MaxAgeSeconds))
	}
	return true, nil
}

// preflight responds to a browser that asks whether a page may send a request. Browsers do not sign a preflight request.
func (q *request) preflight() error {
	q.operation.name = "Preflight"
	q.bucket, q.name = q.gateway.splitPath(q.http)
	if q.http.Header.Get("Origin") == "" || q.http.Header.Get("Access-Control-Request-Method") == "" {
		return q.respondToPlainOptions()
	}
	allowed, err := q.allowOrigin(q.bucket)
	if !allowed && q.visit == nil && q.isSTSPreflight() {
		q.allowSTSPreflight()
		allowed, err = true, nil
	}
	if err == nil && !allowed {
		err = refuse("AccessForbidden", "no CORS rule of the bucket allows this origin, method and headers; add one with PutBucketCors")
	}
	if err != nil {
		return err
	}
	q.response.WriteHeader(http.StatusOK)
	return nil
}

// respondToPlainOptions handles an OPTIONS request that is no preflight. MinIO accepts it.
func (q *request) respondToPlainOptions() error {
	if err := q.findDialect(); err != nil {
		return err
	}
	if !q.isLikeMinIO || q.visit != nil {
		return refuse("BadRequest", "a CORS preflight request needs the headers Origin and Access-Control-Request-Method")
	}
	q.response.WriteHeader(http.StatusOK)
	return nil
}
