package miniotest

import (
	"crypto/md5"
	"encoding/base64"
	"math/rand/v2"
	"net/http"
	"slices"
)

// CustomerKeyHeaders returns the names and values of the headers for SSE-C.
func CustomerKeyHeaders(key []byte) []string {
	const customer = sse + "-Customer-"
	sum := md5.Sum(key)
	return []string{
		customer + "Algorithm", "AES256",
		customer + "Key", base64.StdEncoding.EncodeToString(key), customer + "Key-Md5", base64.StdEncoding.EncodeToString(sum[:]),
	}
}

// WriteLarge stores objects of several blocks, whole and in parts, with and without compression. It returns their contents by
// their paths, which begin with stem.
func (s *Server) WriteLarge(stem string, header ...string) map[string][]byte {
	source := rand.NewChaCha8([32]byte{})
	h := history{s, source, rand.New(source)}
	parts := [][]byte{slices.Concat(h.noise(minPart/2), h.pattern(minPart/2+1)), h.noise(200_000)}
	contents := map[string][]byte{}
	for _, extension := range []string{"", ".txt"} {
		h.Do(http.MethodPut, stem+"-whole"+extension, parts[0], header...)
		h.upload(stem+"-parts"+extension, "", parts, header...)
		contents[stem+"-whole"+extension], contents[stem+"-parts"+extension] = parts[0], slices.Concat(parts...)
	}
	return contents
}
