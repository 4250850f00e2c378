package bucket

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// parsePolicyFlag reads --policy. The metaservers check the policy.
func parsePolicyFlag(value string, change *client.BucketChange) error {
	text, err := apply.ReadPolicy(value)
	if change.Settings == nil {
		change.Settings = &client.Settings{}
	}
	*change.Settings = append(*change.Settings, client.PolicySetting(text))
	return err
}

// warnOfBucketPolicy prints the warnings of the policy that a change stores.
func warnOfBucketPolicy(a *app.App, bucket string, change client.BucketChange) {
	if s, found := (client.Bucket{Settings: change.Settings}).Setting(pb.SettingKind_SETTING_KIND_POLICY); found {
		a.Screen.Warn(apply.WarnOfBucketPolicy(string(s.Value), bucket)...)
	}
}

func bucketPolicyCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "policy BUCKET", Short: "Print the policy of a bucket", Args: cobra.ExactArgs(1),
		Long:    "policy prints the bucket policy as it was stored. `ashlar bucket set --policy` replaces or removes it.",
		Example: "  ashlar bucket policy docs > docs.json",
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error {
			text, err := c.BucketPolicy(ctx, bucket)
			if err == nil && text == "" {
				err = protocol.Errorf(protocol.NotFound, "bucket %s has no policy; `ashlar bucket set %[1]s --policy FILE` sets one",
					bucket)
			}
			if err == nil {
				cmdutil.PrintPolicy(a, text)
			}
			return err
		}),
	}
}
