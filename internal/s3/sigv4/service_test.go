package sigv4

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
)

// FuzzParseCall: a canonical request ends with the hash that a header claims, or else with that of the body. A metaserver
// compares it with the body.
func FuzzParseCall(f *testing.F) {
	const stamp, credential = "20250102T030405Z", "KEY/20250102/here/sts/aws4_request"
	now, mac := time.Date(2025, 1, 2, 3, 4, 5, 0, time.UTC), strings.Repeat("ab", sha256.Size)
	parseCall := func(authorization, query, claimedHash string, body []byte) (*Call, error) {
		r := &http.Request{Method: http.MethodPost, Host: "gateway", URL: &url.URL{Path: "/", RawQuery: query}, Header: http.Header{"X-Amz-Date": {stamp}}}
		for name, value := range map[string]string{"Authorization": authorization, "X-Amz-Content-Sha256": claimedHash} {
			if value != "" {
				r.Header.Set(name, value)
			}
		}
		return ParseCall(r, ServiceOf(r), body, now)
	}
	for _, seed := range [][2]string{
		{"AWS4-HMAC-SHA256 Credential=" + credential + ", SignedHeaders=host;x-amz-date, Signature=" + mac, ""},
		{"", "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" + credential + "&X-Amz-Date=" + stamp + "&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Security-Token=t&X-Amz-Signature=" + mac},
	} {
		if call, err := parseCall(seed[0], seed[1], "", nil); call == nil {
			f.Fatalf("the seed %q is no call: %v", seed, err)
		}
		f.Add(seed[0], seed[1], "", []byte("Action=GetCallerIdentity"))
		f.Add(seed[0], seed[1], "UNSIGNED-PAYLOAD", []byte("Action=GetCallerIdentity"))
	}
	f.Fuzz(func(t *testing.T, authorization, query, claimedHash string, body []byte) {
		call, _ := parseCall(authorization, query, claimedHash, body)
		if call != nil && !bytes.HasSuffix(call.Canonical, []byte("\n"+cmp.Or(claimedHash, fmt.Sprintf("%x", sha256.Sum256(body))))) {
			t.Errorf("the canonical request ends with another hash: %q", call.Canonical)
		}
	})
}
