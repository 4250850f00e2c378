package sigv4

import (
	"bytes"
	"errors"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
)

// unsignedBody opens a body as aws-cli sends it over HTTPS. The signature does not matter here.
func unsignedBody(t testing.TB, src io.Reader, size, trailer string) *Body {
	t.Helper()
	r := httptest.NewRequest("PUT", "/bucket/name", src)
	r.Header.Set("X-Amz-Decoded-Content-Length", size)
	if trailer != "" {
		r.Header.Set("X-Amz-Trailer", trailer)
	}
	b, err := (&Signature{payload: unsignedChunksTrailer}).OpenBody(r)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestUnsignedChunks(t *testing.T) {
	for _, c := range []struct{ name, body, size, trailer, want string }{
		{"with a checksum", "5\r\nhello\r\n1\r\n!\r\n0\r\nx-amz-checksum-crc32:nQ==\r\n\r\n", "6", "x-amz-checksum-crc32", ""},
		{"without a trailer", "5\r\nhello\r\n1\r\n!\r\n0\r\n\r\n", "6", "", ""},
		{"trailer that was not announced", "6\r\nhello!\r\n0\r\na:b\r\n\r\n", "6", "", "MalformedTrailerError"},
		{"trailer that is missing", "6\r\nhello!\r\n0\r\n\r\n", "6", "x-amz-checksum-crc32", "MalformedTrailerError"},
		{"too few bytes", "6\r\nhello!\r\n0\r\n\r\n", "7", "", "IncompleteBody"},
		{"too many bytes", "6\r\nhello!\r\n0\r\n\r\n", "5", "", "IncompleteBody"},
		{"longer than its size", "5\r\nhello!\r\n0\r\n\r\n", "6", "", "IncompleteBody"},
		{"no size", "hello!\r\n", "6", "", "InvalidRequest"},
		{"negative size", "-1\r\nhello!\r\n0\r\n\r\n", "6", "", "InvalidRequest"},
		{"endless line", "6;" + strings.Repeat("x", maxLine), "6", "", "InvalidRequest"},
		{"endless trailer", "6\r\nhello!\r\n0\r\n" + strings.Repeat("\r\n", maxTrailers+1), "6", "", "MalformedTrailerError"},
	} {
		got, err := io.ReadAll(unsignedBody(t, strings.NewReader(c.body), c.size, c.trailer))
		if codeOf(err) != c.want || err == nil && string(got) != "hello!" {
			t.Errorf("%s: %q, %v", c.name, got, err)
		}
	}
}

// TestCutOff: a body that is cut off at any byte never ends with io.EOF.
func TestCutOff(t *testing.T) {
	whole := "5\r\nhello\r\n1\r\n!\r\n0\r\nx-amz-checksum-crc32:nQ==\r\n\r\n"
	for cut := range len(whole) {
		src := io.MultiReader(strings.NewReader(whole[:cut]), iotest.ErrReader(io.ErrUnexpectedEOF))
		if _, err := io.ReadAll(unsignedBody(t, src, "6", "x-amz-checksum-crc32")); codeOf(err) != "IncompleteBody" {
			t.Errorf("cut off at byte %d: %v", cut, err)
		}
	}
	// A proxy may end a body properly that it has received in part.
	for cut := range strings.Index(whole, "nQ==") {
		if _, err := io.ReadAll(unsignedBody(t, strings.NewReader(whole[:cut]), "6", "x-amz-checksum-crc32")); err == nil {
			t.Errorf("ended at byte %d without an error", cut)
		}
	}
}

func TestChangedChunks(t *testing.T) {
	good := chunkedExample(trailerChunkSignatures, exampleTrailer)
	for name, body := range map[string]string{
		"content":            strings.Replace(good, "aaaa", "aaab", 1),
		"signature":          strings.Replace(good, "1c1344", "1c1345", 1),
		"trailer":            strings.Replace(good, "sOO8", "sOO9", 1),
		"trailer's":          strings.Replace(good, "d81f82", "d81f83", 1),
		"no trailer":         chunkedExample(trailerChunkSignatures, ""),
		"without signatures": "10400\r\n" + strings.Repeat("a", 66560) + "\r\n0\r\n" + exampleTrailer + "\r\n",
	} {
		if _, _, err := readBody(t, trailerRequest(body)); codeOf(err) != "SignatureDoesNotMatch" && codeOf(err) != "MalformedTrailerError" {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestHashedBody(t *testing.T) {
	for body, want := range map[string]string{"Welcome to Amazon S3.": "", "Welcome to Amazon S3": contentHashMismatchCode} {
		s := &Signature{payload: "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072"}
		b, err := s.OpenBody(httptest.NewRequest("PUT", "/bucket/name", strings.NewReader(body)))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(b); codeOf(err) != want || string(got) != body {
			t.Errorf("%q: %q, %v", body, got, err)
		}
	}
}

// FuzzChunks: whatever arrives, a body ends with an error of a known kind, or has exactly
// the declared length.
func FuzzChunks(f *testing.F) {
	f.Add([]byte("5\r\nhello\r\n1\r\n!\r\n0\r\nx-amz-checksum-crc32:nQ==\r\n\r\n"), 3)
	f.Add([]byte("6;chunk-signature=ab\r\nhello!\r\n0;chunk-signature=\r\n\r\n"), 1)
	f.Fuzz(func(t *testing.T, wire []byte, step int) {
		b := unsignedBody(t, bytes.NewReader(wire), "6", "")
		var got []byte
		buf := make([]byte, min(max(step, 1), 100))
		for {
			n, err := b.Read(buf)
			got = append(got, buf[:n]...)
			if errors.Is(err, io.EOF) && len(got) != 6 || err != nil && err != io.EOF && codeOf(err) == "" {
				t.Fatalf("%d bytes and %v", len(got), err)
			}
			if err != nil {
				return
			}
		}
	})
}
