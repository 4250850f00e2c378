package sigv4

import (
	"crypto/hmac"
	"encoding/hex"
)

// FormSignature is the signature in the fields of an HTML form. It covers the policy, which says what the other
// fields may be.
type FormSignature struct {
	// KeyID names the key that the policy was signed with.
	KeyID string
	// Day and Region are part of the credential.
	Day, Region string

	policy, signature string
}

// ParseForm returns the signature of a form, or nil if it has none. The names of fields are in lower case.
func ParseForm(fields map[string]string) (*FormSignature, error) {
	f := &FormSignature{policy: fields["policy"]}
	if credential := fields["x-amz-credential"]; credential != "" {
		if fields["x-amz-algorithm"] != algorithm {
			return nil, refuse("InvalidArgument", "the field x-amz-algorithm must be %s", algorithm)
		}
		var ok bool
		if f.KeyID, f.Day, f.Region, ok = cutCredential(credential, Service); !ok {
			return nil, refuse("InvalidArgument", "the field x-amz-credential must have the form KEY/DAY/REGION/s3/%s", terminator)
		}
		f.signature = fields["x-amz-signature"]
	}
	if f.KeyID == "" && f.signature == "" && f.policy == "" {
		return nil, nil
	}
	if f.KeyID == "" || f.signature == "" || f.policy == "" {
		return nil, refuse("InvalidArgument", "a signed form needs a policy, a key and a signature")
	}
	return f, nil
}

// Verify checks that the policy was signed with one of keys, which are for the day and region of the form.
func (f *FormSignature) Verify(keys [][]byte) error {
	for _, key := range keys {
		if hmac.Equal(hex.AppendEncode(nil, sum(key, []byte(f.policy))), []byte(f.signature)) {
			return nil
		}
	}
	return refuse("SignatureDoesNotMatch", "the signature of the form's policy is wrong")
}

// Show returns the signed text (the form's policy) and the client's HMAC, like [Signature.Show].
func (f *FormSignature) Show() (texts [][]byte, mac []byte) {
	mac, _ = hex.DecodeString(f.signature)
	return [][]byte{[]byte(f.policy)}, mac
}
