package s3

import (
	"crypto/md5"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/ssec"
	"github.com/ashlar/ashlar/protocol"
)

// S3 has three kinds of encryption at rest. SSE-S3 is that of the cluster's disks, so the gateway only reports it, and only
// while the cluster requires it. SSE-C is done here, with a key that each request brings (internal/ssec). SSE-KMS is refused.

const (
	encryptionHeader = "X-Amz-Server-Side-Encryption"
	kmsKeyHeader     = encryptionHeader + "-Aws-Kms-Key-Id"
	kmsContextHeader = encryptionHeader + "-Context"
	aes256           = "AES256"
)

// keyHeaders are the headers that bring a key of SSE-C.
type keyHeaders struct{ algorithm, key, md5 string }

func keyHeadersAfter(prefix string) keyHeaders {
	prefix += "-Server-Side-Encryption-Customer-"
	return keyHeaders{prefix + "Algorithm", prefix + "Key", prefix + "Key-Md5"}
}

func (k keyHeaders) names() []string { return []string{k.algorithm, k.key, k.md5} }

func (k keyHeaders) areIn(h http.Header) bool {
	return listIn(h, k.algorithm) != "" || listIn(h, k.key) != "" || listIn(h, k.md5) != ""
}

var (
	customerHeaders = keyHeadersAfter("X-Amz")
	sourceHeaders   = keyHeadersAfter(copySource)
)

// encryptionHeadersOf returns the headers about encryption that an operation serves.
func encryptionHeadersOf(operation string) []string {
	headers := append(customerHeaders.names(), encryptionHeader, kmsKeyHeader, kmsContextHeader)
	switch operation {
	case "CopyObject", "UploadPartCopy":
		return append(headers, sourceHeaders.names()...)
	case "PutObject", "PostObject", "CreateMultipartUpload", "UploadPart",
		"CompleteMultipartUpload", "GetObject", "HeadObject", "GetObjectAttributes", "ListParts":
		return headers
	}
	return nil
}

// customerKey is a customer-provided key (SSE-C). It lives as long as its request, and is nil if the request has none.
type customerKey struct {
	secret  *[ssec.KeySize]byte
	md5     string
	headers keyHeaders
}

// encryption is the state of a request that has to do with SSE-C.
type encryption struct {
	// key is for the request's own object, and sourceKey for the source of its copy.
	key, sourceKey *customerKey
	// upload holds the encryption keys when the request stores a part of an SSE-C multipart upload.
	upload *ssec.Keys
	// opened is the SSE-C object that the request reads, once the request's key has been verified.
	opened *decryptedObject
}

// readEncryption validates the request's encryption headers, and sets those of the response.
func (q *request) readEncryption() error {
	if !slices.Contains(q.operation.headers, encryptionHeader) {
		return nil
	}
	err := q.parseEncryption(q.http.Header)
	if err == nil {
		q.showEncryption()
	} else if !q.operation.isDecidedLater {
		if refusal := q.decide(); errors.Is(refusal, client.ErrUnauthorized) { // A policy may deny these very headers.
			return refusal
		}
	}
	return err
}

func (q *request) parseEncryption(h http.Header) (err error) {
	if q.encryption.key, err = q.readKey(h, customerHeaders); err != nil {
		return err
	}
	if slices.Contains(q.operation.headers, copySource) {
		if q.encryption.sourceKey, err = q.readKey(h, sourceHeaders); err != nil {
			return err
		}
	}
	kind, ofKMS := listIn(h, encryptionHeader), findKMSHeader(h)
	switch {
	case kind == "" && ofKMS == "":
		return nil
	case q.operation.effects.IsRead():
		return refuse("InvalidArgument", "only a request that stores an object may have x-amz-server-side-encryption; remove the header")
	case q.encryption.key != nil:
		return refuse("InvalidArgument", "a request must not have both an SSE-C key and x-amz-server-side-encryption")
	}
	if err := checkAlgorithm(kind, ofKMS); err != nil {
		return err
	}
	return q.requireEncryptedCluster()
}

// findKMSHeader returns the name of a header that only SSE-KMS has, or "".
func findKMSHeader(h http.Header) string {
	for _, name := range []string{kmsKeyHeader, kmsContextHeader} {
		if first(h, name) != "" {
			return strings.ToLower(name)
		}
	}
	return ""
}

// checkAlgorithm accepts only SSE-S3. ofKMS is the name of the header or element with a KMS key or context, if any.
func checkAlgorithm(algorithm, ofKMS string) error {
	switch {
	case isKMS(algorithm):
		return notImplemented("SSE-KMS; use SSE-S3, whose algorithm is AES256")
	case ofKMS != "":
		return refuse("InvalidArgument", ofKMS+" needs SSE-KMS, which this gateway does not support; remove it, and use SSE-S3 (AES256)")
	case algorithm != aes256:
		return refuse("InvalidArgument", "the algorithm of server-side encryption must be AES256, not "+protocol.Quote(algorithm))
	}
	return nil
}

func isKMS(algorithm string) bool { return algorithm == "aws:kms" || algorithm == "aws:kms:dsse" }

// requireEncryptedCluster fails unless the cluster requires encryption at rest. A cached "yes" is enough, because the
// setting cannot be turned off; a cached "no" is rechecked.
func (q *request) requireEncryptedCluster() error {
	if !q.row.EncryptionRequired {
		if err := q.freshRow(); err != nil {
			return err
		}
	}
	if !q.row.EncryptionRequired {
		return refuse("NotImplemented", "SSE-S3 needs a cluster that encrypts all its disks; encrypt them, then run `ashlar cluster set --encryption required`")
	}
	return nil
}

// readKey parses the SSE-C headers. Its errors never quote a value, because a client may have put the key into the
// wrong header.
func (q *request) readKey(h http.Header, names keyHeaders) (*customerKey, error) {
	if !names.areIn(h) {
		return nil, nil
	}
	if !q.isTLSProven {
		return nil, refuse("InvalidRequest",
			"SSE-C needs HTTPS, because each request carries the key; behind a proxy that terminates TLS, start the gateway with --trusted-proxies")
	}
	secret, err := base64.StdEncoding.DecodeString(listIn(h, names.key))
	sum := md5.Sum(secret)
	switch {
	case listIn(h, names.algorithm) != aes256:
		return nil, refuse("InvalidArgument", strings.ToLower(names.algorithm)+" must be AES256")
	case err != nil || len(secret) != ssec.KeySize:
		return nil, refuse("InvalidArgument", strings.ToLower(names.key)+" must be 32 bytes in Base64")
	case listIn(h, names.md5) != base64.StdEncoding.EncodeToString(sum[:]):
		return nil, refuse("InvalidArgument", strings.ToLower(names.md5)+" must be the MD5 of the key, in Base64")
	}
	return &customerKey{(*[ssec.KeySize]byte)(secret), first(h, names.md5), names}, nil
}

var onlyAES256 = []string{aes256}

// showEncryption says in the response how the request's object is encrypted.
func (q *request) showEncryption() {
	switch h := q.response.Header(); {
	case q.encryption.key != nil:
		h[customerHeaders.algorithm], h[customerHeaders.md5] = onlyAES256, []string{q.encryption.key.md5}
	case q.row.EncryptionRequired:
		h[encryptionHeader] = onlyAES256
	}
}
