//go:build scenarios

package noninterference

import (
	"crypto/aes"
	"crypto/cipher"
	"net/http"
	"slices"

	"golang.org/x/crypto/argon2"
)

// minioProbes are MinIO's admin calls about the victim's identities. encrypts says that the request and the response are encrypted.
var minioProbes = []struct {
	method, call, query, body string
	encrypts                  bool
}{
	{"GET", "info", "", "", false},
	{"GET", "list-users", "", "", true},
	{"GET", "user-info", "accessKey=clerk", "", false},
	{"GET", "group", "group=clerk", "", false},
	{"GET", "groups", "", "", false},
	{"GET", "list-canned-policies", "", "", false},
	{"GET", "info-canned-policy", "name=clerk", "", false},
	{"GET", "list-service-accounts", "user=clerk", "", true},
	{"GET", "info-service-account", "accessKey=" + clerkKey, "", true},
	{"PUT", "add-user", "accessKey=" + clerkKey, `{"secretKey":"password"}`, true},
	{"PUT", "add-service-account", "", `{"targetUser":"clerk"}`, true},
	{"PUT", "set-user-status", "accessKey=clerk&status=disabled", "", false},
	{"PUT", "add-canned-policy", "name=clerk", string(policyOf(allowEverythingIn(plain))), false},
	{"PUT", "set-user-or-group-policy", "isGroup=true&policyName=readwrite&userOrGroup=clerk", "", false},
	{"POST", "idp/builtin/policy/attach", "", `{"user":"clerk","policies":["readwrite"]}`, true},
	{"POST", "idp/builtin/policy/detach", "", `{"user":"clerk","policies":["clerk"]}`, true},
	{"PUT", "update-group-members", "", `{"group":"clerk","members":["clerk"],"isRemove":true}`, false},
	{"PUT", "set-group-status", "group=clerk&status=disabled", "", false},
	{"POST", "update-service-account", "accessKey=" + clerkKey, `{"newStatus":"off"}`, true},
	{"DELETE", "delete-service-account", "accessKey=" + clerkKey, "", false},
	{"DELETE", "remove-canned-policy", "name=clerk", "", false},
	{"DELETE", "remove-user", "accessKey=clerk", "", false},
}

const minioHeaderSize = 41

// minioCipher returns the cipher, the nonce and the associated data for a body of one chunk.
func (v *visit) minioCipher(header []byte) (c cipher.AEAD, nonce, associated []byte) {
	block, err := aes.NewCipher(argon2.IDKey([]byte(v.w.credentialsOf(v.key.id).SecretText()), header[:32], 1, 64<<10, 4, 32))
	v.w.must(err)
	c, err = cipher.NewGCM(block)
	v.w.must(err)
	nonce = slices.Concat(header[33:minioHeaderSize], make([]byte, 4))
	associated = c.Seal([]byte{0x80}, nonce, nil, nil)
	nonce[8] = 1
	return c, nonce, associated
}

func (v *visit) walkMinIOCalls(changes bool) {
	var c cipher.AEAD
	var nonce, associated []byte
	if changes {
		c, nonce, associated = v.minioCipher(make([]byte, minioHeaderSize))
	}
	for _, p := range minioProbes {
		if (p.method != http.MethodGet) != changes {
			continue
		}
		body := []byte(p.body)
		if p.encrypts && changes {
			body = c.Seal(make([]byte, minioHeaderSize), nonce, body, associated)
		}
		ans := v.w.forward(v.key.id, "s3", p.method+"\n/minio/admin/v3/"+p.call+"\n"+p.query, body)
		if body = ans.Body; ans.Action == "" || ans.Status == http.StatusBadRequest {
			v.w.t.Errorf("%s: the probe %s is malformed: %s", v.key, p.call, body)
		}
		if p.encrypts && ans.Code == "" && len(body) > 0 {
			c, nonce, associated := v.minioCipher(body)
			var err error
			body, err = c.Open(nil, nonce, body[minioHeaderSize:], associated)
			v.w.must(err)
		}
		v.judge("mc admin "+p.call, body)
	}
}
