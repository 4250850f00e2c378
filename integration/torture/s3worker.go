package torture

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/history"
	"github.com/ashlar/ashlar/protocol"
)

// s3Worker is a client that uses the gateways, on the same keys as the others. It sends each request to any
// gateway, so an upload may go through several of them.
//
// S3 cannot say that an outcome is unknown. So an answer of 5xx proves nothing about a write, and neither does a
// connection that was cut, unless the gateway could not be reached at all. An error of 4xx promises that nothing was
// changed, and so does a request whose body was never sent to the end. The history checks these promises.
type s3Worker struct {
	pacer
	id       int
	gateways []s3Endpoint
	keys     *sharedKeys
	contents *contents
	etags    *etags
	record   *history.Recorder
	surprise func(error)
	// completing gets the gateway that will complete an upload, if somebody waits for it.
	completing chan<- *cluster.Member
	made       int
}

func (w *s3Worker) run(stop <-chan struct{}) {
	w.repeat(stop, func() { w.doNext(context.Background()) })
}

// doNext draws an operation and runs it.
func (w *s3Worker) doNext(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, w.drawDeadline())
	defer cancel()
	prefix, key := w.keys.drawKey(w.r)
	switch k := w.r.IntN(100); {
	case k < 18:
		w.put(ctx, key)
	case k < 22:
		w.putCutOff(ctx, key)
	case k < 32:
		w.copy(ctx, key)
	case k < 44:
		w.upload(ctx, key)
	case k < 56:
		w.delete(ctx, key)
	case k < 75:
		w.read(ctx, history.Get, key)
	case k < 87:
		w.read(ctx, history.Stat, key)
	default:
		w.list(ctx, prefix)
	}
}

// send sends a request to any gateway, or to the next one if that does not run.
func (w *s3Worker) send(ctx context.Context, q s3test.Request) (answer *s3test.Answer, err error) {
	for i, first := 0, w.r.IntN(len(w.gateways)); i < len(w.gateways); i++ {
		if answer, err = checkLateError(w.gateways[(first+i)%len(w.gateways)].Do(ctx, q)); !isUnsent(err) {
			break
		}
	}
	return answer, err
}

func objectPath(key string) string { return "/" + bucket + "/" + key }

// newPut begins to describe a put with a tag of its own.
func (w *s3Worker) newPut(key string, size int64, digest protocol.Hash) history.Operation {
	w.made++
	return history.Operation{
		Client: w.id, Verb: history.Put, Key: key, Level: history.Linearizable,
		Tag: fmt.Sprintf("test/c%02d-%05d", w.id, w.made), Size: size, Digest: digest,
	}
}

// drawPut returns a new content, and the headers of an upload with the tag of o.
func (w *s3Worker) drawPut(key string) (o history.Operation, content []byte, header http.Header) {
	o = w.newPut(key, 0, protocol.Hash{})
	content = w.contents.draw(w.r, o.Tag)
	o.Size, o.Digest = int64(len(content)), protocol.HashOf(content)
	return o, content, http.Header{"Content-Type": {o.Tag}}
}

// drawCondition lets a part of the uploads fail if the object exists.
func (w *s3Worker) drawCondition(o *history.Operation, h http.Header) {
	if w.r.IntN(4) == 0 {
		o.Condition = history.IfAbsent
		h.Set("If-None-Match", "*")
	}
}

func (w *s3Worker) put(ctx context.Context, key string) {
	o, content, header := w.drawPut(key)
	w.drawCondition(&o, header)
	w.etags.add(md5Tag(content), o.Digest)
	o = w.record.Begin(o)
	answer, err := w.send(ctx, s3test.Request{Method: http.MethodPut, Path: objectPath(key), Header: header, Body: content})
	w.finishPut(o, answer, err)
}

// finishPut records the end of a write that makes an object.
func (w *s3Worker) finishPut(o history.Operation, answer *s3test.Answer, err error) {
	w.recordAnswer(&o, answer, err)
	if o.Outcome == history.Done {
		o.Seen = &history.Seen{Tag: o.Tag, Size: o.Size, Digest: o.Digest}
	}
	w.record.End(o)
}

