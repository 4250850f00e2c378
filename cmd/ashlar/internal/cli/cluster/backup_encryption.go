package cluster

import (
	"encoding/hex"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/backup"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
)

// The backup file of an encrypted cluster is encrypted for the recovery key, unless --plain is given. The
// functions here return the public half of that key, or nil for an unencrypted file.

func addPlainFlag(cmd *cobra.Command, plain *bool) {
	cmd.Flags().BoolVar(plain, "plain", false, "do not encrypt the file, although the cluster is encrypted")
}

func keyOfBackup(leader admin.Hello, plain bool) ([]byte, error) {
	switch {
	case plain || !leader.Encrypted:
		return nil, nil
	case leader.FeatureLevel == 0:
		return nil, protocol.Errorf(protocol.Unavailable, "the leader cannot tell at present whether the cluster is encrypted; run the command again")
	case leader.RecoveryPublicKey == "":
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"the cluster is encrypted, but has no recovery key to encrypt the file for; run `ashlar cluster recovery-key` first, or add --plain")
	}
	return hex.DecodeString(leader.RecoveryPublicKey)
}

// noteUnopenedSecrets warns if the recovery key that the operator has supplied is not the one of the backup.
func noteUnopenedSecrets(a *app.App, secrets *sealed.Secrets, shown atrest.Keys) {
	if secrets == nil || shown.Recovery == nil {
		return
	}
	if name := sealed.NameOf(shown.Recovery.PublicKey().Bytes()); name != secrets.KeyName() {
		a.Screen.Notef("your recovery key ends in %s, but a restore of this backup needs the one that ends in %s. If that is lost, "+
			"run rebuild again with --without-secrets; the restore then makes a new CA", name, secrets.KeyName())
	}
}

// keyOfRebuilt returns the public key with which to encrypt the rebuilt backup file. It chooses the recovery key that
// encrypts the backup's secrets, so that one key opens the whole file. If there are no secrets, it prefers the key that
// the operator has supplied, because the backup's key may be lost.
func keyOfRebuilt(fetched *backup.Fetched, shown atrest.Keys, plain bool) ([]byte, error) {
	isEncrypted, public, err := fetched.Encryption()
	switch {
	case err != nil || plain || !isEncrypted:
		return nil, err
	case shown.Recovery != nil && fetched.Checked().Secrets == nil:
		return shown.Recovery.PublicKey().Bytes(), nil
	case len(public) == 0:
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"the cluster is encrypted, but had no recovery key when this backup was made; name a later one with --recovery-key-file to encrypt the file for it, or add --plain")
	}
	return public, nil
}
