package findings

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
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
		kind                state.SecretKind
		finding             *advice.Kind
		thing, effect, next string
	}{
		{
			state.SecretOfKey, advice.KeySecretsLost, "access key", "clients are refused",
			"`ashlar key import --replace` stores the old secret again, `ashlar key rotate` makes a new one, and `ashlar key revoke` removes a key",
		},
		{
			state.SecretOfStandbyKey, advice.StandbySecretsLost, "replicated key", "clients would be refused after a failover",
			"`ashlar replicate --keys` copies them again; if the source is gone, run `ashlar replicate promote --all`, and rotate them",
		},
		{
			state.SecretOfWebhook, advice.WebhookSecretsLost, "webhook", "events are not sent",
			"store each token again with `ashlar webhook set --token-file`",
		},
		{
			state.SecretOfProvider, advice.ProviderSecretsLost, "OIDC provider", "people cannot sign in",
			"store each again with `ashlar provider set --client-secret-file`",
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
		j.add(c.finding, "", steps{advice.Read(c.next)},
			"%s no usable secret, so %s: %s. The metadata was restored without the recovery key, TLS was turned on later, or metaserver %s lacks the cluster's ashlar-secrets.key",
			countThatHave(lost.Count, c.thing), c.effect, text.SafeName(names), shortID(j.Status.GetAnsweredBy()))
	}
}

func (j *judge) judgeWellKnownKeys() {
	if len(j.WellKnownKeys) > 0 {
		next := steps{
			advice.Read("with `ashlar minio`, set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, and restart"),
			advice.Run("otherwise give the key a new secret", advice.WithName(j.WellKnownKeys[0], "key", "rotate")...).Else(),
		}
		j.add(advice.DefaultCredentials, "", next,
			"anybody can sign in with MinIO's well-known default credentials, as %s", strings.Join(j.WellKnownKeys, " or "))
	}
}
