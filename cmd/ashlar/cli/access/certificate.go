package access

import (
	"context"
	"crypto/x509"
	"encoding/pem"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// CertificateCommand makes `ashlar certificate`.
func CertificateCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{Use: "certificate", Short: "Manage certificates and the certificate authority (CA)"}
	cmd.AddCommand(certificateCACommand(a), certificateRevokeCommand(a), replaceAuthorityCommand(a))
	return cmd
}

func certificateRevokeCommand(a *app.App) *cobra.Command {
	var force bool
	var node string
	cmd := &cobra.Command{
		Use: "revoke (ID | FILE | --node N)", Short: "Revoke a stolen certificate permanently", Args: cobra.MaximumNArgs(1),
		Long: "revoke invalidates a certificate, also on open connections. All servers refuse it some seconds later,\n" +
			"and clients that are in use about half a minute later.\n\n" +
			"Name its file, or its id: `ashlar audit` shows the ids of the certificates that have changed something,\n" +
			"and metaservers log the id of each certificate that they issue. This also revokes all certificates that were\n" +
			"renewed from it, and the join tokens that its holder has made.\n\n" +
			"With --node, a running blockserver first gets a new certificate, so it goes on serving. Otherwise, start\n" +
			"it with --join and a new --token. It keeps its blocks. A metaserver makes itself a new one. But an\n" +
			"attacker with a copy of its folder can make new certificates too, so replace the CA then.",
		Example: "  ashlar certificate revoke 0123456789abcdef0123456789abcdef\n  ashlar certificate revoke backup.pem\n  ashlar certificate revoke --node 4",
		RunE: func(cmd *cobra.Command, args []string) error {
			if hasNode := cmd.Flags().Changed("node"); hasNode == (len(args) == 1) {
				return protocol.Errorf(protocol.InvalidArgument, "name either the id or file of a certificate, or --node N")
			}
			if len(args) == 0 {
				return revokeCertificateOfNode(cmd.Context(), a, node)
			}
			id, err := findCertificate(args[0])
			if err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				if _, notID := protocol.ParseID(args[0]); notID == nil && !force {
					if err := checkCertificateKnown(cmd.Context(), c, id); err != nil {
						return err
					}
				}
				if err := admin.New(c).RevokeCertificate(cmd.Context(), id); err != nil {
					return err
				}
				a.Screen.Notef("revoked certificate %s; to keep a blockserver that used it, restart that server with --join and a new --token, from `ashlar token create --role block`", id)
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "revoke an id that the audit log does not have")
	cmd.Flags().StringVar(&node, "node", "", "`number`, address or machine of a running blockserver, which gets a new certificate")
	return cmd
}

func revokeCertificateOfNode(ctx context.Context, a *app.App, name string) error {
	node, err := fleet.FindNode(ctx, a, name)
	if err != nil {
		return err
	}
	return fleet.WithClient(ctx, a, func(ctx context.Context, c fleet.Client) error { return c.RevokeCertificate(ctx, node, protocol.ID{}) })
}

// checkCertificateKnown refuses an id that may be mistyped, because the stolen certificate would stay valid. The cluster
// has no list of its certificates, so the audit log decides.
func checkCertificateKnown(ctx context.Context, c *client.Client, id protocol.ID) error {
	for _, err := range c.Audit(ctx, client.AuditFilter{Who: id.String()}) {
		return err
	}
	return protocol.Errorf(protocol.NotFound,
		"the audit log has no certificate %s, so nothing was revoked; check the id, or name the certificate's file. If the id is right, add --force", id)
}

// findCertificate returns the id of a certificate, which is named by its id or its file.
func findCertificate(name string) (protocol.ID, error) {
	if id, err := protocol.ParseID(name); err == nil {
		return id, nil
	}
	text, err := textfile.Read(name)
	if err != nil {
		return protocol.ID{}, protocol.Errorf(protocol.InvalidArgument,
			"%s is neither a certificate id (32 digits, as `ashlar audit` shows it) nor a readable file: %w", protocol.Quote(name), err)
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return protocol.ID{}, protocol.Errorf(protocol.InvalidArgument, "%s has a certificate that cannot be parsed; give its id instead: %w",
				protocol.Quote(name), err)
		}
		if cert.IsCA {
			return protocol.ID{}, protocol.Errorf(protocol.InvalidArgument,
				"%s is the certificate of a CA, which cannot be revoked; name that of a client or server, or replace the CA with `ashlar certificate replace-authority`",
				protocol.Quote(name))
		}
		return trust.IDOf(cert), nil
	}
	return protocol.ID{}, protocol.Errorf(protocol.InvalidArgument, "%s has no certificate in PEM format; name a certificate file, or the certificate's id",
		protocol.Quote(name))
}
