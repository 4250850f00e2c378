package s3

import (
	"net/http"
	"strconv"
	"strings"
)

// MinIO's SDKs ask for its extensions with headers that S3 ignores. Ignoring them here would report success without the
// effect, so they are refused in every mode. integration/miniowire replays the calls.

const forceDeleteHeader = "X-Minio-Force-Delete"

// isSwitchedOn takes a value that is no boolean for true.
func isSwitchedOn(h http.Header, name string) bool {
	value := first(h, name)
	on, err := strconv.ParseBool(value)
	return value != "" && (on || err != nil)
}

// refuseExtension returns nil if a header that begins with X-Minio- would not change what MinIO does.
func (q *request) refuseExtension(h http.Header, name string) error {
	isRead := q.http.Method == http.MethodGet || q.http.Method == http.MethodHead
	var advice string
	switch {
	case !isSwitchedOn(h, name):
		return nil
	case name == "X-Minio-Extract" && strings.Contains(q.name+q.query.Get("prefix"), ".zip/"):
		advice = "download the archive, or upload its files"
	case name == "X-Minio-Fanout-List":
		advice = "upload the object once, and copy it"
	case strings.HasPrefix(name, "X-Minio-Source-") && !isRead:
		advice = "to keep the dates and version ids of another store, use `ashlar import`"
	default:
		return nil
	}
	return notImplemented("MinIO's " + strings.ToLower(name) + "; " + advice)
}

// checkForcedDelete refuses a forced delete, unless a plain one has the same effect. MinIO destroys all versions of the
// object and of the folder with its name, although it authorizes only that name, and the header need not be signed.
func (q *request) checkForcedDelete() error {
	if !isSwitchedOn(q.http.Header, forceDeleteHeader) {
		return nil
	}
	if err := q.freshRow(); err != nil {
		return err
	}
	if !hasVersioning(q.row) && !strings.HasSuffix(q.name, "/") {
		below, mayList, err := q.findFirstForClient(q.listingOf(q.name + "/"))
		isAlone := mayList && below == ""
		if err != nil || isAlone {
			return err
		}
	}
	// mc hides the message of NotImplemented.
	return refuse("InvalidRequest", "this gateway does not delete folders or versions with x-minio-force-delete; "+
		"list and delete them, as `mc rm --recursive --versions --force` does")
}

// isFromMinIOJava reports whether the client is minio-java, which fails on elements that MinIO does not have.
func (q *request) isFromMinIOJava() bool {
	return strings.Contains(first(q.http.Header, "User-Agent"), "minio-java/")
}
