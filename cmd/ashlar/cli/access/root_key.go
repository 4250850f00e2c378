package access

import (
	"errors"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// RootKeyCommand returns `ashlar root-key`.
func RootKeyCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "root-key", Short: "Make the key for encryption at rest",
		Long: "A server with a root key encrypts each new data folder, and needs that key at every start. Each\n" +
			"machine can have its own. `ashlar cluster encrypt` converts a cluster that has unencrypted folders.",
	}
	cmd.AddCommand(&cobra.Command{
		Use: "new PATH", Short: "Write a new root key to a file", Args: cobra.ExactArgs(1),
		Long: "new writes 32 random bytes in Base64 to a new file that only its owner can read. It never replaces a\n" +
			"file. Servers refuse a key file that is on the same physical disk as a new data folder.\n\n" +
			"To rotate a root key, start once with the new one, and with the old one in --old-root-key-file.\n" +
			"Keep the old one until each server that had it has logged \"the rotation is complete\".",
		Example: "  ashlar root-key new /etc/ashlar/root.key\n  ashlar server /srv/disk1 /srv/disk2 --root-key-file /etc/ashlar/root.key",
		RunE:    func(_ *cobra.Command, args []string) error { return createRootKey(a, args[0]) },
	})
	return cmd
}

func createRootKey(a *app.App, path string) error {
	if path == "-" {
		return protocol.Errorf(protocol.InvalidArgument, "a root key is never printed; name a new file")
	}
	key, err := atrest.CreateRootKey(path)
	switch {
	case errors.Is(err, fs.ErrExist):
		return protocol.Errorf(protocol.PreconditionFailed, "%s exists, and may be the only key of encrypted disks; name a new file", protocol.Quote(path))
	case err != nil:
		return protocol.Errorf(protocol.InvalidArgument, "cannot write the root key: %w", err)
	case a.Screen.JSON:
		return a.Screen.PrintJSON(map[string]string{"file": path, "name": key.Name()})
	}
	a.Screen.Printf("wrote the root key %s to %s\n", key.Name(), protocol.Quote(path))
	a.Screen.Notef("%s", cmdutil.RootKeyHelp)
	return nil
}
