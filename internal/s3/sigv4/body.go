package sigv4

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// What clients sign in place of the hash of a body.
const (
	unsignedPayload         = "UNSIGNED-PAYLOAD"
	unsignedChunksTrailer   = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
	signedChunks            = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	signedChunksTrailer     = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
	asymmetricChunksPrefix  = "STREAMING-AWS4-ECDSA-"
	trailerSignature        = "x-amz-trailer-signature"
	maxLine                 = 4 << 10
	maxTrailers             = 16
	emptyHash               = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	contentHashMismatchCode = "XAmzContentSHA256Mismatch"
)

// Body is the content of a request, without the aws-chunked framing.
type Body struct {
	// Size is the declared length of the content, or -1.
	Size int64

	read    func([]byte) (int, error)
	trailer map[string]string
}

// Read returns content. It returns io.EOF only after the whole content, if everything that
// the client has signed about it is right.
func (b *Body) Read(p []byte) (int, error) { return b.read(p) }

// Trailer returns a field that followed the content, such as x-amz-checksum-crc32. It may be
// called after io.EOF.
func (b *Body) Trailer(name string) (value string, found bool) {
	value, found = b.trailer[name]
	return value, found
}

// OpenBody returns the content of a request that Verify has accepted.
func (s *Signature) OpenBody(r *http.Request) (*Body, error) {
	switch s.payload {
	case unsignedPayload:
		return &Body{Size: r.ContentLength, read: plainReader(r.Body)}, nil
	case signedChunks, signedChunksTrailer, unsignedChunksTrailer:
		return s.openChunks(r)
	}
	if strings.HasPrefix(s.payload, asymmetricChunksPrefix) {
		return nil, refuse("NotImplemented", "signatures of version 4A are not supported; sign with %s", algorithm)
	}
	if want, err := hex.DecodeString(s.payload); err != nil || len(want) != sha256.Size {
		return nil, refuse("InvalidArgument",
			"x-amz-content-sha256 must be the SHA-256 of the body, %s, or one of the names that begin with STREAMING-, not %.80q", unsignedPayload, s.payload)
	}
	return &Body{Size: r.ContentLength, read: (&hashedReader{read: plainReader(r.Body), hash: sha256.New(), want: strings.ToLower(s.payload)}).Read}, nil
}

// plainReader reads a body, and reports truncation with an S3 error code.
func plainReader(body io.Reader) func([]byte) (int, error) {
	return func(p []byte) (int, error) {
		n, err := body.Read(p)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = refuseCutOff()
		}
		return n, err
	}
}

func refuseCutOff() *Error {
	return refuse("IncompleteBody", "the connection ended before the whole body had arrived")
}

// hashedReader compares the hash of a body with the signed one.
type hashedReader struct {
	read func([]byte) (int, error)
	hash hash.Hash
	want string
}

func (h *hashedReader) Read(p []byte) (int, error) {
	n, err := h.read(p)
	h.hash.Write(p[:n])
	if err == io.EOF && hex.EncodeToString(h.hash.Sum(nil)) != h.want {
		err = refuse(contentHashMismatchCode, "the body does not have the SHA-256 that x-amz-content-sha256 says")
	}
	return n, err
}

// chunkReader removes the frames of a chunked body:
//
//	SIZE-IN-HEX[;chunk-signature=SIGNATURE] CRLF CONTENT CRLF
//	...
//	0[;chunk-signature=SIGNATURE] CRLF
//	[NAME:VALUE CRLF ... [x-amz-trailer-signature:SIGNATURE CRLF]] CRLF
//
// Each chunk's signature covers the previous signature, so chunks cannot be removed or reordered.
type chunkReader struct {
	src  *bufio.Reader
	body *Body
	// signature is nil if the chunks are not signed.
	signature *Signature
	previous  string
	// hash is the running hash of the current chunk, claimed the signature that the client sent for it, and left its
	// unread bytes.
	hash    hash.Hash
	claimed string
	left    int64
	begun   bool
	got     int64
	// promised are the fields that the request has announced for the trailer.
	promised    []string
	needTrailer bool
	err         error
}

func (s *Signature) openChunks(r *http.Request) (*Body, error) {
	size, err := strconv.ParseUint(r.Header.Get("X-Amz-Decoded-Content-Length"), 10, 63)
	if err != nil {
		return nil, refuse("MissingContentLength", "a chunked upload needs the header x-amz-decoded-content-length")
	}
	b := &Body{Size: int64(size), trailer: map[string]string{}}
	c := &chunkReader{src: bufio.NewReaderSize(r.Body, maxLine), body: b, hash: sha256.New(), needTrailer: s.payload == signedChunksTrailer}
	if s.payload != unsignedChunksTrailer {
		c.signature, c.previous = s, s.signature
	}
	for _, line := range r.Header.Values("X-Amz-Trailer") {
		for name := range strings.SplitSeq(line, ",") {
			if name = strings.ToLower(strings.TrimSpace(name)); name != "" {
				c.promised = append(c.promised, name)
			}
		}
	}
	b.read = c.Read
	return b, nil
}

