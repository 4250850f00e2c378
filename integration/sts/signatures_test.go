//go:build scenarios

package sts

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"mime/multipart"
	"net/url"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func testSignatures(w *world) {
	key, body := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("read:docs")}), encode("GetSessionToken")
	try := func(c credentials, method, target, service, signed, sent string, ago time.Duration, payload string) response {
		r := w.request(method, target, sent)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if payload != "" {
			r.Header.Set("X-Amz-Content-Sha256", payload)
		}
		c.sign(r, service, signed, time.Now().Add(-ago))
		return w.send(r)
	}
	w.expect("in the query of a POST", try(key, "POST", "/?"+body, "sts", "", "", 0, ""), "ok")
	w.expect("in the query of a GET", try(key, "GET", "/?"+body, "sts", "", "", 0, ""), "ok")
	w.expect("two actions", try(key, "POST", "/?Action=GetCallerIdentity", "sts", body, body, 0, ""), "MalformedQueryString")
	w.expect("another body", try(key, "POST", "/", "sts", body, body+"&DurationSeconds=900", 0, ""), "SignatureDoesNotMatch")
	w.expect("an unsigned body", try(key, "POST", "/", "sts", body, body, 0, "UNSIGNED-PAYLOAD"), "SignatureDoesNotMatch")
	w.expect("signed for S3", try(key, "POST", "/", "s3", body, body, 0, ""), "SignatureDoesNotMatch")
	w.expect("signed long ago", try(key, "POST", "/", "sts", body, body, 16*time.Minute, ""), "RequestExpired")
	w.expect("a wrong secret", w.sts(credentials{ID: key.ID, Secret: "wrong"}, "GetSessionToken"), "SignatureDoesNotMatch")
	w.expect("an unknown key", w.sts(credentials{ID: "nobody", Secret: "wrong"}, "GetSessionToken"), "InvalidClientTokenId")
	w.expect("no signature", w.sts(credentials{}, "GetSessionToken"), "MissingAuthenticationToken")

	strong := w.in(w.TB)
	strong.server = w.serve(w.cluster.Client())
	create := encode("CreateUser", "UserName", "intruder", "Version", "2010-05-08")
	r := strong.request("POST", "/", create)
	key.sign(r, "iam", create, time.Now())
	w.expect("IAM through an operator's gateway", strong.send(r), "AccessDenied")
}

// testForwarding: the metaserver relies on nothing that the gateway says about a request.
func testForwarding(w *world) {
	key, gateway := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("read:docs")}), admin.New(w.connect(w.gatewayKey))
	signed := func(service string, ago time.Duration) *pb.QueryRequest {
		return key.sign(w.request("POST", "/", ""), service, encode("GetCallerIdentity"), time.Now().Add(-ago))
	}
	forward := func(q *pb.QueryRequest) *pb.QueryAnswer {
		ans, err := gateway.Query(w.Context(), q)
		w.noError(err)
		return ans
	}
	for what, c := range map[string]struct {
		q      *pb.QueryRequest
		change func(*pb.QueryRequest)
		code   string
	}{
		"as it came":           {signed("sts", 0), func(*pb.QueryRequest) {}, ""},
		"an unsigned query":    {signed("sts", 0), func(q *pb.QueryRequest) { q.Query = "Action=GetSessionToken" }, ""},
		"another body":         {signed("sts", 0), func(q *pb.QueryRequest) { q.Body = []byte(encode("GetSessionToken")) }, "SignatureDoesNotMatch"},
		"a signature for S3":   {signed("s3", 0), func(*pb.QueryRequest) {}, "SignatureDoesNotMatch"},
		"the same, renamed":    {signed("s3", 0), func(q *pb.QueryRequest) { q.Service = "sts" }, "SignatureDoesNotMatch"},
		"an old request":       {signed("sts", 16*time.Minute), func(*pb.QueryRequest) {}, "RequestExpired"},
		"the same, redated":    {signed("sts", 16*time.Minute), func(q *pb.QueryRequest) { q.Stamp = signed("sts", 0).Stamp }, "SignatureDoesNotMatch"},
		"without a key":        {signed("sts", 0), func(q *pb.QueryRequest) { q.KeyId = "" }, "MissingAuthenticationToken"},
		"IAM without a key":    {signed("iam", 0), func(q *pb.QueryRequest) { q.KeyId, q.Body = "", []byte(encode("ListUsers")) }, "MissingAuthenticationToken"},
		"without the request":  {signed("sts", 0), func(q *pb.QueryRequest) { q.CanonicalRequest = nil }, "SignatureDoesNotMatch"},
		"without a valid date": {signed("sts", 0), func(q *pb.QueryRequest) { q.Stamp = "" }, "IncompleteSignature"},
	} {
		c.change(c.q)
		if ans := forward(c.q); ans.GetCode() != c.code || c.code == "" && ans.GetAction() != "GetCallerIdentity" {
			w.Errorf("%s: want %q, got %s", what, c.code, ans.GetBody())
		}
	}
	if _, err := admin.New(w.connect(key)).Query(w.Context(), signed("sts", 0)); protocol.KindOf(err) != protocol.Unauthorized {
		w.Errorf("a client that is no gateway forwards a request: %v", err)
	}
}

