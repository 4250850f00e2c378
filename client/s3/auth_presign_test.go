package s3

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// TestShareHost: the signed host is the one that browsers and curl send.
func TestShareHost(t *testing.T) {
	for endpoint, want := range map[string]string{
		"https://S3.Example.com:443": "s3.example.com", "http://s3.example.com:80": "s3.example.com", "http://s3.example.com:": "s3.example.com",
		"http://s3.example.com:443": "s3.example.com:443", "https://s3.example.com": "s3.example.com", "https://[2001:db8::443]": "[2001:db8::443]",
	} {
		u, err := url.Parse(endpoint)
		if err != nil {
			t.Fatal(err)
		}
		if got := hostHeader(u); got != want {
			t.Errorf("%s: %s, not %s", endpoint, got, want)
		}
	}
}

// TestShareDots: browsers and curl would ask for another object.
func TestShareDots(t *testing.T) {
	accepts := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer accepts.Close()
	for name, want := range map[string]protocol.Kind{
		"..": protocol.InvalidArgument, "a/../b": protocol.InvalidArgument, "a/./b": protocol.InvalidArgument, "a/..": protocol.InvalidArgument, "a..b/.c/...": 0,
	} {
		if _, err := Share(t.Context(), nil, accepts.URL, OneKey{ID: "id", Secret: "secret"}, "docs", name, time.Minute); protocol.KindOf(err) != want {
			t.Errorf("a link to %s: %v", name, err)
		}
	}
}

// TestShareReason: S3's message does not say what to do.
func TestShareReason(t *testing.T) {
	refuses := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<Error><Code>NoSuchBucket</Code><Message>standard</Message><Explanation>the reason</Explanation></Error>", http.StatusNotFound)
	}))
	defer refuses.Close()
	_, err := Share(t.Context(), nil, refuses.URL, OneKey{ID: "id", Secret: "secret"}, "docs", "a", time.Minute)
	if err == nil || !strings.Contains(err.Error(), "NoSuchBucket: the reason") {
		t.Errorf("the error is %v", err)
	}
}