func (c *chunkReader) Read(p []byte) (int, error) {
	for c.err == nil && c.left == 0 {
		c.err = c.next()
	}
	if c.err != nil || len(p) == 0 {
		return 0, c.err
	}
	n, err := c.src.Read(p[:min(int64(len(p)), c.left)])
	if c.signature != nil {
		c.hash.Write(p[:n])
	}
	c.left -= int64(n)
	c.got += int64(n)
	if err != nil {
		c.err = asCutOff(err)
	}
	return n, c.err
}

func asCutOff(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return refuseCutOff()
	}
	return err
}

// next ends the current chunk and begins another. After the last one it returns io.EOF.
func (c *chunkReader) next() error {
	if c.begun {
		line, err := c.readLine()
		if err != nil {
			return asCutOff(err)
		}
		if line != "" {
			return refuse("IncompleteBody", "a chunk is longer than its declared size")
		}
		if err := c.verifyChunk(); err != nil {
			return err
		}
	}
	c.begun = true
	line, err := c.readLine()
	if err != nil {
		return asCutOff(err)
	}
	text, extension, _ := strings.Cut(line, ";")
	size, err := strconv.ParseUint(text, 16, 63)
	if err != nil {
		return refuse("InvalidRequest", "a chunk must begin with its size in hexadecimal digits, not with %q", text)
	}
	if int64(size) > c.body.Size-c.got {
		return refuse("IncompleteBody", "the chunks have more than the %d bytes that x-amz-decoded-content-length says", c.body.Size)
	}
	c.claimed = strings.TrimPrefix(strings.TrimSpace(extension), "chunk-signature=")
	if c.left = int64(size); size > 0 {
		return nil
	}
	if err := c.verifyChunk(); err != nil {
		return err
	}
	if c.got != c.body.Size {
		return refuse("IncompleteBody", "the chunks have %d bytes; x-amz-decoded-content-length says %d", c.got, c.body.Size)
	}
	return c.readTrailer()
}

func (c *chunkReader) verifyChunk() error {
	if c.signature == nil {
		return nil
	}
	content := hex.EncodeToString(c.hash.Sum(nil))
	c.hash.Reset()
	if !c.signature.matches(c.claimed, algorithm+"-PAYLOAD", c.previous, emptyHash, content) {
		return refuse("SignatureDoesNotMatch", "the signature of a chunk is wrong")
	}
	c.previous = c.claimed
	return nil
}

// readTrailer reads the fields after the last chunk, up to the end of the body. Clients
// differ in their empty lines and line ends.
func (c *chunkReader) readTrailer() error {
	var signed strings.Builder
	claimed := ""
	for count := 0; ; {
		line, err := c.readLine()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if count++; count > maxTrailers {
			return refuse("MalformedTrailerError", "the trailer has more than %d lines", maxTrailers)
		}
		if line == "" {
			continue
		}
		name, value, _ := strings.Cut(line, ":")
		name, value = strings.ToLower(strings.TrimSpace(name)), strings.TrimSpace(value)
		if name == trailerSignature {
			claimed = value
			continue
		}
		// A checksum that was not announced would never be verified.
		if !slices.Contains(c.promised, name) {
			return refuse("MalformedTrailerError", "the trailer has %q, which x-amz-trailer does not announce", name)
		}
		c.body.trailer[name] = value
		signed.WriteString(name + ":" + value + "\n")
	}
	for _, name := range c.promised {
		if _, found := c.body.trailer[name]; !found {
			return refuse("MalformedTrailerError", "the trailer lacks %s, which x-amz-trailer announces", name)
		}
	}
	if c.needTrailer {
		fields := sha256.Sum256([]byte(signed.String()))
		if !c.signature.matches(claimed, algorithm+"-TRAILER", c.previous, hex.EncodeToString(fields[:])) {
			return refuse("SignatureDoesNotMatch", "the signature of the trailer is wrong")
		}
	}
	return io.EOF
}

// readLine returns a line without its end. It returns io.EOF if the body ends before it.
func (c *chunkReader) readLine() (string, error) {
	line, err := c.src.ReadSlice('\n')
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return "", refuse("InvalidRequest", "a line between chunks has more than %d bytes", maxLine)
	case err == io.EOF && len(line) == 0:
		return "", io.EOF
	case err != nil:
		return "", asCutOff(err)
	}
	return strings.TrimRight(string(line), "\r\n"), nil
}

// Unsigned returns a placeholder Signature for an unsigned request. The body may have any encoding that needs no
// signature.
func Unsigned(r *http.Request) (*Signature, error) {
	s := &Signature{payload: cmp.Or(r.Header.Get("X-Amz-Content-Sha256"), unsignedPayload)}
	if s.payload == signedChunks || s.payload == signedChunksTrailer {
		return nil, refuse("AccessDenied", "the chunks of the body are signed, but the request is not")
	}
	return s, nil
}