// testTokens: the gateway's caches keep tokens apart.
func testTokens(w *world) {
	key := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("read:docs")})
	narrow, wide := w.session(w.sts(key, "AssumeRole", "Policy", allowing("s3:*", "docs/a/*"))), w.session(w.sts(key, "AssumeRole"))
	with := func(c credentials, token string) credentials { c.Token = token; return c }
	for range 2 {
		w.expect("no token", w.s3(with(narrow, ""), "GET", "/docs/a/1"), "InvalidAccessKeyId")
		w.expect("another session's token", w.s3(with(narrow, wide.Token), "GET", "/docs/b/1"), "InvalidToken")
		w.expect("a cut token", w.s3(with(narrow, narrow.Token[:len(narrow.Token)-4]), "GET", "/docs/a/1"), "InvalidToken")
		w.expect("a huge token", w.s3(with(narrow, strings.Repeat("A", 20_000)), "GET", "/docs/a/1"), "InvalidToken")
		w.expect("another session's secret", w.s3(credentials{ID: wide.ID, Secret: narrow.Secret, Token: wide.Token}, "GET", "/docs/b/1"), "SignatureDoesNotMatch")
		w.expectRights("the right token", narrow, "a")
	}
	w.expect("STS with a cut token", w.sts(with(narrow, narrow.Token[:40]), "GetCallerIdentity"), "InvalidClientTokenId")
	w.expectRights("a key with a token that is left over", with(key, narrow.Token), "ab")
}

