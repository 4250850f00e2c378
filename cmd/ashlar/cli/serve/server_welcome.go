package serve

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// serverStarted is the JSON that `ashlar server` prints when it is ready. A secret is printed only once.
type serverStarted struct {
	Endpoint     string         `json:"endpoint"`
	Console      string         `json:"console,omitempty"`
	Websites     string         `json:"websites,omitempty"`
	Cluster      string         `json:"cluster"`
	Machine      string         `json:"machine"`
	Disks        []string       `json:"disks"`
	MetadataDirs []string       `json:"metadata_dirs,omitempty"`
	Endpoints    []string       `json:"endpoints"`
	AccessKey    string         `json:"access_key,omitempty"`
	SecretKey    string         `json:"secret_key,omitempty"`
	RecoveryKey  string         `json:"recovery_key,omitempty"`
	Keys         []apply.Secret `json:"keys,omitempty"`
	RootKey      string         `json:"root_key_name,omitempty"`
	Join         string         `json:"join,omitempty"`
	Token        string         `json:"token,omitempty"`
}

// caLines must come before the lines of formatClientLines, whose last one is a request.
const caLines = "S3 clients need the certificate of the cluster's CA:\n\n  ashlar certificate ca > ashlar-ca.pem\n  export AWS_CA_BUNDLE=$PWD/ashlar-ca.pem\n\n"

// formatClientLines returns the commands that set up the AWS CLI, and make a bucket with it.
func formatClientLines(endpoint, region, id, secret string) string {
	return fmt.Sprintf("  export AWS_ENDPOINT_URL=%s AWS_REGION=%s\n  export AWS_ACCESS_KEY_ID=%s\n  export AWS_SECRET_ACCESS_KEY=%s\n  aws s3 mb s3://docs\n",
		endpoint, region, id, secret)
}

func printWelcome(a *app.App, out io.Writer, w server.Started, region string) error {
	if a.Screen.JSON {
		return json.NewEncoder(out).Encode(serverStarted{
			Endpoint: w.Endpoint, Console: w.Console, Websites: w.Websites, Cluster: w.Cluster.String(),
			Machine: w.Machine, Disks: w.Disks, Endpoints: w.Endpoints,
			AccessKey: w.AccessKey, SecretKey: w.SecretKey, RecoveryKey: w.RecoveryKey,
			RootKey: w.RootKey, Join: w.Join, Token: w.Token, Keys: w.CreatedKeys,
			MetadataDirs: w.MetadataDirs,
		})
	}
	b := &strings.Builder{}
	fmt.Fprintf(b, "\nAshlar serves S3 at %s\n\n  machine  %s\n  disks    %s\n  cluster  %s\n", w.Endpoint, w.Machine, strings.Join(w.Disks, " "), w.Cluster)
	if len(w.MetadataDirs) > 0 {
		fmt.Fprintf(b, "  metadata %s\n", strings.Join(w.MetadataDirs, " "))
	}
	if w.RootKey != "" {
		fmt.Fprintf(b, "  root key %s\n", w.RootKey)
	}
	if w.Console != "" {
		fmt.Fprintf(b, "  console  %s\n", w.Console)
	}
	if w.Websites != "" {
		fmt.Fprintf(b, "  websites %s\n", w.Websites)
	}
	b.WriteString("\n")
	if w.ConsoleLink != "" {
		b.WriteString(describeLink(w.ConsoleLink) + "\n")
	} else if w.Console != "" {
		b.WriteString(describeLinkCommand(w.Console))
	}
	if w.UsesClusterCA {
		b.WriteString(caLines)
	}
	if w.AccessKey != "" {
		fmt.Fprintf(b, "The first key may use all buckets. Its secret is shown only now; `ashlar key create` makes more.\n\n%s\n",
			formatClientLines(w.Endpoint, region, w.AccessKey, w.SecretKey))
	}
	if w.LacksKey {
		b.WriteString("No access key was made, because its secret would stay in this log. This makes one:\n\n  ashlar key create --name admin --allow 'all:*'\n\n")
	}
	for _, key := range w.CreatedKeys {
		if key.Secret == "" {
			fmt.Fprintf(b, "The secret of the key %s of --setup would stay in this log. This makes a new one:\n\n  ashlar key rotate %s\n\n",
				protocol.Quote(key.Name), key.ID)
			continue
		}
		fmt.Fprintf(b, "The key %s of --setup. Its secret is shown only now.\n\n  AWS_ACCESS_KEY_ID=%s\n  AWS_SECRET_ACCESS_KEY=%s\n\n",
			protocol.Quote(key.Name), key.ID, key.Secret)
	}
	if w.HasNewEncryptedDisk {
		fmt.Fprintf(b, "The new disks are encrypted, and every start needs their root key.\n%s\n\n", cmdutil.RootKeyHelp)
	}
	switch {
	case w.RecoveryKey != "":
		fmt.Fprintf(b, "The recovery key of this cluster, which is shown only now:\n\n  %s\n\n%s\n\n", w.RecoveryKey, cmdutil.RecoveryKeyHelp)
	case w.First && w.RootKey != "":
		b.WriteString("Only the root key opens the disks so far. No recovery key was made, because it would stay in this log: run `ashlar cluster recovery-key` now.\n\n")
	case w.First:
		b.WriteString("Backups need a recovery key to outlive this machine. None was made, because it would stay in this log: run `ashlar cluster recovery-key`.\n\n")
	}
	if w.Token != "" {
		fmt.Fprintf(b, "This adds a machine. The token is for one machine and %.0f hours; `ashlar token create --machine` makes another.\n\n  %s\n\n",
			metaserver.InvitationTime.Hours(), server.JoinLine(w.Join, w.Token, w.JoinNeedsRootKey))
		if w.JoinNeedsRootKey {
			b.WriteString(cmdutil.JoinRootKeyHelp + "\n\n")
		}
	} else if w.IsNewlyReachable {
		b.WriteString("`ashlar token create --machine` prints the command that adds a machine.\n\n")
	}
	if a.HasOtherLogin(w.Endpoints) {
		fmt.Fprintf(b, "`ashlar` commands use your login to another cluster. For this one, add --endpoints %s\n\n", w.Endpoints[0])
	}
	_, err := out.Write([]byte(b.String()))
	return err
}
