package access

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol/trust"
)

// TokenCommand makes `ashlar token`.
func TokenCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Create, list and revoke join tokens",
		Long: "With a join token, a server or a person gets a certificate of one role from a cluster that makes its\n" +
			"own certificates. A token is valid for a limited time and number of uses.",
	}
	cmd.AddCommand(tokenCreateCommand(a), tokenListCommand(a), tokenRevokeCommand(a))
	return cmd
}

func tokenCreateCommand(a *app.App) *cobra.Command {
	var (
		q          admin.NewToken
		valid      time.Duration
		forMachine bool
	)
	cmd := &cobra.Command{
		Use: "create", Short: "Create a join token", Args: cobra.NoArgs,
		Long: "create prints a new join token. The cluster does not store its text, so copy it now. Give it only to\n" +
			"those who may have the role:\n\n" +
			"  block    blockservers\n" +
			"  meta     metaservers; they get the key of the cluster's CA\n" +
			"  gateway  S3 gateways; each gets an access key with only the grant gateway\n" +
			"  admin    operators, who may change the cluster\n" +
			"  client   programs and people that read and write objects\n" +
			"  metrics  Prometheus, which may only read metrics",
		Example: "  ashlar token create --machine\n  ashlar token create --role block --uses 3 --valid 1h",
		RunE: func(cmd *cobra.Command, _ []string) error {
			q.KeepMs = uint64(max(valid, 0).Milliseconds())
			if forMachine {
				q.Role = trust.Admin.String()
			}
			return a.WithLeader(cmd.Context(), func(ctx context.Context, c *admin.Client, addr string) error {
				hello, err := c.Hello(ctx, addr)
				if err != nil {
					return err
				}
				t, err := c.CreateToken(ctx, addr, q)
				if err != nil {
					return err
				}
				if a.Screen.JSON {
					return a.Screen.PrintJSON(t)
				}
				if !forMachine {
					a.Screen.Printf("%s\n", t.Token)
					return nil
				}
				a.Screen.Printf("%s\n", server.JoinLine(ports.Shorten(addr), t.Token, hello.Encrypted))
				if hello.Encrypted {
					a.Screen.Notef("%s", cmdutil.JoinRootKeyHelp)
				}
				if host, _, _ := net.SplitHostPort(addr); net.ParseIP(host).IsLoopback() {
					a.Screen.Notef("ashlar: warning: other machines cannot reach %s; start this one with --listen HOST first", host)
				}
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&q.Role, "role", trust.Block.String(), "`role` of those who use it: block, meta, gateway, admin, client or metrics")
	cmd.Flags().BoolVar(&forMachine, "machine", false, "print the command that adds a machine; its token has the role admin")
	cmd.MarkFlagsMutuallyExclusive("role", "machine")
	cmd.Flags().Uint32Var(&q.Uses, "uses", 1, "`number` of times that it can be used")
	cmd.Flags().DurationVar(&valid, "valid", metaserver.InvitationTime, "`time` until it expires")
	return cmd
}

func tokenListCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the join tokens", Args: cobra.NoArgs,
		Long:    "list shows the join tokens that were created, without their secrets.",
		Example: "  ashlar token list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.WithLeader(cmd.Context(), func(ctx context.Context, c *admin.Client, addr string) error {
				t, err := c.ListTokens(ctx, addr)
				if err != nil {
					return err
				}
				rows := [][]string{{"ID", "ROLE", "USED", "VALID UNTIL"}}
				for _, one := range t.Tokens {
					used := strconv.Itoa(one.Used) + " of " + strconv.Itoa(int(one.Uses))
					rows = append(rows, []string{one.ID, one.Role, used, text.Time(one.Until.Local())})
				}
				return a.Screen.PrintResultTable(t.Tokens, rows)
			})
		},
	}
}

func tokenRevokeCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "revoke ID", Short: "Revoke a join token", Args: cobra.ExactArgs(1),
		Long: "revoke invalidates a join token. Certificates that were issued for it stay valid. `ashlar node remove`\n" +
			"revokes those of a blockserver.",
		Example: "  ashlar token revoke 0123456789abcdef",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.WithLeader(cmd.Context(), func(ctx context.Context, c *admin.Client, addr string) error {
				if err := c.RevokeToken(ctx, addr, args[0]); err != nil {
					return err
				}
				a.Screen.Notef("revoked join token %s", args[0])
				return nil
			})
		},
	}
}
