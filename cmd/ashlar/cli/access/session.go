package access

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// SessionCommand makes `ashlar session`.
func SessionCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "session", Short: "Revoke temporary credentials and sign-ins",
		Long: "An STS session is a set of temporary credentials from STS, or a sign-in to the console at a provider.\n" +
			"Sessions are not stored, so they cannot be listed. The audit log and the gateway's access log name them.",
	}
	cmd.AddCommand(sessionRevokeCommand(a))
	return cmd
}

func sessionRevokeCommand(a *app.App) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "revoke NAME | --all", Short: "Revoke the STS sessions of a user, a role or a provider", Args: cobra.MaximumNArgs(1),
		Long: "revoke invalidates existing STS sessions. Afterwards no write is accepted with their credentials. NAME\n" +
			"is user/NAME, role/NAME or provider/NAME, or the name alone if only one of them has it.\n\n" +
			"Keys stay valid, and new sessions can begin. To prevent that, use `ashlar user set NAME --disabled`, or the\n" +
			"same for a role or a provider. The sessions of a key end when it is rotated or revoked.\n\n" +
			"For a user, it also ends console sign-ins, and the sessions of roles assumed with a provider's token, and it\n" +
			"lists the user's keys and those that the user has made for others.",
		Example: "  ashlar session revoke role/ci\n  ashlar session revoke --all",
	}
	cmd.Flags().BoolVar(&all, "all", false, "revoke all STS sessions and console sign-ins, of all owners")
	d := &dismissal{a: a, withOwn: true}
	d.bind(cmd, "also revoke the user's keys, and those that the user has made for others")
	return runForOwner(a, cmd, func(owner string, args []string) error {
		switch {
		case all == (len(args) > 0):
			return protocol.Errorf(protocol.InvalidArgument, "name a user, a role or a provider, or give --all")
		case all && owner != "":
			return protocol.Errorf(protocol.InvalidArgument, "--all ends the sessions of all owners; leave out --owner, or name a user, a role or a provider")
		}
		return cmdutil.WithAdmin(cmd.Context(), a, func(ctx context.Context, c *admin.Client) (err error) {
			var x *pb.Identity
			q, whose := &pb.SessionsRevokeRequest{All: all}, "all"
			if !all {
				x, err = identitysetting.FindSessionHolder(ctx, c, owner, args[0])
				if err != nil {
					return err
				}
				q.Identity, whose = identities.Ref(x), identities.KindName(x.GetKind())+"/"+x.GetName()
			}
			if d.revokes && x.GetKind() != identities.User {
				return protocol.Errorf(protocol.InvalidArgument, "--revoke-keys is only for a user; nothing was revoked")
			}
			switch err := c.RevokeSessions(ctx, q); {
			case err != nil:
				return err
			case !a.Screen.JSON:
				a.Screen.Notef("revoked sessions: %s", text.SafeName(whose))
			}
			left, err := d.run(ctx, c, x)
			return cmp.Or(err, printIfJSON(a, struct {
				Revoked string `json:"revoked"`
				leftKeys
			}{whose, left}))
		})
	})
}

func pauseKeysCommand(a *app.App) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "pause-keys [TIME]", Short: "Show or set how long self-service keys work after their user's last sign-in", Args: cobra.MaximumNArgs(1),
		Long: "Keys that people have made in the console pause when they have not signed in for this time, and resume\n" +
			"with the next sign-in. So access ends for those who have left. The time applies to all providers.",
		Example: "  ashlar provider pause-keys\n  ashlar provider pause-keys 7d",
		RunE: func(cmd *cobra.Command, args []string) error {
			a.Screen.JSON = a.Screen.JSON || asJSON
			q := &pb.IdentitySettingsRequest{}
			if len(args) > 0 {
				ms, err := parseKeyTime("TIME", args[0])
				if q.PauseKeysAfterMs = &ms; err != nil {
					return err
				}
			}
			resp, err := cmdutil.CallAdmin(cmd.Context(), a, func(c *admin.Client) (*pb.IdentitySettingsAnswer, error) {
				return c.IdentitySettings(cmd.Context(), q)
			})
			if err != nil {
				return err
			}
			return a.Screen.PrintResult(map[string]uint64{"pause_keys_after_ms": resp.GetPauseKeysAfterMs()},
				"people's own keys pause %s after their last sign-in\n", text.Duration(time.Duration(resp.GetPauseKeysAfterMs())*time.Millisecond))
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "the same as -o json")
	return cmd
}
