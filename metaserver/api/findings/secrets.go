package findings

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/internal/setupkey"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
)

// LostSecrets counts the secrets of one kind that cannot be decrypted, and names the first.
type LostSecrets struct {
	Count uint64
	Names []string
}

// judgeSecrets reports secrets that cannot be decrypted. The entries that own them still look intact in every listing.
func (j *judge) judgeSecrets() {
	for _, c := range []struct {
		kind                      state.SecretKind
		code, thing, effect, next string
	}{
		{
			state.SecretOfKey, "key-secrets-lost", "access key", "clients are refused",
			"`ashlar key rotate ID` makes a new secret, `ashlar key import --replace` stores the old one again, and `ashlar key revoke ID` removes a key",
		},
		{
			state.SecretOfStandbyKey, "standby-secrets-lost", "replicated key", "clients would be refused after a failover",
			"`ashlar replicate --keys` copies them again; if the source is gone, run `ashlar replicate promote --all`, and rotate them",
		},
		{
			state.SecretOfWebhook, "webhook-secrets-lost", "webhook", "events are not sent",
			"store each token again: `ashlar webhook set NAME URL --token-file FILE`",
		},
		{
			state.SecretOfProvider, "provider-secrets-lost", "OIDC provider", "people cannot sign in",
			"store each again: `ashlar provider set NAME --client-secret-file FILE`",
		},
	} {
		lost := j.LostSecrets[c.kind]
		if lost.Count == 0 {
			continue
		}
		names := strings.Join(lost.Names, ", ")
		if more := lost.Count - uint64(len(lost.Names)); more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		j.add(warning, c.code, c.next,
			"%s no usable secret, so %s: %s. The metadata was restored without the recovery key, TLS was turned on later, or metaserver %s lacks the cluster's ashlar-secrets.key",
			countThatHave(lost.Count, c.thing), c.effect, text.SafeName(names), shortID(j.Status.GetAnsweredBy()))
	}
}

func (j *judge) judgeWellKnownKeys() {
	if len(j.WellKnownKeys) > 0 {
		j.add(warning, "default-credentials",
			"with `ashlar minio`, set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, and restart; otherwise run `ashlar key rotate ID`",
			"anybody can sign in with MinIO's well-known default credentials, as %s", strings.Join(j.WellKnownKeys, " or "))
	}
}

func (j *judge) judgeReplacedKeys() {
	for _, id := range j.ReplacedKeys {
		j.add(warning, "replaced-first-key", setupkey.AdviseOnReplaced(id), "the server was given a new first key, but the former one, %s, still works", id)
	}
}