// putCutOff sends a truncated upload, which must never be stored.
func (w *s3Worker) putCutOff(ctx context.Context, key string) {
	o, content, header := w.drawPut(key)
	o = w.record.Begin(o)
	answer, err := w.send(ctx, s3test.Request{
		Method: http.MethodPut, Path: objectPath(key), Header: header, Body: content, CutAfter: 1 + w.r.IntN(len(content)-1),
	})
	o.Outcome, o.Error = history.Nothing, "cut off"
	if err == nil && answer.Status < http.StatusMultipleChoices {
		w.surprise(fmt.Errorf("%s: an upload that was cut off is answered with %d", &o, answer.Status))
	}
	w.record.End(o)
}

func (w *s3Worker) delete(ctx context.Context, key string) {
	o := w.record.Begin(history.Operation{Client: w.id, Verb: history.Delete, Key: key, Level: history.Linearizable})
	answer, err := w.send(ctx, s3test.Request{Method: http.MethodDelete, Path: objectPath(key)})
	w.recordAnswer(&o, answer, err)
	if o.Outcome == history.Done {
		o.Outcome = history.Gone
	}
	w.record.End(o)
}

// read reads an object or its headers. It returns the operation and the ETag.
func (w *s3Worker) read(ctx context.Context, verb history.Verb, key string) (o history.Operation, etag string) {
	method := http.MethodGet
	if verb == history.Stat {
		method = http.MethodHead
	}
	o = w.record.Begin(history.Operation{Client: w.id, Verb: verb, Key: key, Level: history.Linearizable})
	answer, err := w.send(ctx, s3test.Request{Method: method, Path: objectPath(key)})
	w.recordAnswer(&o, answer, err)
	if o.Outcome == history.Done {
		etag = answer.Header.Get("Etag")
		seen := history.Seen{Tag: answer.Header.Get("Content-Type"), Size: int64(len(answer.Body)), Digest: protocol.HashOf(answer.Body)}
		if verb == history.Stat {
			seen.Size, err = strconv.ParseInt(answer.Header.Get("Content-Length"), 10, 64)
			seen.Digest = w.findDigest(&o, etag)
		}
		if err != nil {
			w.surprise(fmt.Errorf("%s: %w", &o, err))
		}
		o.Seen = &seen
	}
	return w.record.End(o), etag
}

// findDigest returns the hash of the content that an ETag stands for.
func (w *s3Worker) findDigest(o *history.Operation, etag string) protocol.Hash {
	digest, err := w.etags.find(etag)
	if err != nil {
		w.surprise(fmt.Errorf("%s: %w", o, err))
	}
	return digest
}

func (w *s3Worker) list(ctx context.Context, prefix string) {
	o := w.record.Begin(history.Operation{Client: w.id, Verb: history.List, Key: prefix, Level: history.Linearizable})
	answer, err := w.send(ctx, s3test.Request{Method: http.MethodGet, Path: "/" + bucket, Query: url.Values{"list-type": {"2"}, "prefix": {prefix}}})
	w.recordAnswer(&o, answer, err)
	if o.Outcome == history.Done {
		var page struct {
			Contents []struct {
				Key, ETag string
				Size      int64
			}
		}
		if err := xml.Unmarshal(answer.Body, &page); err != nil {
			w.surprise(fmt.Errorf("%s: %w", &o, err))
		}
		for _, c := range page.Contents {
			o.Listed = append(o.Listed, history.Seen{Key: c.Key, Size: c.Size, Digest: w.findDigest(&o, c.ETag)})
		}
	}
	w.record.End(o)
}

