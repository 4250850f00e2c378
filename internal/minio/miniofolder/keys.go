package miniofolder

import (
	"bytes"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/crypto/chacha20"

	"github.com/ashlar/ashlar/internal/minio/minioseal"
)

// These are keys of the internal metadata.
const (
	keyIV        = "server-side-encryption-iv"
	keyAlgorithm = "server-side-encryption-seal-algorithm"
	keyCustomer  = "server-side-encryption-sealed-key"
	keyS3        = "server-side-encryption-s3-sealed-key"
	keyKMS       = "server-side-encryption-kms-sealed-key"
	keyName      = "server-side-encryption-s3-kms-key-id"
	keyData      = "server-side-encryption-s3-kms-sealed-key"
	keyContext   = "server-side-encryption-context"
)

const (
	sealAlgorithm    = "DAREv2-HMAC-SHA256"
	encryptionHeader = "X-Amz-Server-Side-Encryption"
)

// staticKey is MINIO_KMS_SECRET_KEY, or zero.
type staticKey struct {
	name   string
	secret []byte
}

func parseStaticKey(text string) (staticKey, error) {
	if text == "" {
		return staticKey{}, nil
	}
	name, encoded, _ := strings.Cut(strings.TrimSpace(text), ":")
	secret, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(secret) != minioseal.KeySize {
		return staticKey{}, fail(ErrKey, "MINIO_KMS_SECRET_KEY must be a name, a colon and 32 bytes in Base64; set it as it was for MinIO")
	}
	return staticKey{name, secret}, nil
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// openDataKey decrypts a key that the KMS key called name has sealed.
func (k staticKey) openDataKey(name string, sealed []byte, context map[string]string) ([]byte, error) {
	const ivSize, nonceSize = 16, 12
	if k.secret == nil {
		return nil, fail(ErrKey, "it is encrypted with the KMS key %.80q; set MINIO_KMS_SECRET_KEY as it was for MinIO. If MinIO used KES, %s", name, importOnline)
	}
	var box struct{ Bytes, IV, Nonce []byte }
	if end := len(sealed) - ivSize - nonceSize; json.Unmarshal(sealed, &box) != nil && end > 0 {
		box.Bytes, box.IV, box.Nonce = sealed[:end], sealed[end:end+ivSize], sealed[end+ivSize:]
	}
	associated, _ := json.Marshal(context) // Strings always encode.
	chachaKey, err := chacha20.HChaCha20(k.secret, box.IV)
	if err == nil && len(box.Nonce) == nonceSize {
		// The binary form does not name its cipher.
		for id, key := range [][]byte{minioseal.AESGCM: mac(k.secret, string(box.IV)), minioseal.ChaCha20: chachaKey} {
			c, err := minioseal.NewCipher(byte(id), key)
			if err != nil {
				return nil, err
			}
			plain, err := c.Open(nil, box.Nonce, box.Bytes, associated)
			if err == nil {
				return plain, nil
			}
		}
	}
	if name != k.name {
		return nil, fail(ErrKES, "it is encrypted with the key %.80q of KES or another KMS, not with the one in MINIO_KMS_SECRET_KEY; %s", name, importOnline)
	}
	return nil, fail(ErrKey, "MINIO_KMS_SECRET_KEY does not decrypt it; set it as it was for MinIO")
}

// unlock finds the key of an encrypted version, and the ETag and headers that clients saw.
func (k staticKey) unlock(v *Version) error {
	st := v.stored
	domain, sealedKey := "SSE-S3", keyS3
	v.Header.Set(encryptionHeader, "AES256")
	if st.has(keyKMS) {
		domain, sealedKey = "SSE-KMS", keyKMS
		v.Header.Set(encryptionHeader, "aws:kms")
		v.Header.Set(encryptionHeader+"-Aws-Kms-Key-Id", "arn:aws:kms:"+st.system[keyName])
	}
	context := map[string]string{v.Bucket: path.Join(v.Bucket, v.Name)}
	if st.has(keyKMS) && st.has(keyContext) {
		v.Header.Set(encryptionHeader+"-Context", st.system[keyContext])
		if json.Unmarshal(st.decode(keyContext), &context) != nil {
			return errMalformed
		}
	}
	dataKey, err := k.openDataKey(st.system[keyName], st.decode(keyData), context)
	if err != nil {
		return err
	}
	if err := v.openObjectKey(dataKey, domain, sealedKey); err != nil {
		return err
	}
	return v.unsealETag()
}

func (r *record) decode(systemKey string) []byte {
	b, _ := base64.StdEncoding.DecodeString(r.system[systemKey]) // The decryption fails if this does.
	return b
}

// openObjectKey decrypts the object's key, which the internal metadata has under sealedKey.
func (v *Version) openObjectKey(key []byte, domain, sealedKey string) (err error) {
	st := v.stored
	st.objectKey, err = decryptAll(mac(key, string(st.decode(keyIV))+domain+sealAlgorithm+path.Join(v.Bucket, v.Name)), st.decode(sealedKey))
	return err
}

// WithCustomerKey returns a version whose Err is ErrSSEC in a form that can be read. A wrong key is ErrKey.
func (v Version) WithCustomerKey(key []byte) (Version, error) {
	v.stored, v.Header, v.Parts = new(*v.stored), v.Header.Clone(), slices.Clone(v.Parts)
	if v.openObjectKey(key, "SSE-C", keyCustomer) != nil {
		return v, fail(ErrKey, "it is encrypted with another key of a client (SSE-C)")
	}
	v.Err, v.Verified = v.setChecksums(), true
	return v, v.Err
}

func (v *Version) unsealETag() error {
	sealed, notHex := hex.DecodeString(v.ETag)
	if notHex != nil || len(sealed) <= md5.Size {
		return nil
	}
	if v.stored.has(keyKMS) || v.stored.has(keyCustomer) {
		v.ETag = v.ETag[len(v.ETag)-2*md5.Size:]
		return nil
	}
	digest, err := decryptAll(mac(v.stored.objectKey, "SSE-etag"), sealed)
	v.ETag = hex.EncodeToString(digest)
	return err
}

func (s *stored) partKey(p storedPart) []byte {
	if !s.has("encrypted-multipart") {
		return s.objectKey
	}
	return mac(s.objectKey, string(binary.LittleEndian.AppendUint32(nil, uint32(p.Number))))
}

// decryptConfig returns the JSON in an object below .minio.sys/config. It is plain, or encrypted with root's credentials, or:
//
//	1 | length, 32 bits | JSON with the sealed data key | chunks
func (s *Store) decryptConfig(name string, text []byte) ([]byte, error) {
	if json.Valid(text) {
		return text, nil
	}
	if len(text) < minioseal.HeaderSize || utf8.Valid(text) {
		return nil, errMalformed
	}
	if text[0] != 1 || !bytes.HasPrefix(text[5:], []byte(`{"`)) {
		return s.decryptWithRoot(text)
	}
	var header struct {
		KeyID, Algorithm string
		KMSKey, Nonce    []byte
	}
	d := decoder{rest: text[5:]}
	if json.Unmarshal(d.take(int64(binary.LittleEndian.Uint32(text[1:]))), &header) != nil {
		return nil, errMalformed
	}
	key, err := s.key.openDataKey(header.KeyID, header.KMSKey, map[string]string{systemFolder: systemFolder + "/" + name})
	if err != nil {
		return nil, err
	}
	id := byte(minioseal.ChaCha20)
	if header.Algorithm == "AES-256-GCM" {
		id = minioseal.AESGCM
	}
	plain, err := minioseal.Open(id, key, header.Nonce, d.rest)
	return plain, asFailure(err)
}

func (s *Store) decryptWithRoot(text []byte) ([]byte, error) {
	const saltEnd, headerEnd = minioseal.SaltSize, minioseal.HeaderSize
	if s.config.RootPassword != "" {
		key := minioseal.DeriveKey(s.config.RootUser+":"+s.config.RootPassword, text[:saltEnd])
		plain, err := minioseal.Open(text[saltEnd], key, text[saltEnd+1:headerEnd], text[headerEnd:])
		if err == nil {
			return plain, nil
		}
	}
	return nil, fail(ErrKey, "it is encrypted with the credentials of MinIO's root; set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD as they were for MinIO")
}
