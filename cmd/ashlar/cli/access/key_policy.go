package access

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// policyFiles collects the values of a key's repeatable --policy flag. Values are not split at commas, because an
// environment variable may hold literal JSON.
type policyFiles []string

func (f *policyFiles) Set(value string) error { *f = append(*f, value); return nil }
func (f *policyFiles) String() string         { return strings.Join(*f, ",") }
func (f *policyFiles) Type() string           { return "string" }

// readKeyPolicy merges the files into one policy, and prints its warnings. It returns "" if there is no policy.
func readKeyPolicy(a *app.App, files policyFiles) (string, error) {
	texts, err := readPolicies(files)
	if err != nil || texts == nil {
		return "", err
	}
	text := texts[0]
	if len(texts) > 1 {
		if text, err = access.JoinKeyPolicies(texts, false); err != nil {
			return "", err
		}
	}
	policy, err := access.ParseKeyPolicy(text)
	if err == nil {
		err = policy.Check()
	}
	if err == nil {
		a.Screen.Warn(apply.WarnOfKeyPolicy(policy)...)
	}
	return string(text), err
}

func readPolicies(files []string) (texts [][]byte, err error) {
	for _, file := range files {
		switch text, err := apply.ReadPolicy(file); {
		case err != nil:
			return nil, protocol.Errorf(protocol.InvalidArgument, "--policy must be %w", err)
		case text != "":
			texts = append(texts, []byte(text))
		case len(files) > 1:
			return nil, protocol.Errorf(protocol.InvalidArgument, "the policy none cannot be combined with other policies; give either none or policy files")
		}
	}
	return texts, nil
}

func keyTranslateCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "translate FILE...", Short: "Convert MinIO policies into one policy with the same meaning here", Args: cobra.MinimumNArgs(1),
		Long: "Policies have Amazon's meaning here. In MinIO, the resource BUCKET/* also covers the bucket itself, and\n" +
			"actions such as s3:GetObject also cover old versions. translate adds the statements needed for the same\n" +
			"effect, and joins the files into one policy. It also reads the output of `mc admin policy info`. It\n" +
			"needs no cluster.",
		Example: "  mc admin policy info old app > app.json\n  ashlar key translate app.json > policy.json\n  ashlar key import app.env --policy policy.json",
		RunE: func(_ *cobra.Command, files []string) error {
			texts, err := readPolicies(files)
			if err != nil {
				return err
			}
			text, err := access.JoinKeyPolicies(texts, true)
			if err == nil {
				cmdutil.PrintPolicy(a, string(text))
			}
			return err
		},
	}
}