// copy copies an object. It pins the source's content by its ETag, so the content of the copy is known even if the
// response is lost. The response also proves that the source had this content.
func (w *s3Worker) copy(ctx context.Context, key string) {
	_, source := w.keys.peekKey(w.r)
	from, etag := w.read(ctx, history.Stat, source)
	if from.Outcome != history.Done || from.Seen.Digest.IsZero() {
		return
	}
	read := w.record.Begin(history.Operation{Client: w.id, Verb: history.Get, Key: source, Level: history.Linearizable})
	o := w.record.Begin(w.newPut(key, from.Seen.Size, from.Seen.Digest))
	answer, err := w.send(ctx, s3test.Request{Method: http.MethodPut, Path: objectPath(key), Header: http.Header{
		"X-Amz-Copy-Source": {objectPath(source)}, "X-Amz-Copy-Source-If-Match": {etag},
		"X-Amz-Metadata-Directive": {"REPLACE"}, "Content-Type": {o.Tag},
	}})
	if err == nil && (answer.Status == http.StatusNotFound || answer.Status == http.StatusPreconditionFailed || answer.Status == http.StatusConflict) {
		o.Outcome, o.Error = history.Nothing, "the source has changed: "+answer.Code()
		w.record.End(o)
		return
	}
	w.finishPut(o, answer, err)
	if err == nil && answer.Status == http.StatusOK {
		read.Outcome, read.Seen = history.Done, &history.Seen{Size: from.Seen.Size, Digest: from.Seen.Digest}
		w.record.End(read)
	}
}

// upload makes an object by a multipart upload, or begins one and aborts or abandons it.
func (w *s3Worker) upload(ctx context.Context, key string) {
	o, last, header := w.drawPut(key)
	parts := [][]byte{last}
	if w.r.IntN(4) == 0 {
		parts = [][]byte{w.contents.part, last}
		whole := append(append([]byte(nil), w.contents.part...), last...)
		o.Size, o.Digest = int64(len(whole)), protocol.HashOf(whole)
	}
	w.etags.add(joinedTag(parts), o.Digest)
	var begun struct {
		UploadID string `xml:"UploadId"`
	}
	if !w.mustSend(ctx, s3test.Request{Method: http.MethodPost, Path: objectPath(key), Query: url.Values{"uploads": {""}}, Header: header}, &begun) {
		return
	}
	id := url.Values{"uploadId": {begun.UploadID}}
	list := "<CompleteMultipartUpload>"
	for i, part := range parts {
		number := strconv.Itoa(i + 1)
		at := url.Values{"uploadId": {begun.UploadID}, "partNumber": {number}}
		if !w.mustSend(ctx, s3test.Request{Method: http.MethodPut, Path: objectPath(key), Query: at, Body: part}, nil) {
			return
		}
		list += "<Part><PartNumber>" + number + "</PartNumber><ETag>" + md5Tag(part) + "</ETag></Part>"
	}
	if w.r.IntN(8) == 0 {
		o = w.record.Begin(o)
		w.mustSend(ctx, s3test.Request{Method: http.MethodDelete, Path: objectPath(key), Query: id}, nil)
		o.Outcome, o.Error = history.Nothing, "aborted"
		w.record.End(o)
		return
	}
	header = http.Header{}
	w.drawCondition(&o, header)
	w.complete(ctx, w.record.Begin(o), s3test.Request{
		Method: http.MethodPost, Path: objectPath(key), Query: id, Header: header, Body: []byte(list + "</CompleteMultipartUpload>"),
	})
}

// completionTries is how often a client asks for the completion of an upload if it does not know what has happened.
const completionTries = 3

// complete asks for the completion of an upload. If it gets no clear answer, it asks again, as the clients of S3 do.
func (w *s3Worker) complete(ctx context.Context, o history.Operation, q s3test.Request) {
	// unsure means that an earlier request may have made the object, and that somebody may have replaced it since then.
	for try, unsure := 1, false; ; try++ {
		gateway := w.gateways[w.r.IntN(len(w.gateways))]
		select {
		case w.completing <- gateway.member:
		default:
		}
		answer, err := checkLateError(gateway.Do(ctx, q))
		unclear := err != nil || answer.Status >= http.StatusInternalServerError
		if unclear && try < completionTries && ctx.Err() == nil {
			unsure = unsure || !isUnsent(err)
			continue
		}
		if unsure && (isUnsent(err) || err == nil && answer.Status/100 == 4) {
			o.Outcome, o.Error = history.Unknown, "asked again"
			w.record.End(o)
			return
		}
		w.finishPut(o, answer, err)
		return
	}
}

