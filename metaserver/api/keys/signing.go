package keys

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxSigningPart bounds the region and the service of a signature, in bytes.
	maxSigningPart = 64
	// maxSignedTexts bounds the texts of one Verify, and maxSignedText the bytes of each.
	maxSignedTexts = 8
	maxSignedText  = 64 << 10

	dayLayout     = "20060102"
	signedService = "s3"
)

func checkSigningPlace(day, region, service string) error {
	if _, err := time.Parse(dayLayout, day); err != nil || len(region) > maxSigningPart || len(service) > maxSigningPart {
		return protocol.Errorf(protocol.InvalidArgument,
			"a signature must have a day like 20260102, and a region and a service of at most %d bytes", maxSigningPart)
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

// Signing returns the SigV4 signing keys derived from an access key for one day. It returns Unauthorized if the access
// key has expired, was revoked or does not exist.
func (v *Verbs) Signing(ctx context.Context, q *pb.KeySigningRequest) (*pb.KeySigningAnswer, error) {
	if err := checkSigningPlace(q.GetDay(), q.GetRegion(), q.GetService()); err != nil {
		return nil, err
	}
	ans := &pb.KeySigningAnswer{}
	holder, err := v.find(ctx, q.GetId(), func(k state.ClientKey, now state.KeyTimes) error {
		if err := refuseWithoutTicket(k); err != nil {
			return err
		}
		ans.Key, ans.SigningKeys = describeKey(k, now), nil
		secrets, err := v.openSecrets(k, now)
		for _, secret := range secrets {
			ans.SigningKeys = append(ans.SigningKeys, secret.SigningKey(q.GetDay(), q.GetRegion(), q.GetService()))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	ans.Version = state.VersionToPB(holder.Checked)
	return ans, nil
}

// refuseWithoutTicket withholds a key from gateways that evaluate only its grants. They would ignore the restrictions
// of its owner or its policy.
func refuseWithoutTicket(k state.ClientKey) error {
	switch {
	case k.UserId != "":
		return protocol.Errorf(protocol.Unsupported, "the key %s belongs to a user, whose rights a gateway without tickets would ignore; give it the keys of s3.NewClusterKeys directly", k.ID)
	case k.Policy == "" && k.Owner == "":
		return nil
	}
	return protocol.Errorf(protocol.Unsupported, "the key %s has an owner or a policy, which a gateway without tickets would ignore; give it the keys of s3.NewClusterKeys directly", k.ID)
}

var errNotSigned = errors.New("the signature does not match the key; check the secret")

// errWrongSignature has the error kind that makes find retry on the newest state, because the key may have a new
// secret.
var errWrongSignature error = protocol.Errorf(protocol.Unauthorized, "%w", errNotSigned)

// Verify checks an S3 SigV2 signature against an access key. It returns Unauthorized if the key has expired, was
// revoked or does not exist.
func (v *Verbs) Verify(ctx context.Context, q *pb.KeyVerifyRequest) (*pb.KeyVerifyAnswer, error) {
	if err := checkSignedTexts(q.GetTexts()); err != nil {
		return nil, err
	}
	_, err := v.find(ctx, q.GetId(), func(k state.ClientKey, now state.KeyTimes) error {
		if err := refuseWithoutTicket(k); err != nil {
			return err
		}
		secrets, err := v.openSecrets(k, now)
		hasSigned := func(s access.Key) bool { return access.HasSignedV2(s.SecretText(), q.GetTexts(), q.GetSignature()) }
		if err == nil && !slices.ContainsFunc(secrets, hasSigned) {
			return errWrongSignature
		}
		return err
	})
	if err != nil && !errors.Is(err, errNotSigned) {
		return nil, err
	}
	return &pb.KeyVerifyAnswer{Valid: err == nil}, nil
}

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
