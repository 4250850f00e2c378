package keys

import (
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

const (
	// maxRegion bounds the region of a signature, in bytes.
	maxRegion = 64
	// maxSignedTexts bounds the texts of one signature, and maxSignedText the bytes of each.
	maxSignedTexts = 8
	maxSignedText  = 64 << 10

	dayLayout     = "20060102"
	signedService = "s3"
)

func checkSigningPlace(day, region string) error {
	if _, err := time.Parse(dayLayout, day); err != nil || len(region) > maxRegion {
		return protocol.Errorf(protocol.InvalidArgument,
			"a signature must have a day like 20260102, and a region of at most %d bytes", maxRegion)
	}
	return nil
}

func checkSignedTexts(texts [][]byte) error {
	if len(texts) > maxSignedTexts || slices.ContainsFunc(texts, func(text []byte) bool { return len(text) > maxSignedText }) {
		return protocol.Errorf(protocol.InvalidArgument, "a signature may be checked against at most %d texts of at most %d bytes",
			maxSignedTexts, maxSignedText)
	}
	return nil
}

var errNotSigned = errors.New("the signature does not match the key; check the secret")

// errWrongSignature has the error kind that makes find retry on the newest state, because the key may have a new
// secret.
var errWrongSignature error = protocol.Errorf(protocol.Unauthorized, "%w", errNotSigned)

// openSecrets returns the secrets of a key that are valid: the current one first.
func (v *Verbs) openSecrets(k state.ClientKey, now state.KeyTimes) ([]access.Key, error) {
	sealer, err := v.cfg.Sealer()
	if err != nil {
		return nil, err
	}
	secret, err := sealer.OpenKey(k.ID, k.Sealed)
	if err != nil {
		return nil, err
	}
	if k.HasOldSecret(now) {
		if old, err := sealer.OpenKey(k.ID, k.OldSealed); err == nil {
			return []access.Key{secret, old}, nil
		}
	}
	return []access.Key{secret}, nil
}