// checkLateError returns the error of a slow copy or completion, which follows the status 200.
func checkLateError(answer *s3test.Answer, err error) (*s3test.Answer, error) {
	if err == nil && answer.Status == http.StatusOK && answer.Header.Get("Content-Type") == "application/xml" && answer.Code() != "" {
		err = fmt.Errorf("failed after the status 200: %s", answer.Body)
	}
	return answer, err
}

// mustSend sends a request that no concurrent client can make fail. It reports whether the request succeeded, and
// decodes the response into v.
func (w *s3Worker) mustSend(ctx context.Context, q s3test.Request, v any) bool {
	answer, err := w.send(ctx, q)
	if err != nil || answer.Status >= http.StatusInternalServerError {
		return false
	}
	if answer.Status >= http.StatusMultipleChoices {
		w.surprise(fmt.Errorf("%s %s?%s: %d %s", q.Method, q.Path, q.Query.Encode(), answer.Status, answer.Body))
		return false
	}
	if v != nil {
		err = xml.Unmarshal(answer.Body, v)
	}
	if err != nil {
		w.surprise(fmt.Errorf("%s %s?%s: %w", q.Method, q.Path, q.Query.Encode(), err))
	}
	return err == nil
}

// recordAnswer sets the outcome of an operation from its response.
func (w *s3Worker) recordAnswer(o *history.Operation, answer *s3test.Answer, err error) {
	switch {
	case err != nil:
		o.Error = err.Error()
	case answer.Status >= http.StatusMultipleChoices:
		o.Error = fmt.Sprintf("%d %s", answer.Status, answer.Body)
	}
	switch {
	case err != nil && (o.IsRead() || isUnsent(err)):
		o.Outcome = history.Nothing
	case err != nil:
		o.Outcome = history.Unknown
	case answer.Status < http.StatusMultipleChoices:
		o.Outcome = history.Done
	case answer.Status == http.StatusNotFound && (o.Verb == history.Get && answer.Code() == "NoSuchKey" || o.Verb == history.Stat):
		o.Outcome = history.Absent
	case answer.Status == http.StatusPreconditionFailed && o.Condition == history.IfAbsent:
		o.Outcome = history.Refused
	case answer.Status >= http.StatusInternalServerError && answer.Status != http.StatusNotImplemented && !o.IsRead():
		o.Outcome = history.Unknown
	case answer.Status == http.StatusServiceUnavailable:
		o.Outcome = history.Nothing
	default:
		o.Outcome = history.Nothing
		w.surprise(errors.New(o.String() + ": " + o.Error))
	}
}

// isUnsent reports whether a request cannot have reached the gateway.
func isUnsent(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// etags knows the contents behind the ETags of objects that came through a gateway.
type etags struct {
	mu    sync.Mutex
	known map[string]protocol.Hash
}

func newETags() *etags { return &etags{known: map[string]protocol.Hash{}} }

func (e *etags) add(etag string, digest protocol.Hash) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.known[strings.Trim(etag, `"`)] = digest
}

// find returns the hash of the content. Objects of the SDK have it in their ETag.
func (e *etags) find(etag string) (protocol.Hash, error) {
	etag = strings.Trim(etag, `"`)
	if digest, found := strings.CutSuffix(etag, "-blake3"); found {
		return protocol.ParseHash(digest)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	digest, found := e.known[etag]
	if !found {
		return digest, fmt.Errorf("no client has made a content with the ETag %q", etag)
	}
	return digest, nil
}

func md5Tag(content []byte) string {
	sum := md5.Sum(content)
	return hex.EncodeToString(sum[:])
}

// joinedTag returns the ETag of a multipart upload.
func joinedTag(parts [][]byte) string {
	all := md5.New()
	for _, part := range parts {
		sum := md5.Sum(part)
		all.Write(sum[:])
	}
	return fmt.Sprintf("%x-%d", all.Sum(nil), len(parts))
}
