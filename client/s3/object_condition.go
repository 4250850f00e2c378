package s3

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
)

// matchesETag reports whether one of the tags in the header is the quoted etag, or *. A weak tag never matches, as
// If-Match needs it (RFC 9110, section 8.8.3.2). Like S3, it accepts tags without quotes.
func matchesETag(header, etag string) bool {
	for tag := range strings.SplitSeq(header, ",") {
		if tag = strings.TrimSpace(tag); tag == "*" || strings.Trim(tag, `"`) == strings.Trim(etag, `"`) {
			return true
		}
	}
	return false
}

// matchesWeakly is the comparison of If-None-Match. Proxies that compress make tags weak.
func matchesWeakly(header, etag string) bool {
	return matchesETag(strings.ReplaceAll(header, `W/"`, `"`), etag)
}

// listIn returns a header that is a list, which may come in several lines.
func listIn(h http.Header, name string) string { return strings.Join(h[name], ",") }

// checkRead applies the conditions of a GET or HEAD (RFC 9110, section 13.2.2).
func checkRead(h http.Header, o client.Object) error {
	modified := o.Modified.Truncate(time.Second)
	failed := false
	if tags := listIn(h, "If-Match"); tags != "" {
		failed = !matchesETag(tags, etagOf(o))
	} else if since, found := timeIn(h, "If-Unmodified-Since"); found {
		failed = modified.After(since)
	}
	if failed {
		return refuse("PreconditionFailed", "the object does not meet the condition of the request")
	}
	if tags := listIn(h, "If-None-Match"); tags != "" {
		failed = matchesWeakly(tags, etagOf(o))
	} else if since, found := timeIn(h, "If-Modified-Since"); found {
		failed = !modified.After(since)
	}
	if failed {
		return refuse("NotModified", "")
	}
	return nil
}

// onlyCondition returns the name of the request's conditional header, as S3 reports it in errors, or "" if there are
// several. Python's s3fs uses it to detect that an object already exists.
func onlyCondition(h http.Header) string {
	var found []string
	for _, name := range []string{"If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since"} {
		if h.Get(name) != "" {
			found = append(found, name)
		}
		if h.Get(copySource+"-"+name) != "" {
			found = append(found, strings.ToLower(copySource)+"-"+name)
		}
	}
	if len(found) != 1 {
		return ""
	}
	return found[0]
}

// first returns the first value of a header, or an empty string. Unlike Get, it needs the name as net/http stores it,
// and takes a fifth of the time.
func first(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// timeIn returns the time in a header. found is false if there is none, or if it is not valid.
func timeIn(h http.Header, name string) (t time.Time, found bool) {
	text := first(h, name)
	if text == "" {
		return t, false
	}
	t, err := http.ParseTime(text)
	return t, err == nil
}

// writeCondition is the condition of an upload or a deletion. The metaservers check it when they
// commit the change, so of many requests at once only one succeeds.
type writeCondition struct {
	options []client.Option
	// version is the object version that options require as a precondition, if any.
	version client.Version
	// etag is what If-Match wants; empty means that there is no such condition.
	etag string
	// other means that If-None-Match names ETags that the object must not have.
	other bool
}

// readWriteCondition turns If-Match and If-None-Match into options of the SDK.
func (q *request) readWriteCondition() (c writeCondition, err error) {
	h := q.http.Header
	if h.Get("If-Modified-Since") != "" || h.Get("If-Unmodified-Since") != "" {
		return c, notImplemented("conditional writes with a date; use If-Match or If-None-Match")
	}
	none := listIn(h, "If-None-Match")
	c.etag = listIn(h, "If-Match")
	switch {
	case none != "" && c.etag != "":
		return c, notImplemented("If-Match together with If-None-Match")
	case none == "*":
		c.options = []client.Option{client.IfAbsent()}
	case none != "":
		c.other = true
		o, err := q.statChanged(q.ctx())
		switch {
		case errors.Is(err, client.ErrNotFound):
			c.options = []client.Option{client.IfAbsent()}
		case err != nil:
			return c, err
		case matchesWeakly(none, etagOf(o)):
			return c, refuse("PreconditionFailed", "the object has the ETag in If-None-Match")
		default:
			c.version, c.options = o.Version, []client.Option{client.IfVersion(o.Version)}
		}
	case c.etag != "":
		o, err := q.statChanged(q.ctx())
		if err != nil {
			return c, err
		}
		if !matchesETag(c.etag, etagOf(o)) {
			return c, refuse("PreconditionFailed", "the object does not have the ETag in If-Match")
		}
		c.version, c.options = o.Version, []client.Option{client.IfVersion(o.Version)}
	}
	return c, nil
}

// keptConditions are stored in the record of a multipart upload, and not with its object.
var keptConditions = []keptHeader{{"If-Match", own + "if-match"}, {"If-None-Match", own + "if-none-match"}}

func hasWriteCondition(h http.Header) bool {
	return listIn(h, "If-Match") != "" || listIn(h, "If-None-Match") != ""
}

// hasAnyCondition includes those that readWriteCondition refuses.
func hasAnyCondition(h http.Header) bool {
	return hasWriteCondition(h) || h.Get("If-Modified-Since") != "" || h.Get("If-Unmodified-Since") != ""
}

// keepCondition tests If-Match and If-None-Match at the start of a multipart upload, and adds them to the metadata of
// its record. S3 has them only in the completion, but a client that sends them here must not overwrite an object unawares.
func (q *request) keepCondition(metadata map[string]string) error {
	if !hasWriteCondition(q.http.Header) {
		return nil
	}
	if _, err := q.beginWrite(); err != nil {
		return err
	}
	for _, kept := range keptConditions {
		if value := listIn(q.http.Header, kept.name); value != "" {
			metadata[kept.key] = toStorable(kept.name, value)
		}
	}
	return q.checkAbsentEarly(longWork)
}

// inheritCondition gives a completion the condition with which its upload began, unless it has one of its own.
func (q *request) inheritCondition(upload client.Object) {
	if hasWriteCondition(q.http.Header) {
		return
	}
	for _, kept := range keptConditions {
		if value := upload.UserMetadata[kept.key]; value != "" {
			q.http.Header = q.http.Header.Clone() // A handler must not change the headers of its request.
			q.http.Header.Set(kept.name, value)
		}
	}
}

// explain returns the S3 error for a failed conditional write. If a concurrent writer stored identical content,
// If-Match still holds, so the client is told to retry.
func (q *request) explain(ctx context.Context, c writeCondition, err error) error {
	if c.other && errors.Is(err, client.ErrPreconditionFailed) {
		return refuse("ConditionalRequestConflict", "the object was written at the same time; try again")
	}
	if c.etag == "" || !errors.Is(err, client.ErrPreconditionFailed) {
		return err
	}
	if o, again := q.statChanged(ctx); again == nil && matchesETag(c.etag, etagOf(o)) {
		return refuse("ConditionalRequestConflict", "the object was written at the same time; try again")
	}
	return err
}
