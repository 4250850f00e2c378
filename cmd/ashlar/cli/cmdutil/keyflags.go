package cmdutil

import (
	"bufio"
	"context"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
)

// KeyFlags name the keys with which a command reads the encrypted folders of a server.
type KeyFlags struct {
	Root         atrest.Settings
	RecoveryFile string
}

// Add adds the flags to cmd.
func (k *KeyFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&k.Root.File, "root-key-file", "", "`file` with the root key of encrypted folders")
	cmd.Flags().StringVar(&k.Root.Command, "root-key-command", "", "`command` that prints that root key")
	cmd.Flags().StringVar(&k.RecoveryFile, "recovery-key-file", "", "`file` with the cluster's recovery key, which also opens encrypted folders; - reads standard input")
}

// Load reads the keys. The command is interactive, so a key command that fails is not retried.
func (k *KeyFlags) Load(ctx context.Context, a *app.App) (atrest.Keys, error) {
	root := k.Root
	root.Tries = 1
	keys, err := root.Load(ctx, nil)
	if err != nil || k.RecoveryFile == "" {
		return keys, err
	}
	text, err := ReadRecoveryKey(ctx, a, k.RecoveryFile)
	if err != nil {
		return keys, err
	}
	recovery, err := sealed.ParseKey(text)
	keys.Recovery = recovery.Private()
	return keys, err
}

// RecoveryKeyHelp says what a recovery key is for.
const RecoveryKeyHelp = "Write it down, and keep it outside of the cluster. If all metaservers are lost, you restore a backup. With this\n" +
	"key, all servers, clients and keys then work as before. Without it, they have to join again.\n" +
	"It also opens encrypted disks whose root key is lost."

// maxRecoveryKeyFile bounds the file with a recovery key, in bytes.
const maxRecoveryKeyFile = 4 << 10

// ReadRecoveryKey reads a recovery key from a file, or from standard input if the file is "-". At a terminal, it asks
// again after a typing error.
func ReadRecoveryKey(ctx context.Context, a *app.App, file string) (string, error) {
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			if _, notKey := sealed.ParseKey(file); notKey == nil {
				return "", protocol.Errorf(protocol.InvalidArgument,
					"--recovery-key-file got a recovery key in place of its file; name a file, or - to type the key")
			}
			return "", protocol.Errorf(protocol.InvalidArgument, "--recovery-key-file: %w", err)
		}
		defer f.Close()
		return readKeyText(f)
	}
	in := terminal.Interruptible(ctx, a.In)
	if f, ok := a.In.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		return readKeyText(in)
	}
	for lines := bufio.NewReader(in); ; {
		a.Screen.Notef("Type the recovery key of the cluster, and press Enter:")
		line, err := lines.ReadString('\n')
		if err != nil {
			return "", protocol.Errorf(protocol.InvalidArgument,
				"no recovery key was typed; run the command again, or name a file in --recovery-key-file: %w", err)
		}
		if _, err = sealed.ParseKey(line); err == nil {
			return line, nil
		}
		a.Screen.Notef("%s", protocol.AsError(err).Detail)
	}
}

func readKeyText(r io.Reader) (string, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxRecoveryKeyFile))
	if err != nil {
		return "", protocol.Errorf(protocol.InvalidArgument, "--recovery-key-file: %w", err)
	}
	return textfile.Decode(text), nil
}

// JoinRootKeyHelp is printed after a suggested command for joining the cluster, if that command includes
// --root-key-file.
const JoinRootKeyHelp = "The cluster is encrypted. `ashlar root-key new FILE` makes a root key on the new machine."

// RootKeyHelp is the advice on keeping a safe copy of the master key for encryption at rest.
const RootKeyHelp = "Keep a copy of the root key away from this machine, and never on a data disk or in Ashlar itself.\n" +
	"If both the root key and the cluster's recovery key are lost, nobody can read the disks."
