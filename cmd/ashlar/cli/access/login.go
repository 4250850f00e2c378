package access

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// LoginCommand returns `ashlar login`.
func LoginCommand(a *app.App) *cobra.Command {
	var token, role, dir, secretFile, save string
	var keys cmdutil.KeyFlags
	cmd := &cobra.Command{
		Use:   "login ADMIN-ADDRESS (--token TOKEN | --dir DIR | --cluster-secret-file FILE)",
		Short: "Log in to a cluster from another machine, with a join token",
		Long: "login gets a certificate from a metaserver and stores it in your configuration folder. All later\n" +
			"commands use it, and the cluster that it belongs to, unless --endpoints or --tls-cert name another.\n" +
			"It is valid for 30 days. Commands and programs that use it renew it automatically.\n\n" +
			"On the machine of a metaserver, you need no token: give --dir with the folder of that\n" +
			"metaserver, which only its user can read.\n\n" +
			"If the servers run with --peers, their shared secret can replace the token, as for a job in Kubernetes.\n" +
			"The address is then a list of hosts as in --peers, and the role is admin.",
		Example: "  ashlar login 10.0.0.1:7430 --token ashlar-join.…\n  ashlar login 10.0.0.1:7430 --dir /srv/meta\n" +
			"  ashlar login host1,host2,host3 --cluster-secret-file secret",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case token == "" && dir == "" && secretFile == "":
				return protocol.Errorf(protocol.InvalidArgument,
					"name a join token with --token, or with --dir the folder of a metaserver on this machine, or with --cluster-secret-file the secret of --peers")
			case role == trust.Metrics.String() && save == "":
				return protocol.Errorf(protocol.InvalidArgument, "a certificate with the role metrics is only for Prometheus; name a file for it with --save")
			case cmd.Flags().Changed("token"):
				dir, secretFile = "", "" // the environment may have them
			}
			if save != "-" {
				if err := a.CheckLoginPlace(save); err != nil {
					return err
				}
			}
			var f *join.File
			var err error
			switch {
			case secretFile != "":
				f, err = server.LoginWithSecret(cmd.Context(), args[0], role, secretFile)
			case dir != "":
				folder := metaserver.Folder{Dir: dir}
				if folder.Keys, err = keys.Load(cmd.Context(), a); err == nil {
					f, err = server.LoginWithFolder(cmd.Context(), args[0], role, folder)
				}
			default:
				f, err = server.LoginWithToken(cmd.Context(), args, token, role)
			}
			switch {
			case err != nil:
			case save == "-":
				return printLogin(a, f)
			case save != "":
				err = f.Save(save)
			default:
				err = a.SaveLogin(f)
			}
			if err != nil {
				return err
			}
			return a.Screen.PrintResult(map[string]any{"cluster": f.Cluster.String(), "endpoints": f.Servers.Client},
				"logged in to cluster %s\n", f.Cluster)
		},
	}
	cmd.Flags().StringVar(&token, "token", "", "join `token` of the role in --role")
	cmd.Flags().StringVar(&role, "role", trust.Admin.String(), "`role` in the certificate: admin, client or metrics; a token has to be for the same one")
	cmd.Flags().StringVar(&dir, "dir", "", "`folder` of a metaserver on this machine, instead of a token")
	cmd.Flags().StringVar(&save, "save", "", "store the certificate in this `file` instead, for Prometheus or `ashlar replicate --from-login`; - prints it")
	cmd.Flags().StringVar(&secretFile, "cluster-secret-file", "", "`file` with the secret of the servers' --peers, instead of a token")
	keys.Add(cmd)
	cmd.MarkFlagsMutuallyExclusive("token", "dir", "cluster-secret-file")
	return cmd
}

func printLogin(a *app.App, f *join.File) error {
	text, err := f.PEM()
	if err == nil {
		_, err = a.Out.Write(text)
	}
	return err
}

// LogoutCommand returns `ashlar logout`.
func LogoutCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "logout", Short: "Log out: delete the certificate that login has stored", Args: cobra.NoArgs,
		Long:    "logout deletes the certificate in your configuration folder. Copies of it stay valid, and can be\nrenewed. `ashlar certificate revoke` invalidates them. Without a login of your own, it deletes the one that\n`ashlar server` has left, until its next start.",
		Example: "  ashlar logout",
		RunE:    func(*cobra.Command, []string) error { return a.RemoveLogin() },
	}
}
