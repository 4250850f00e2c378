package s3

import (
	"net/http"
	"strings"
)

// HTTP ignores the case of header names, but some S3 clients search for the exact letters. samtools finds no "ETag" in
// "Etag", aborts its upload and exits with 0. The gateway keeps net/http's canonical names in its header map, and gives
// them S3's spelling only while net/http copies the map for the connection.

// spellings has the names that S3 writes neither in the canonical form nor in lower case.
var spellings = map[string]string{
	"Etag":             "ETag",
	"X-Amzn-Requestid": "x-amzn-RequestId",
	"X-Amz-Server-Side-Encryption-Customer-Key-Md5": "x-amz-server-side-encryption-customer-key-MD5",
}

// spellHeader returns a canonical header name as S3 writes it.
func spellHeader(name string) string {
	if spelled, found := spellings[name]; found {
		return spelled
	}
	if strings.HasPrefix(name, "X-Amz-") {
		return strings.ToLower(name)
	}
	return name
}

// goesToConnection reports whether a response is for the connection of an http.Server. A program that records it looks
// headers up with http.Header.Get, which finds only canonical names.
func goesToConnection(w http.ResponseWriter, r *http.Request) bool {
	_, isRecorder := w.(interface{ Result() *http.Response })
	return !isRecorder && r.Context().Value(http.ServerContextKey) != nil
}

// writeSpelledHeader sends the status and the headers in S3's spelling. Afterwards the map has its canonical names
// again, for the gateway and for handlers around it.
func writeSpelledHeader(w http.ResponseWriter, status int) {
	type rename struct{ canonical, spelled string }
	const usualRenames = 8
	h := w.Header()
	renames := make([]rename, 0, usualRenames)
	for name := range h {
		if spelled := spellHeader(name); spelled != name {
			renames = append(renames, rename{name, spelled})
		}
	}
	for _, r := range renames {
		h[r.spelled] = h[r.canonical]
		delete(h, r.canonical)
	}
	w.WriteHeader(status)
	for _, r := range renames {
		h[r.canonical] = h[r.spelled]
		delete(h, r.spelled)
	}
}
