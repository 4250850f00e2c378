package cluster

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol"
)

// healthTimeout bounds a health check.
const healthTimeout = 5 * time.Second

// HealthCommand returns `ashlar health`.
func HealthCommand(a *app.App) *cobra.Command {
	var address string
	var live bool
	cmd := &cobra.Command{
		Use: "health", Short: "Check that the server on this machine is ready, for containers", Args: cobra.NoArgs,
		Long: "health exits with 0 if `ashlar server` or `ashlar s3` on this machine can serve S3 requests, and else\n" +
			"with 1. It needs no login, key or certificate. It finds the port in the environment and the\n" +
			"configuration file of the server, but cannot see the server's flags.\n\n" +
			"It requests /minio/health/ready, or with --live /minio/health/live. The S3 port serves both over plain\n" +
			"HTTP, even if it requires HTTPS for all else. `ashlar doctor` checks the whole cluster.",
		Example: "  ashlar health\n  ashlar health --live --address 127.0.0.1:9000",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if address == "" {
				if address, err = findLocalGateway(cmd, a); err != nil {
					return err
				}
			}
			state := "ready"
			if live {
				state = "live"
			}
			if err := checkHealth(cmd.Context(), address, state); err != nil {
				// Docker health checks must fail with exit code 1, so return an untyped error, which maps to that code.
				return errors.New(address + " is not " + state + ": " + protocol.AsError(err).Detail)
			}
			return a.Screen.PrintResult(map[string]string{"address": address, "state": state}, "%s is %s\n", address, state)
		},
	}
	cmd.Flags().StringVar(&address, "address", "", "`address` of the S3 port (default: that of the server's settings, or 127.0.0.1:7480)")
	cmd.Flags().BoolVar(&live, "live", false, "check only that the process responds, even if it waits for its cluster")
	return cmd
}

// findLocalGateway returns the local S3 address from the settings of `ashlar server`, or else from those of `ashlar
// s3`.
func findLocalGateway(cmd *cobra.Command, a *app.App) (string, error) {
	all, err := config.ResolveAll(cmd, a.Places())
	if err != nil {
		return "", err
	}
	given := map[string]string{}
	for _, s := range all {
		if !strings.HasPrefix(s.Source, "default") {
			given[s.Key] = s.Value
		}
	}
	host, port := "", strconv.Itoa(ports.DefaultBase+ports.S3)
	base, noBase := strconv.Atoi(given["server.base-port"])
	switch {
	case given["server.s3-listen"] != "":
		host, port, err = net.SplitHostPort(given["server.s3-listen"])
	case noBase == nil:
		host, port = given["server.listen"], strconv.Itoa(base+ports.S3)
	case given["server.listen"] != "":
		host = given["server.listen"]
	case given["s3.listen"] != "":
		if hostport.Host(given["s3.listen"]) == given["s3.listen"] {
			return net.JoinHostPort(given["s3.listen"], port), nil
		}
		host, port, err = net.SplitHostPort(given["s3.listen"])
		if host != "" && !net.ParseIP(host).IsUnspecified() {
			return given["s3.listen"], nil
		}
	}
	if err != nil {
		return "", protocol.Errorf(protocol.InvalidArgument,
			"the server's settings have an invalid address for the S3 port; correct it, or give --address: %w", err)
	}
	// `ashlar server` always listens on loopback too. Using that address keeps the check independent of DNS.
	if !net.ParseIP(host).IsLoopback() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port), nil
}

func checkHealth(ctx context.Context, address, state string) error {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/minio/health/"+state, nil)
	if err != nil {
		return err
	}
	// Not the default transport: it would follow HTTP_PROXY.
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "%w; start the server, or name its S3 port with --address", err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return protocol.Errorf(protocol.Unavailable, "it responds with %s; its log and `ashlar status` say why", protocol.Quote(resp.Status))
	}
	return nil
}
