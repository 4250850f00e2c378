package s3

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"strings"

	"github.com/ashlar/ashlar/client/s3/internal/md5lanes"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol"
)

// content reads an upload. It returns io.EOF only if the content agrees with every checksum of
// the client.
type content struct {
	body *sigv4.Body
	md5  *md5lanes.Stream
	// wantMD5 comes from Content-MD5; nil means that there was none.
	wantMD5 []byte
	// sum is the checksum of the client; its value is empty until the trailer has come.
	sum *checksum
	// hash computes sum, unless that is an MD5.
	hash hash.Hash
}

// openContent returns the body of the request, with the checksums that its headers name.
func (q *request) openContent() (*content, error) {
	body, err := q.openBody()
	if err != nil {
		return nil, err
	}
	return q.newContent(body, q.http.Header)
}

func (q *request) newContent(body *sigv4.Body, h http.Header) (*content, error) {
	c := &content{body: body, md5: q.gateway.lanes.NewStream(body.Size)}
	if _, sent := h["Content-Md5"]; sent {
		text, err := h.Get("Content-Md5"), error(nil)
		if c.wantMD5, err = base64.StdEncoding.DecodeString(text); err != nil || len(c.wantMD5) != md5.Size {
			return nil, refuse("InvalidDigest", "Content-MD5 must be 16 bytes in Base64")
		}
	}
	for name, values := range h {
		if a := checksumOf(name); a != nil {
			if c.sum != nil || len(values) != 1 {
				return nil, refuse("InvalidRequest", "an upload can have only one x-amz-checksum; send one")
			}
			c.sum = &checksum{a, values[0]}
			if sum, err := base64.StdEncoding.DecodeString(values[0]); err != nil || len(sum) != a.start().Size() {
				return nil, refuse("InvalidRequest", "the value of "+strings.ToLower(name)+" must be a valid "+a.name+" in Base64")
			}
		}
	}
	for name := range strings.SplitSeq(strings.Join(h.Values("X-Amz-Trailer"), ","), ",") {
		name = strings.TrimSpace(name)
		a := checksumOf(name)
		switch {
		case name == "":
		case a == nil:
			return nil, notImplemented("the trailer " + name)
		case c.sum != nil:
			return nil, refuse("InvalidRequest", "an upload can have only one x-amz-checksum; send one")
		default:
			c.sum = &checksum{algorithm: a}
		}
	}
	if c.sum != nil && c.sum.algorithm.name != "MD5" {
		c.hash = c.sum.algorithm.start()
	}
	return c, nil
}

func (c *content) Read(p []byte) (int, error) {
	n, err := c.body.Read(p)
	_, _ = c.md5.Write(p[:n])
	if c.hash != nil {
		c.hash.Write(p[:n])
	}
	if err == io.EOF {
		c.md5.Flush()
		if wrong := c.check(); wrong != nil {
			return n, wrong
		}
	}
	return n, err
}

func (c *content) check() error {
	if c.wantMD5 != nil && !bytes.Equal(c.md5.Sum(), c.wantMD5) {
		return refuse("BadDigest", "the content does not have the MD5 that Content-MD5 says")
	}
	if c.sum == nil {
		return nil
	}
	if c.sum.value == "" {
		c.sum.value, _ = c.body.Trailer(strings.ToLower(c.sum.algorithm.header))
	}
	if got := base64.StdEncoding.EncodeToString(c.computeSum()); got != c.sum.value {
		return refuse("BadDigest", "the "+c.sum.algorithm.name+" of the content is "+got+", not the one that the client has sent")
	}
	return nil
}

func (c *content) computeSum() []byte {
	if c.hash == nil {
		return c.md5.Sum()
	}
	return c.hash.Sum(nil)
}

// metadata returns the ETag and the checksum, which are known only after the last byte.
func (c *content) metadata() (map[string]string, error) {
	out := map[string]string{keyETag: hex.EncodeToString(c.md5.Sum()), protocol.GatewayMark: ""}
	if c.sum != nil {
		out[c.sum.algorithm.key] = c.sum.value
	}
	return out, nil
}