func testPresignedAndForms(w *world) {
	key := w.newKey(&pb.KeyCreateRequest{Grants: w.grants("all:docs")})
	session := w.session(w.sts(key, "AssumeRole", "Policy", allowing("s3:*", "docs/a/*")))
	link, err := s3.ShareTemporary(w.Context(), nil, w.server.URL, s3.OneKey{ID: session.ID, Secret: session.Secret}, session.Token, "docs", "a/1", 24*time.Hour)
	w.noError(err)
	expires := fmt.Sprint(time.Now().Add(time.Hour).Unix())
	mac := hmac.New(sha1.New, []byte(session.Secret))
	fmt.Fprintf(mac, "GET\n\n\n%s\nx-amz-security-token:%s\n/docs/a/1", expires, session.Token)
	older := url.Values{"AWSAccessKeyId": {session.ID}, "Expires": {expires}, "Signature": {base64.StdEncoding.EncodeToString(mac.Sum(nil))}, "x-amz-security-token": {session.Token}}

	post := func(name string) response {
		scope := time.Now().UTC().Format("20060102") + "/anywhere/s3/aws4_request"
		fields := [][2]string{{"key", name}, {"x-amz-algorithm", "AWS4-HMAC-SHA256"}, {"x-amz-credential", session.ID + "/" + scope}, {"x-amz-security-token", session.Token}}
		conditions := `{"bucket":"docs"}`
		for _, f := range fields {
			conditions += fmt.Sprintf(",{%q:%q}", f[0], f[1])
		}
		policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"expiration":%q,"conditions":[%s]}`, time.Now().Add(time.Hour).UTC().Format(time.RFC3339), conditions))
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		for _, f := range append(fields, [2]string{"policy", policy}, [2]string{"x-amz-signature", fmt.Sprintf("%x", hmacOf(session.signingKey(scope), policy))}, [2]string{"file", "content"}) {
			w.noError(form.WriteField(f[0], f[1]))
		}
		w.noError(form.Close())
		r := w.request("POST", "/docs", body.String())
		r.Header.Set("Content-Type", form.FormDataContentType())
		return w.send(r)
	}
	expectAll := func(outcome string) {
		w.expect("a presigned URL", w.send(w.request("GET", strings.TrimPrefix(link, w.server.URL), "")), outcome)
		w.expect("one of version 2", w.send(w.request("GET", "/docs/a/1?"+older.Encode(), "")), outcome)
		w.expect("a form", post("a/form"), outcome)
	}
	expectAll("ok")
	w.expect("a form outside the limit", post("b/form"), "AccessDenied")
	w.noError(w.admin.RevokeKey(w.Context(), key.ID))
	expectAll("ExpiredToken")
}

func testSDK(w *world) {
	_, key := w.newUser("program", "all:docs")
	session := w.session(w.sts(key, "AssumeRole", "Policy", allowing("s3:*", "docs/sdk/*")))
	c, content := w.connect(session), strings.Repeat("0123456789", 20_000)
	_, err := c.Put(w.Context(), "docs", "sdk/large", strings.NewReader(content))
	w.noError(err)
	r, err := c.Get(w.Context(), "docs", "sdk/large")
	w.noError(err)
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || string(got) != content {
		w.Errorf("read %d bytes: %v", len(got), err)
	}
	if _, err := c.Stat(w.Context(), "docs", "a/1"); protocol.KindOf(err) != protocol.Unauthorized {
		w.Errorf("outside the limit: %v", err)
	}
	// A session has no row, and its job must not count as that of a revoked key.
	_, err = w.connect(w.session(w.sts(key, "GetSessionToken"))).DeletePrefix(w.Context(), "docs", "sdk/")
	w.noError(err)
	wait.Until(w.TB, "the job has deleted the object", func() bool { return w.s3(key, "GET", "/docs/sdk/large").outcome() == "NoSuchKey" })

	session.Secret = key.Secret
	if c, err = w.open(session); err == nil {
		_, err = c.Stat(w.Context(), "docs", "sdk/large")
	}
	if protocol.KindOf(err) != protocol.Unauthorized {
		w.Errorf("a token with another secret: %v", err)
	}
}

// testOldGateways: a gateway without tickets is refused, and a session gets no ticket without its token.
func testOldGateways(w *world) {
	_, key := w.newUser("carol", "read:docs")
	session, day := w.session(w.sts(key, "GetSessionToken")), time.Now().UTC().Format("20060102")
	for _, path := range []string{protocol.PathKeySigning, protocol.PathKeyVerify} {
		err := w.cluster.Client().Ask(w.Context(), path, &pb.KeySigningRequest{Id: key.ID}, &pb.KeySigningAnswer{})
		if protocol.KindOf(err) != protocol.Unsupported {
			w.Errorf("%s: %v", path, err)
		}
	}
	q := &pb.KeyTicketRequest{
		Id: session.ID, Day: day, Region: "anywhere", Texts: [][]byte{[]byte("text")}, SupportsLoad: true,
		Signature: hmacOf(session.signingKey(day+"/anywhere/s3/aws4_request"), "text"),
	}
	if ans, err := w.admin.Ticket(w.Context(), q); ans.GetOutcome() != pb.KeyTicketAnswer_NO_KEY {
		w.Errorf("a ticket without the token: %v, %v", ans, err)
	}
	q.Token = session.Token
	if ans, err := w.admin.Ticket(w.Context(), q); ans.GetOutcome() != pb.KeyTicketAnswer_GIVEN || len(ans.GetGrants()) > 0 {
		w.Errorf("a ticket with it: %v, %v", ans, err)
	}
}
