package serve

import (
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol/trust"
)

// bindEncryption adds the flags of a server for encryption at rest.
func bindEncryption(f *pflag.FlagSet, root *atrest.Settings, declared *bool) {
	f.StringVar(&root.File, "root-key-file", "", "`file` with the root key, from ashlar root-key new; new folders are then encrypted")
	f.StringVar(&root.Command, "root-key-command", "", "`command` that prints the root key; it runs without a shell, and is retried until it succeeds")
	f.StringVar(&root.OldFile, "old-root-key-file", "", "`file` with the previous root key; one start with both keys rotates it")
	f.BoolVar(declared, "disks-are-encrypted", false, "declare that the system encrypts the disks, as with LUKS or ZFS; Ashlar cannot check this")
}

// bindServerTLS adds the flags for the certificate of a server. They replace the flags with the same
// names that all commands have, because those are for clients, whose certificates have other roles.
func bindServerTLS(f *pflag.FlagSet, files *trust.Files, role trust.Roles) {
	app.BindTLS(f, files, "`file` with this server's certificate, of the role "+role.String()+"; with TLS, it may listen beyond loopback")
}
