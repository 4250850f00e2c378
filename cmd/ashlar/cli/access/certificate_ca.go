package access

import (
	"context"
	"encoding/pem"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// caTimeout bounds the request for the CA certificates. The stored login file has a copy to fall back on.
const caTimeout = 10 * time.Second

func certificateCACommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "ca", Short: "Print the CA certificate, for S3 clients", Args: cobra.NoArgs,
		Long: "ca prints the certificate of the cluster's certificate authority (CA), in PEM. It is public. S3 clients\n" +
			"need it to verify the HTTPS certificate of `ashlar server`. If the cluster does not respond, ca prints the\n" +
			"certificate from your login.\n\n" +
			"During `ashlar certificate replace-authority --keep-old` it prints both the new and the old CA. Give that\n" +
			"file to all S3 clients before you finish the replacement.",
		Example: "  ashlar certificate ca > ashlar-ca.pem\n  AWS_CA_BUNDLE=ashlar-ca.pem aws s3 ls",
		RunE: func(cmd *cobra.Command, _ []string) error {
			authorities, err := findAuthorities(cmd.Context(), a)
			if err != nil {
				return err
			}
			var text []byte
			for _, der := range authorities {
				text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
			}
			return a.Screen.PrintResult(map[string]string{"pem": string(text)}, "%s", text)
		},
	}
}

// findAuthorities returns the CA certificates in DER. It asks the cluster first, because a stored login file that was
// not used for a while may lack a newly added CA.
func findAuthorities(ctx context.Context, a *app.App) (authorities [][]byte, err error) {
	source, err := a.Trust()
	if err != nil {
		return nil, err
	}
	if source == nil {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"there is no login, so the CA is unknown; run this as the user of `ashlar server` on its machine, or after `ashlar login`. A cluster without TLS has no CA")
	}
	asking, cancel := context.WithTimeout(ctx, caTimeout)
	defer cancel()
	resp, err := cmdutil.CallAdmin(asking, a, func(c *admin.Client) (*pb.CertificateHttpsAnswer, error) {
		return c.HTTPSCertificate(asking, &pb.CertificateHttpsRequest{})
	})
	switch {
	case err == nil:
		return resp.GetAuthorities(), nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case protocol.KindOf(err) != protocol.Unsupported:
		a.Screen.Notef("ashlar: warning: this is the CA in %s; the cluster has not confirmed it: %s", a.TLS.CA, protocol.AsError(err).Detail)
	}
	for _, root := range trust.Roots(source.Authorities()) {
		authorities = append(authorities, root.Raw)
	}
	return authorities, nil
}
