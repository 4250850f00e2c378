package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/internal/security/outbound"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// requestTimeout bounds one request, from the dial to the end of the response.
	requestTimeout = 30 * time.Second
	// maxRequests bounds the requests that run at once for one webhook.
	maxRequests = 8
	// maxResponse bounds the bytes that are read of a response's header, and of its body. maxQuoted bounds those in an error.
	maxResponse = 16 << 10
	maxQuoted   = 200
	idleTimeout = time.Minute
)

// Check returns InvalidArgument unless the leader can send to a webhook. It contacts nobody. Its errors do not repeat
// the URL or the token, which may be secret.
func Check(w *pb.Webhook, token string) error {
	u, err := url.Parse(w.GetUrl())
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || !isVisible(w.GetUrl()):
		return protocol.Errorf(protocol.InvalidArgument, "the URL of a webhook must be http://HOST/PATH or https://HOST/PATH, in ASCII and without spaces")
	case u.User != nil:
		return protocol.Errorf(protocol.InvalidArgument,
			"the URL of a webhook is stored in plain text, so it must not contain a password; give a token such as \"Basic BASE64\"")
	case len(token) > protocol.MaxWebhookToken || !isVisible(strings.Replace(token, " ", "", 1)) || token != strings.TrimSpace(token):
		return protocol.Errorf(protocol.InvalidArgument, "a token must have at most %d visible ASCII characters, with an optional space after its scheme",
			protocol.MaxWebhookToken)
	case len(w.GetCa()) == 0:
	case u.Scheme != "https":
		return protocol.Errorf(protocol.InvalidArgument, "a certificate authority (CA) needs a URL with https")
	case bytes.Contains(w.GetCa(), []byte("PRIVATE KEY")) || !x509.NewCertPool().AppendCertsFromPEM(w.GetCa()):
		return protocol.Errorf(protocol.InvalidArgument, "the CA of a webhook must contain PEM certificates, and no private key")
	}
	if address, err := netip.ParseAddr(u.Hostname()); err == nil {
		return checkAddress(address)
	}
	return nil
}

func isVisible(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

func checkAddress(address netip.Addr) error { return outbound.CheckAddress("a webhook", address) }

// receiver is the HTTP client for one revision of a webhook's configuration. It is safe for concurrent use.
type receiver struct {
	row       *record.Webhook
	version   protocol.Version
	batch     int
	openToken func(*record.Webhook) (string, error)
	client    *http.Client
	slots     chan struct{}
	// checkAddress rejects forbidden destination addresses. Tests replace it, because they can use only loopback
	// addresses.
	checkAddress func(netip.Addr) error
}

func newReceiver(row *record.Webhook, openToken func(*record.Webhook) (string, error)) *receiver {
	r := &receiver{
		row: row, version: state.VersionFromPB(row.GetVersion()), batch: max(1, int(row.GetTarget().GetBatch())),
		openToken: openToken, slots: make(chan struct{}, maxRequests), checkAddress: checkAddress,
	}
	dialer := &net.Dialer{Timeout: requestTimeout, Control: r.guardDial}
	transport := &http.Transport{
		DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12}, TLSHandshakeTimeout: requestTimeout,
		MaxIdleConnsPerHost: maxRequests, IdleConnTimeout: idleTimeout, MaxResponseHeaderBytes: maxResponse, DisableCompression: true,
	}
	if ca := row.GetTarget().GetCa(); len(ca) > 0 {
		transport.TLSClientConfig.RootCAs = x509.NewCertPool()
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(ca)
	}
	r.client = &http.Client{
		Transport: transport, Timeout: requestTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return r
}

func (r *receiver) guardDial(network, address string, c syscall.RawConn) error {
	return outbound.Guard(r.checkAddress)(network, address, c)
}

func (r *receiver) close() { r.client.CloseIdleConnections() }

// body is S3's message. With one record, it also has the two fields that MinIO adds.
type body struct {
	EventName string `json:",omitempty"`
	Key       string `json:",omitempty"`
	s3event.Message
}

func (r *receiver) newRequest(ctx context.Context, records []s3event.Record) (*http.Request, error) {
	b := body{Message: s3event.Message{Records: records}}
	if only := records[0]; len(records) == 1 {
		name, _ := url.QueryUnescape(only.S3.Object.Key) // NewRecord has escaped it
		b.EventName, b.Key = "s3:"+strings.TrimPrefix(only.EventName, "s3:"), only.S3.Bucket.Name+"/"+name
	}
	text, err := json.Marshal(b)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.row.GetTarget().GetUrl(), bytes.NewReader(text))
	if err != nil {
		return nil, withoutURL(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "ashlar")
	if len(r.row.GetSealedToken()) == 0 {
		return request, nil
	}
	token, err := r.openToken(r.row)
	if !strings.Contains(token, " ") {
		token = "Bearer " + token
	}
	request.Header.Set("Authorization", token)
	return request, err
}

// post returns nil if the receiver has responded with a status of 2xx.
func (r *receiver) post(ctx context.Context, records []s3event.Record) error {
	request, err := r.newRequest(ctx, records)
	if err != nil {
		return err
	}
	select {
	case r.slots <- struct{}{}:
		defer func() { <-r.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	response, err := r.client.Do(request)
	if err != nil {
		return withoutURL(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxResponse)) // The status alone decides.
	switch status := response.StatusCode; {
	case status/100 == 2:
		return nil
	case status/100 == 3:
		return fmt.Errorf("status %d; redirects are not followed, so register the final URL", status)
	default:
		return fmt.Errorf("status %d: %q", status, bytes.TrimSpace(text[:min(len(text), maxQuoted)]))
	}
}

// withoutURL keeps the path and the query out of logs. It also makes the text safe for a message and a terminal.
func withoutURL(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	quoted := fmt.Sprintf("%+.*q", 2*maxQuoted, err.Error())
	return errors.New(quoted[1 : len(quoted)-1])
}
