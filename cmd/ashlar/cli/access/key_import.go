package access

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func keyImportCommand(a *app.App) *cobra.Command {
	var rights keyRights
	var fromEnv, replace bool
	cmd := &cobra.Command{
		Use:   "import FILE --allow VERBS:PLACE",
		Short: "Add a key with the id and the secret that a program already has",
		Long: "import adds an access key from another store, such as AWS or MinIO, so that its programs need no new one.\n" +
			"--allow, --policy and --owner say what it may do, as for `ashlar key create`. A key that exists keeps its\n" +
			"owner and its policy unless you give others.\n\n" +
			"FILE is an AWS credentials file, a .env file, the configuration of rclone or s3cmd, or one line ID:SECRET.\n" +
			"FILE - is standard input. With --from-env there is no FILE: the key is in AWS_ACCESS_KEY_ID and\n" +
			"AWS_SECRET_ACCESS_KEY. The secret is never an argument, because other users can see those.\n\n" +
			"The import is idempotent. If the key exists with another secret or other grants, or was\n" +
			"revoked, import fails unless you give --replace.",
		Example: "  ashlar key import ~/.aws/credentials --name app --allow all:photos\n" +
			"  ashlar key import --from-env --allow all:*\n  ashlar key import - --allow read,list:docs --replace < app.env",
		Args: cobra.ArbitraryArgs, // cmdutil.ReadImportedKey checks the arguments without printing them.
		RunE: func(cmd *cobra.Command, args []string) error {
			q, err := rights.parseNew(a, cmd)
			if err != nil {
				return err
			}
			key, err := cmdutil.ReadImportedKey(a, args, fromEnv)
			if err == nil {
				_, err = access.NewKey(key.ID, key.Secret)
			}
			if err != nil {
				return err
			}
			q.Id, q.Secret, q.Replace = key.ID, key.Secret, replace
			return withGrants(cmd, a, q.Grants, func(ctx context.Context, c *admin.Client) error { return importKey(ctx, a, c, q) })
		},
	}
	rights.bind(cmd)
	cmd.Flags().BoolVar(&fromEnv, "from-env", false, "take the key from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	cmd.Flags().BoolVar(&replace, "replace", false, "replace the secret, name, grants and expiry of a key with this id, also if it was revoked")
	return cmd
}

func importKey(ctx context.Context, a *app.App, c *admin.Client, q *pb.KeyImportRequest) error {
	resp, err := c.ImportKey(ctx, q)
	switch {
	case protocol.KindOf(err) == protocol.PreconditionFailed && !q.GetReplace():
		return app.WithHint(err, "nothing was changed; to replace the key, add --replace")
	case err != nil:
		return err
	case !resp.GetChanged():
		a.Screen.Notef("the key is imported already; nothing was changed")
	default:
		noteDroppedGrants(a, resp)
		a.Screen.Warn(apply.WarnOfSecret(q.GetId(), q.GetSecret()))
	}
	return printKey(a, report.KeyOf(resp.GetKey(), ""))
}
