package client

import "github.com/ashlar/ashlar/protocol"

// IsEncrypted reports whether an S3 gateway has encrypted the object with a customer-provided key (SSE-C). Size and
// Digest are then those of the ciphertext. Copy, Move and Pull take the whole object as it is. Calls that would treat
// the ciphertext as content fail with the kind protocol.Unsupported.
func (o Object) IsEncrypted() bool {
	_, marked := o.UserMetadata[protocol.EncryptedKey]
	return marked
}

// Ciphertext lets Get and Compose take the stored bytes of an encrypted object (Object.IsEncrypted). It is for the S3 gateway,
// and for repairs.
func Ciphertext() Option {
	return Option{"Ciphertext", verbGet | verbCompose, func(o *options) { o.ciphertext = true }}
}

// WithTrailer makes Compose add these bytes after those of its sources.
func WithTrailer(b []byte) Option {
	return Option{"WithTrailer", verbCompose, func(o *options) { o.trailer = b }}
}
