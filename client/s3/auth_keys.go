package s3

import (
	"context"
	"crypto/subtle"
	"sync/atomic"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// Keys finds the keys that clients sign with. It must be safe for concurrent use.
type Keys interface {
	// FindKey returns the key with this id, which S3 clients call access key. at says which SigningKeys the
	// gateway needs, if any. FindKey fails with client.ErrNotFound if there is no such key, or if it is no longer
	// valid.
	FindKey(ctx context.Context, id string, at SigningPlace) (Key, error)
}

// SigningPlace is the credential scope of a signature. S3 clients derive a separate signing key from their secret for
// each scope.
type SigningPlace struct {
	// Day is a date in UTC, such as 20260102.
	Day    string
	Region string
}

// Key is what the gateway needs to know about a key. It has a Secret or SigningKeys.
type Key struct {
	// Secret is the secret access key.
	Secret string
	// SigningKeys are derived from the secrets that are valid. They can check only Signature Version 4.
	SigningKeys [][]byte
	// VerifyV2 reports whether signature is the HMAC-SHA1 of one of texts under a valid secret. It fails as FindKey
	// does. With neither this nor a Secret, the gateway refuses Signature Version 2.
	VerifyV2 func(ctx context.Context, texts [][]byte, signature []byte) (bool, error)
	// Owner identifies the tenant of this access key, by the id of a key of that tenant; empty means the default owner
	// "ashlar". A bucket belongs to the owner of the key that created it. Other owners' keys can use it only as far as
	// the bucket's or an object's ACL allows.
	Owner string
	// Scope says what the key may do. nil allows everything that the gateway's own key may do. With a Scope, the key lacks the
	// verbs purge, retain, bypass and configure.
	Scope Scope
	// OfCluster means that the key was created by `ashlar key`. The cluster's audit log then names it.
	OfCluster bool
}

// Verb is a kind of access.
type Verb int

// The verbs of a Scope.
const (
	Read Verb = iota + 1
	Write
	Delete
	List
	// Find allows learning that a bucket exists, and its region. Clients ask before they use a bucket, so any key with
	// access to the bucket should have this verb. Listings and multi-object deletes need it too.
	Find
)

// Scope says what a key may do.
type Scope interface {
	// Allows reports whether the key may use verb on name in bucket. name is an object, the
	// prefix of a listing, or empty for the bucket itself and for Find.
	Allows(verb Verb, bucket, name string) bool
}

// signingKeys returns the valid SigV4 signing keys for the given day and region.
func (k Key) signingKeys(at SigningPlace) [][]byte {
	if k.Secret == "" {
		return k.SigningKeys
	}
	if last := lastDerived.Load(); last != nil && last.secret == k.Secret && last.at == at {
		return last.keys
	}
	d := &derivedKeys{k.Secret, at, [][]byte{sigv4.DeriveKey(k.Secret, at.Day, at.Region)}}
	lastDerived.Store(d)
	return d.keys
}

// derivedKeys are the signing keys of one secret.
type derivedKeys struct {
	secret string
	at     SigningPlace
	keys   [][]byte
}

// lastDerived caches the last signing keys, because gateways with a secret usually have only one.
var lastDerived atomic.Pointer[derivedKeys]

func (k Key) allows(verb Verb, bucket, name string) bool {
	return k.Scope == nil || k.Scope.Allows(verb, bucket, name)
}

// OneKey is a single key that may do everything.
type OneKey struct{ ID, Secret string }

// FindKey returns the key if id is its id.
func (k OneKey) FindKey(_ context.Context, id string, _ SigningPlace) (Key, error) {
	if subtle.ConstantTimeCompare([]byte(id), []byte(k.ID)) != 1 {
		return Key{}, client.ErrNotFound
	}
	return Key{Secret: k.Secret}, nil
}
