package serve

import (
	"context"
	"path/filepath"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// saveRecoveryKey makes the recovery key that a metaserver could not print, and saves it in folder. It makes none for an
// encrypted cluster, because the file would open the disks beside it.
func (i *invitation) saveRecoveryKey(ctx context.Context, folder string) error {
	if !i.LacksRecoveryKey || i.IsEncrypted || folder == "" {
		return nil
	}
	key, err := sealed.NewKey()
	if err != nil {
		return err
	}
	err = durablefile.MakeDir(folder)
	if err != nil {
		return err
	}
	// Older backups may need an earlier key, so each has a file of its own.
	file := filepath.Join(folder, "recovery-"+key.Name()+".key")
	err = join.WriteSecret(file, []byte(key.Text()+"\n"))
	if err != nil {
		return err
	}
	err = i.PutRecoveryKey(ctx, key.Public())
	if err != nil {
		return err // The file stays, because the cluster may have taken the key.
	}
	i.LacksRecoveryKey, i.RecoveryKeyFile = false, file
	return nil
}

// showRecoveryKey is saveRecoveryKey for a caller that has a terminal.
func (i *invitation) showRecoveryKey(ctx context.Context) error {
	if !i.LacksRecoveryKey {
		return nil
	}
	key, err := sealed.NewKey()
	if err == nil {
		err = i.PutRecoveryKey(ctx, key.Public())
	}
	if err == nil {
		i.LacksRecoveryKey, i.RecoveryKey = false, key.Text()
	}
	return err
}

// findRecoveryKeyFolder returns the user's configuration folder, or "" if that would be lost with the metadata.
func findRecoveryKeyFolder(a *app.App, metadata string) string {
	folder := filepath.Dir(a.ConfigFile)
	if a.ConfigFile == "" || device.Exposes(metadata, folder) {
		return ""
	}
	return folder
}
