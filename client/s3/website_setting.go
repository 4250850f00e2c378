package s3

import (
	"fmt"
	"net/http"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ashlar/ashlar/internal/s3/website"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	redirectHeader = "X-Amz-Website-Redirect-Location"
	keyRedirect    = own + "website-redirect"
	// maxRedirect is S3's limit on the length of an object's redirect location, in bytes.
	maxRedirect = 2 << 10
)

var bucketWebsite = bucketSetting[website.Config]{
	kind: pb.SettingKind_SETTING_KIND_WEBSITE, element: "WebsiteConfiguration", missing: "NoSuchWebsiteConfiguration",
	encode: website.Config.Encode, decode: website.Decode,
}

// deleteWebsite changes nothing, and needs no further right, if the bucket has no website.
func (q *request) deleteWebsite() error {
	b, err := q.gateway.findBucket(q.ctx(), q.bucket, bucketWebsite.kind)
	if err != nil {
		return err
	}
	if _, found := b.Setting(bucketWebsite.kind); !found {
		return q.deleteNothing()
	}
	return bucketWebsite.delete(q)
}

// setRedirect notes where a website sends the requests for an object. As in S3, a copy does not inherit that.
func setRedirect(metadata map[string]string, h http.Header) error {
	delete(metadata, keyRedirect)
	location := h.Get(redirectHeader)
	switch {
	case location == "":
		return nil
	case !isRedirectLocation(location):
		return refuse("InvalidRedirectLocation",
			fmt.Sprintf("the redirect location must begin with /, http:// or https://, and have at most %d bytes of UTF-8 without control characters", maxRedirect))
	}
	metadata[keyRedirect] = location
	return nil
}

// isRedirectLocation refuses what a header cannot carry. A form or the SDK can send any bytes.
func isRedirectLocation(text string) bool {
	if len(text) > maxRedirect || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return false
	}
	return strings.HasPrefix(text, "/") || strings.HasPrefix(text, "http://") || strings.HasPrefix(text, "https://")
}
