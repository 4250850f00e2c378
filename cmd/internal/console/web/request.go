package web

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/pacing/ratelimit"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

// Person identifies the Ashlar user and tenant of somebody who has signed in through OIDC.
type Person struct{ User, Owner string }

// Identity says who has signed in.
type Identity struct {
	// Key is the session's access key. It is zero if the rights come from a client certificate, or the cluster has no
	// TLS.
	Key      access.Key
	Operator bool
	// Person is zero after a sign-in with a key or a link.
	Person
	// KeyIsTemporary is set if Key was made for this sign-in, and is revoked when that ends.
	KeyIsTemporary bool
}

// Request is a request of somebody who has signed in.
type Request struct {
	*http.Request
	W http.ResponseWriter
	// Client is for calls that name buckets or objects, with the request's context. The metaservers authorize these for
	// Who and the browser's connection. Unless Who is an operator, any other call may have the rights of the console's
	// process.
	Client *client.Client
	// Direct and Admin have the signed-in user's rights in every call, but policy conditions see the console's
	// connection instead of the browser's. Call them with DirectContext, unless the user is an operator. This package
	// closes Client, Direct and Admin.
	Direct *client.Client
	Admin  *admin.Client
	Who    Identity
	S3     Gateway
	// These four are those of Config for operators, and zero for others.
	Invite       func(context.Context) (string, error)
	Blockservers *rpc.Client
	Place        advice.Place
	Diagnose     func(context.Context) (found []*pb.Finding, isFromLeader bool)

	server  *Server
	pages   pages
	out     *response
	signIn  *signIn
	lasting context.Context
	// delegate is nil if Client acts as itself.
	delegate client.Delegate
	limit    *ratelimit.Request
	// shown is the id of the route's subject, or "".
	shown string
}

// SignInContext is the context for calls of r.Client that outlast the HTTP request. It is canceled when the browser
// session ends. Its Done channel is the same for all requests of one session.
func (r *Request) SignInContext() context.Context { return r.lasting }

// ReadForm parses the body as a form. Only the handler of a transfer has to call it.
func (r *Request) ReadForm() error {
	// The text is copied while its buffer grows, and again to unescape it. Package url parses at most maxFields.
	const copies, maxFields = 4, 10_000
	size := connlimit.BodySize(r.Request, maxForm)
	if err := connlimit.Of(r.Context()).Reserve(copies*size + min(size/2, maxFields)*connlimit.FieldMemory); err != nil {
		return err
	}
	r.Body = http.MaxBytesReader(r.W, r.Body, maxForm)
	err := r.ParseForm()
	if _, isLarge := errors.AsType[*http.MaxBytesError](err); isLarge {
		return protocol.Errorf(protocol.TooLarge, "a form must be at most %d KiB; shorten the input", maxForm>>10)
	}
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "the URL or the form is not valid; load the page again: %w", err)
	}
	return nil
}

// wantsPage distinguishes a browser navigation from a script's request.
func (r *Request) wantsPage() bool { return strings.Contains(r.Header.Get("Accept"), "text/html") }

// IsRefresh reports whether the request updates the live parts of a page. These poll the page's own address, so there
// is no second API. Server-sent events would each take one of a browser's six connections.
func (r *Request) IsRefresh() bool { return r.Header.Get("Ashlar-Refresh") != "" }

// HasKeys reports whether the cluster uses access keys. A cluster without TLS does not.
func (r *Request) HasKeys() bool { return r.server.cfg.OpenWithKey != nil }

// Timeout is how long a page waits for optional data.
func (r *Request) Timeout() time.Duration { return r.server.cfg.CheckTimeout }

// Stretch returns limit, or Timeout if that is longer.
func (r *Request) Stretch(limit time.Duration) time.Duration { return r.server.stretch(limit) }

// Confirm fails unless the user has typed text into the form's field confirm.
func (r *Request) Confirm(text string) error {
	if strings.TrimSpace(r.PostFormValue("confirm")) != strings.TrimSpace(text) {
		return protocol.Errorf(protocol.InvalidArgument, "type %s to confirm", protocol.Quote(text))
	}
	return nil
}

// Next returns the address to which a form wants to return, or else fallback.
func (r *Request) Next(fallback string) string {
	return localAddress(cmp.Or(r.PostFormValue("next"), fallback))
}

// Done completes a successful form submission. It redirects the browser to address, where the message toast is shown
// unless it is "".
func (r *Request) Done(address, toast string) error {
	if toast != "" {
		r.signIn.toast.Store(&toast)
	}
	if !r.wantsPage() {
		return r.JSON(map[string]string{"location": address})
	}
	http.Redirect(r.W, r.Request, address, http.StatusSeeOther)
	return nil
}

// Pad sends n zero bytes. It bypasses the rate limits, whose waits fail once the sign-in has ended.
func (r *Request) Pad(n int) { _, _ = r.out.Write(make([]byte, n)) }

// IsResponding reports whether the response has begun, and no write has failed.
func (r *Request) IsResponding() bool {
	return r.out.status != 0 && r.out.err == nil
}

// Alert shows an error on the next page that the browser loads or updates. It is for a response that has already begun.
func (r *Request) Alert(text string) { r.signIn.alert.Store(new(Sentence(text))) }

// JSON sends v as a JSON response with the status 200.
func (r *Request) JSON(v any) error { return r.writeJSON(http.StatusOK, v) }

func (r *Request) writeJSON(status int, v any) error {
	text, err := json.Marshal(v)
	if err == nil {
		err = r.write(status, "application/json", text)
	}
	return err
}

func (r *Request) write(status int, contentType string, body []byte) error {
	r.W.Header().Set("Content-Type", contentType)
	r.W.WriteHeader(status)
	_, err := r.W.Write(body)
	return err
}

// URL returns path with a query of keys and values. It leaves out empty values.
func URL(path string, pairs ...string) string {
	query := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			query.Add(pairs[i], pairs[i+1])
		}
	}
	if len(query) == 0 {
		return path
	}
	return path + "?" + query.Encode()
}

// BucketURL is URL for a page of a bucket. suffix is "", or like "/trash".
func BucketURL(bucket, suffix string, pairs ...string) string {
	return URL("/buckets/"+url.PathEscape(bucket)+suffix, pairs...)
}
