package object

import (
	"context"
	"net"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/s3client"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// shareTimeout is the timeout of the request to the gateway.
const shareTimeout = 30 * time.Second

// ShareCommand makes presigned URLs.
func ShareCommand(a *app.App) *cobra.Command {
	var gateway string
	var valid time.Duration
	cmd := &cobra.Command{
		Use:   "share BUCKET/KEY",
		Short: "Print a presigned URL, with which anybody can read an object",
		Long: "share prints a presigned URL of an object. Everybody who has it can read the object for some time,\n" +
			"without a key, for example with curl or a browser. The URL leads to an S3 gateway, which must run\n" +
			"as long as the URL is used.\n\n" +
			"share signs the URL with the key in --use-key, or with the one that S3 clients use: AWS_ACCESS_KEY_ID\n" +
			"and AWS_SECRET_ACCESS_KEY. It trusts the CAs in the file AWS_CA_BUNDLE. To invalidate a URL early,\n" +
			"rename the object. Revoking or rotating the key does that too, but stops all programs that use it. With\n" +
			"temporary credentials (AWS_SESSION_TOKEN), the URL also expires with their STS session.",
		Example: "  ashlar share docs/report.pdf\n  ashlar share docs/report.pdf --for 7d --gateway https://s3.example.com --use-key app.key",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := location.ParseObject(args[0])
			if err != nil {
				return err
			}
			gateway, trusting, err := s3client.FindGateway(cmd.Context(), a, gateway)
			if err != nil {
				return err
			}
			if gateway == "" {
				return protocol.Errorf(protocol.InvalidArgument,
					"the cluster knows no S3 gateway that this machine reaches; name one with --gateway or AWS_ENDPOINT_URL, such as https://HOST:7480")
			}
			key, token, err := s3client.FindKey(a)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), shareTimeout)
			defer cancel()
			link, err := s3.ShareTemporary(ctx, trusting, gateway, key, token, o.Bucket, o.Key, valid)
			if protocol.KindOf(err) == protocol.Unavailable {
				err = app.WithHint(err,
					"check that a gateway runs at this address (`ashlar s3` or `ashlar dev`), and that this machine trusts its certificate, or name a file with its CA in AWS_CA_BUNDLE")
			}
			if err != nil {
				return err
			}
			if u, err := url.Parse(link); err == nil && hostport.IsLoopback(net.JoinHostPort(u.Hostname(), "0")) {
				a.Screen.Notef("only this machine reaches %s; for others, name the public URL of S3 with --gateway", u.Host)
			}
			if access.IsSessionID(key.ID) {
				a.Screen.Notef("the key is temporary, so the URL ends with its session, even before --for is over")
			}
			if a.Screen.JSON {
				return a.Screen.PrintJSON(map[string]string{"url": link})
			}
			a.Screen.Printf("%s\n", link)
			return nil
		},
	}
	cmd.Flags().DurationVar(&valid, "for", time.Hour, "`time` for which the URL is valid, at most 7d")
	cmd.Flags().StringVar(&gateway, "gateway", "", "`URL` of the gateway, as others reach it (default: that in AWS_ENDPOINT_URL, or the one that the cluster knows)")
	return cmd
}
