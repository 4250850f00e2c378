// Package s3client finds what a command needs to act as an S3 client of its own cluster: the URL of a gateway, the CAs
// to trust, and an access key. The variables of the AWS CLI take precedence over what the cluster reports.
package s3client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text/textfile"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// ListGateways is report.ListGateways for a command that has no client at hand.
func ListGateways(ctx context.Context, a *app.App) report.Gateways {
	ctx, cancel := context.WithTimeout(ctx, report.GatewaysTimeout)
	defer cancel()
	c, err := a.OpenClient(ctx)
	if err != nil {
		return nil
	}
	defer c.Close()
	return report.ListGateways(ctx, c)
}

// FindURL returns the URL at which this machine reaches a gateway of the cluster, or "".
func FindURL(ctx context.Context, a *app.App) string {
	return ListGateways(ctx, a).FindS3URL(a.IsBesideServers())
}

// FindGateway returns the URL of S3 and a client for it. The URL is given, or in AWS_ENDPOINT_URL, or what the cluster
// reports, or else "". For a URL from the cluster, the client also trusts the cluster's CA.
func FindGateway(ctx context.Context, a *app.App, given string) (string, *http.Client, error) {
	trusting, err := ReadCABundle(a)
	if err != nil {
		return "", nil, err
	}
	fromEnv, _ := a.Env("AWS_ENDPOINT_URL")
	if named := cmp.Or(given, fromEnv); named != "" {
		return named, newTrustingClient(trusting), nil
	}
	login, err := a.Trust()
	if err != nil {
		return "", nil, err
	}
	if trusting == nil {
		system, _ := x509.SystemCertPool() // The cluster's CA works without them.
		trusting = &tls.Config{RootCAs: cmp.Or(system, x509.NewCertPool()), MinVersion: tls.VersionTLS12}
	}
	if login != nil {
		for _, root := range trust.Roots(login.Authorities()) {
			trusting.RootCAs.AddCert(root)
		}
	}
	return FindURL(ctx, a), newTrustingClient(trusting), nil
}

func newTrustingClient(trusting *tls.Config) *http.Client {
	if trusting == nil {
		return http.DefaultClient
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = trusting
	return &http.Client{Transport: transport}
}

// ReadCABundle returns a TLS configuration that trusts the CAs in the file AWS_CA_BUNDLE, or nil if that variable is
// not set.
func ReadCABundle(a *app.App) (*tls.Config, error) {
	file, _ := a.Env("AWS_CA_BUNDLE")
	if file == "" {
		return nil, nil
	}
	text, err := textfile.Read(file)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "AWS_CA_BUNDLE: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"AWS_CA_BUNDLE: %s has no certificate in PEM format; `ashlar certificate ca` prints that of the cluster", file)
	}
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, nil
}

// FindKey returns the key that this user has for S3, and its session token if it is temporary.
func FindKey(a *app.App) (s3.OneKey, string, error) {
	key, err := a.Key()
	if err != nil {
		return s3.OneKey{}, "", err
	}
	if key.ID != "" {
		return s3.OneKey{ID: key.ID, Secret: key.SecretText()}, string(key.Token), nil
	}
	id, _ := a.Env("AWS_ACCESS_KEY_ID")
	secret, _ := a.Env("AWS_SECRET_ACCESS_KEY")
	if id == "" || secret == "" {
		return s3.OneKey{}, "", protocol.Errorf(protocol.InvalidArgument,
			"there is no access key to sign with; name one with --use-key, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. "+
				"`ashlar key create --allow read:BUCKET --save FILE` makes one")
	}
	token, _ := a.Env("AWS_SESSION_TOKEN")
	return s3.OneKey{ID: id, Secret: secret}, token, nil
}
