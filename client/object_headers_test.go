package client_test

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

func testHeaders(t *testing.T, w *world) {
	ctx := t.Context()
	want := map[string]string{
		"Cache-Control": "max-age=60", "content-disposition": "attachment", "Content-Encoding": "gzip", "Content-Language": "de",
		"Expires": "Wed, 02 Jan 2030 02:00:00 GMT", "Content-Type": "text/plain", "ETag": "",
	}
	check := func(what string, returned client.Object, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		stored, err := w.c.Stat(ctx, w.bucket, returned.Name)
		if err != nil || stored.UserMetadata["room"] != "7" || !maps.Equal(stored.UserMetadata, returned.UserMetadata) {
			t.Fatalf("%s returns %v, and stores %v: %v", what, returned.UserMetadata, stored.UserMetadata, err)
		}
		for name, value := range want {
			if got := stored.Header(name); got != value {
				t.Errorf("after %s, %s is %q, want %q", what, name, got, value)
			}
		}
	}
	o, err := w.c.Put(ctx, w.bucket, "first", strings.NewReader("x"),
		client.WithCacheControl("max-age=60"), client.WithContentDisposition("attachment"), client.WithContentType("text/plain"),
		client.WithUserMetadata(map[string]string{"room": "7"}), // It must not replace the headers before it.
		client.WithContentEncoding("gzip"), client.WithContentLanguage("de"),
		client.WithExpires(time.Date(2030, 1, 2, 3, 0, 0, 0, time.FixedZone("", 3600))))
	check("a put", o, err)

	first := client.Source{Bucket: w.bucket, Name: "first"}
	o, err = w.c.Copy(ctx, first, w.bucket, "second")
	check("a copy", o, err)

	want["Cache-Control"], want["Expires"] = "no-store", ""
	o, err = w.c.Copy(ctx, first, w.bucket, "first", client.WithCacheControl("no-store"), client.WithExpires(time.Time{}))
	check("a change of two headers", o, err)

	for value, kind := range map[string]error{
		"a\r\nSet-Cookie: b": client.ErrInvalidArgument, strings.Repeat("x", protocol.MaxOwnMetadata): client.ErrTooLarge,
	} {
		content := strings.NewReader("x")
		if _, err := w.c.Put(ctx, w.bucket, "bad", content, client.WithCacheControl(value)); !errors.Is(err, kind) || content.Len() == 0 {
			t.Errorf("a header of %d bytes must fail with %v before the content is read: %v", len(value), kind, err)
		}
	}
}
