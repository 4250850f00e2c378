package s3

import (
	"net/http"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
)

// isForS3Control reports whether a request is for the API S3 Control. It is signed like one for S3, and would otherwise
// read, store or delete an object.
func isForS3Control(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, "/v20180820/") && r.Header["X-Amz-Account-Id"] != nil
}

// refuseS3Control responds as AWS does in regions without that API. Terraform's provider then uses S3's own operations.
func (q *request) refuseS3Control() error {
	q.service = awsquery.STS // Its clients read errors in that form.
	return refuse("MethodNotAllowed", "this gateway does not support S3 Control; use GetBucketTagging and PutBucketTagging for the tags of a bucket")
}
