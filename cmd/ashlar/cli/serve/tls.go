package serve

import (
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/protocol/trust"
)

// bindServerTLS adds the flags for the certificate of a server. They replace the flags with the same
// names that all commands have, because those are for clients, whose certificates have other roles.
func bindServerTLS(f *pflag.FlagSet, files *trust.Files, role trust.Roles) {
	app.BindTLS(f, files, "`file` with this server's certificate, of the role "+role.String()+"; with TLS, it may listen beyond loopback")
}
