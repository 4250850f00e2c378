package s3

import (
	"cmp"
	"errors"
	"fmt"
	"html"
	"net/http"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/s3/website"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// Each request for a page reads the site's configuration and its snapshot from the leader, and then looks its objects up as
// an anonymous client. Nothing is cached, so nobody gets the old site after a switch. A lookup fails with ErrChanged if
// the site was switched in between, and the request begins again.

// visit is the additional state of a request for a static website.
type visit struct {
	// refusal is the first denial that the visitor saw as a missing page. Traces show it.
	refusal error
	// at is the version of the published snapshot; zero for the current objects.
	at client.Version
	// isErrorDocument is set while the request reads the site's error document.
	isErrorDocument bool
}

var getPage = operation{name: "GetWebsitePage", effects: effects{Reveals: access.Names | access.Content | access.Metadata}}.withAction()

// headersOfVisit are the only headers that a website reads. So it ignores credentials and all options of S3.
var headersOfVisit = []string{
	"Range", "If-Range", "If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since",
	"Origin", "Access-Control-Request-Method", "Access-Control-Request-Headers", "Referer", "User-Agent",
}

// revalidate is the Cache-Control value that disables heuristic caching. Without it, browsers would show the old site
// after a deployment.
var revalidate = []string{"no-cache"}

// ServeWebsite responds to one request for the website of a bucket, which Config.Websites finds by the host name. It serves
// only what is public, and so needs Config.AllowPublic, and the grant gateway or an operator's rights. Give
// it a port of its own.
func (g *Gateway) ServeWebsite(w http.ResponseWriter, r *http.Request) { g.serve(w, r, &visit{}, nil) }

// beginVisit removes what a website ignores, and finds the bucket.
func (q *request) beginVisit() {
	kept := make(http.Header, len(headersOfVisit))
	for _, name := range headersOfVisit {
		if values := q.http.Header[name]; values != nil {
			kept[name] = values
		}
	}
	q.http.Header, q.operation, q.bucket = kept, getPage, q.gateway.cfg.Websites.BucketOf(hostOf(q.http))
}

func (q *request) serveVisit() error {
	if method := q.http.Method; method != http.MethodGet && method != http.MethodHead && method != http.MethodOptions {
		return refuse("MethodNotAllowed", "a website accepts only GET and HEAD")
	}
	if err := q.delegateToVisitor(); err != nil {
		return err
	}
	for again := 0; ; again++ {
		switch err := q.serveSite(); {
		case !errors.Is(err, client.ErrChanged) || q.response.written:
			return err
		case again == maxReopens:
			return refuseReplaced()
		}
	}
}

func (q *request) delegateToVisitor() error {
	if q.bucket == "" || !q.gateway.cfg.AllowPublic {
		return refuseMissingPage()
	}
	if err := cmp.Or(q.countAsAnonymous(), q.delegateToClient(q.http.Header)); err != nil {
		return err
	}
	if q.delegate == nil {
		return protocol.Errorf(protocol.Unavailable, "websites need a gateway with the grant gateway")
	}
	return q.delegate.change(func(to *access.Delegation) { to.IsVisitor = true })
}

// serveSite responds to a website request. It returns ErrChanged if the site was switched to another snapshot
// meanwhile; the caller must then retry.
func (q *request) serveSite() error {
	b, err := q.gateway.client.Bucket(q.ctx(), q.bucket, client.WithSettings(bucketWebsite.kind, bucketCORS.kind))
	if err != nil {
		return q.hidePrivate(err)
	}
	site, found, err := bucketWebsite.of(b)
	if err != nil || !found {
		return protocol.Errorf(protocol.Internal, "the website configuration of bucket %s cannot be read: %v", q.bucket, err)
	}
	*q.visit = visit{at: b.WebsiteAt}
	if isDone, err := q.answerOrigin(b); isDone || err != nil {
		return err
	}
	if err := q.limitAnonymous(b); err != nil {
		return err
	}
	asked := website.Request{
		Origin: website.Origin{HostName: q.http.Host, Protocol: "http"}, Key: strings.TrimPrefix(q.http.URL.Path, "/"), Query: q.http.URL.RawQuery,
	}
	if q.secure {
		asked.Protocol = "https"
	}
	if status, location := site.FindRedirect(asked, false); status != 0 {
		return q.redirect(status, location)
	}
	if err := q.sendPage(asked, site.IndexDocument.Suffix); !isMissingPage(err) {
		return err
	}
	if status, location := site.FindRedirect(asked, true); status != 0 {
		return q.redirect(status, location)
	}
	if site.ErrorDocument == nil {
		return refuseMissingPage()
	}
	q.visit.isErrorDocument = true
	return q.sendDocument(site.ErrorDocument.Key, nil)
}

// answerOrigin adds the CORS headers. isDone means that it has responded to a preflight request.
func (q *request) answerOrigin(b client.Bucket) (isDone bool, err error) {
	// Set Vary even if the request has no Origin. Otherwise a cache could reuse this response for a request that needs
	// the CORS headers.
	if _, found := b.Setting(bucketCORS.kind); found {
		q.response.Header().Set("Vary", varyByOrigin)
	}
	allowed, err := q.applyCORS(b)
	switch {
	case err != nil || q.http.Method != http.MethodOptions:
		return false, err
	case !allowed:
		return false, refuseMissingPage() // as without a website
	}
	q.response.WriteHeader(http.StatusOK)
	return true, nil
}

// sendPage sends the object or the index document that a path names, or redirects to its folder.
func (q *request) sendPage(asked website.Request, index string) error {
	ranged := parseRange(first(q.http.Header, "Range"))
	if asked.Key == "" || strings.HasSuffix(asked.Key, "/") {
		return q.sendDocument(asked.Key+index, ranged)
	}
	if err := q.sendDocument(asked.Key, ranged); !isMissingPage(err) {
		return err
	}
	if err := q.turnToDocument(asked.Key + "/" + index); err != nil {
		return err
	}
	if _, err := q.statDocument(); err != nil {
		return err
	}
	return q.redirect(http.StatusFound, asked.FolderLocation())
}

// turnToDocument makes name the object of the request.
func (q *request) turnToDocument(name string) error {
	if protocol.CheckName(name) != nil {
		return refuseMissingPage()
	}
	q.name = name
	return q.holdName()
}

func (q *request) statDocument() (client.Object, error) {
	o, err := q.statHeld()
	if err == nil && o.IsEncrypted() {
		return client.Object{}, refuseMissingPage()
	}
	return o, q.hidePrivate(err)
}

func (q *request) sendDocument(name string, ranged *byteRange) (err error) {
	if err := q.turnToDocument(name); err != nil {
		return err
	}
	if q.http.Method == http.MethodHead {
		err = q.headDocument(ranged)
	} else {
		err = q.sendObject(ranged)
	}
	if moved, found := errors.AsType[movedError](err); found {
		return q.redirect(http.StatusMovedPermanently, moved.location)
	}
	switch {
	case q.response.written:
		return err
	case protocol.KindOf(err) == protocol.Unsupported: // SSE-C
		return refuseMissingPage()
	}
	return q.hidePrivate(err)
}

func (q *request) headDocument(ranged *byteRange) error {
	o, err := q.statDocument()
	if err != nil {
		return err
	}
	status, _, err := q.describeRead(o, ranged)
	if err == nil {
		q.response.WriteHeader(status)
	}
	return err
}

// movedError ends the read of an object that redirects.
type movedError struct{ location string }

func (e movedError) Error() string { return "the object redirects to " + e.location }

// describePage is describeObject for a website. It shows nothing of versions, locks and lifecycle rules.
func (q *request) describePage(o client.Object) error {
	if o.IsEncrypted() {
		return refuseMissingPage()
	}
	if location := o.UserMetadata[keyRedirect]; isRedirectLocation(location) {
		return movedError{location}
	}
	h := q.response.Header()
	if o.ContentType == "" {
		o.ContentType = website.AssetType(o.Name)
	}
	writeMetadata(h, o)
	if h["Cache-Control"] == nil && h["Expires"] == nil {
		h["Cache-Control"] = revalidate
	}
	if q.visit.isErrorDocument {
		clearObject(h, "Content-Type", "Content-Encoding", "Content-Language")
		h["Cache-Control"] = revalidate
		return nil
	}
	if !q.visit.at.IsZero() {
		delete(h, "Last-Modified")
	}
	return checkRead(q.conditionsOfVisit(first(h, "Last-Modified")), o)
}

// conditionsOfVisit lets a date match only the exact Last-Modified of the object, because a rollback or a restore
// brings older objects back. Objects of a snapshot have no Last-Modified: two deployments can share a second.
func (q *request) conditionsOfVisit(modified string) http.Header {
	h := q.http.Header.Clone()
	if first(h, "If-Modified-Since") != modified {
		delete(h, "If-Modified-Since")
	}
	if since := first(h, "If-Unmodified-Since"); since != "" && since != modified {
		h.Set("If-Unmodified-Since", "Thu, 01 Jan 1970 00:00:00 GMT")
	}
	return h
}

func (q *request) redirect(status int, location string) error {
	h := q.response.Header()
	clearObject(h)
	h["Location"], h["Cache-Control"], h["Content-Length"] = []string{location}, revalidate, []string{"0"}
	q.response.WriteHeader(status)
	return nil
}

// refuseMissingPage is the one error for what is missing or private, be it an object or a bucket.
func refuseMissingPage() error { return refuse("NoSuchKey", "there is no such page") }

func isMissingPage(err error) bool { return err != nil && asS3(err).Code == "NoSuchKey" }

func (q *request) hidePrivate(err error) error {
	if q.visit.refusal == nil && errors.Is(err, client.ErrUnauthorized) {
		q.visit.refusal = err
	}
	switch {
	case errors.Is(err, client.ErrBeyondHorizon): // The snapshot was deleted after a switch.
		return client.ErrChanged
	case isMissingPage(err), errors.Is(err, client.ErrUnauthorized), errors.Is(err, client.ErrNoSuchBucket):
		return refuseMissingPage()
	}
	return err
}

// writeErrorPage ends a response whose other headers are set.
func (q *request) writeErrorPage(status int, message string) {
	title := strconv.Itoa(status) + " " + http.StatusText(status)
	page := fmt.Sprintf("<!doctype html>\n<html lang=\"en\"><title>%s</title><h1>%[1]s</h1><p>%s</p></html>\n", title, html.EscapeString(message))
	h := q.response.Header()
	h["Content-Type"], h["Content-Length"], h["Cache-Control"] = []string{"text/html; charset=utf-8"}, []string{strconv.Itoa(len(page))}, revalidate
	if status == http.StatusMethodNotAllowed {
		h.Set("Allow", "GET, HEAD, OPTIONS")
	}
	if q.response.WriteHeader(status); q.http.Method != http.MethodHead {
		_, _ = q.response.Write([]byte(page))
	}
}
