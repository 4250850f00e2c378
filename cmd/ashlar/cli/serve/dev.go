package serve

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/tryout"
	"github.com/ashlar/ashlar/protocol"
)

// defaultDevDir is where `ashlar dev` keeps its data. It is in the working directory, not hidden under the home
// directory, so that it is easy to find and remove.
const defaultDevDir = "ashlar-dev"

// DevCommand runs a whole cluster in this process.
func DevCommand(a *app.App) *cobra.Command {
	var d tryout.Dev
	d.Announce = func(c tryout.Cluster) error { return announceDev(a, d.Dir, c) }
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a test cluster of six servers in one process, without TLS",
		Long: "dev runs 3 metaservers and 3 blockservers in one process on this machine, with all data in one\n" +
			"folder. ^C stops them. The next start with the same folder continues with the same data.\n\n" +
			"It also serves S3 clients and the console, and prints a key for both. The key is kept in the folder, in s3.key.\n\n" +
			"With base port N it listens on N to N+2 (clients), N+8 (console), N+9 (S3), N+10 to N+12 (Raft),\n" +
			"N+20 to N+22 (blockservers) and N+30 to N+32 (admin).",
		Example: "  ashlar dev\n  ashlar dev --dir /tmp/try --base-port 9400",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return d.Run(cmd.Context(), a) },
	}
	cmd.Flags().StringVar(&d.Dir, "dir", defaultDevDir, "data `folder`")
	cmd.Flags().IntVar(&d.BasePort, "base-port", 7400, "first `port`")
	return cmd
}

func announceDev(a *app.App, dir string, p tryout.Cluster) (err error) {
	if p.Dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSONLine(p)
	}
	a.Screen.Printf("A cluster of %d metaservers and %d blockservers is up.\n\n", len(p.Endpoints), len(p.Blockservers))
	if err := a.Screen.PrintTable([][]string{
		{"  data", p.Dir},
		{"  cluster", p.Cluster},
		{"  metaservers", strings.Join(p.Endpoints, " ")},
		{"  blockservers", strings.Join(p.Blockservers, " ")},
		{"  admin", strings.Join(p.Admin, " ")},
	}); err != nil {
		return err
	}
	a.Screen.Printf("\nIn another terminal:\n\n")
	if !slices.Contains(p.Endpoints, "127.0.0.1:7400") { // the default of --endpoints
		a.Screen.Printf("  export ASHLAR_ENDPOINTS=%s\n", strings.Join(p.Endpoints, ","))
	}
	a.Screen.Printf("  ashlar put FILE docs/first\n  ashlar ls docs/\n  ashlar get docs/first -\n" +
		"  ashlar cp -r FOLDER docs/folder\n  ashlar status\n\n")
	if p.S3 != nil {
		a.Screen.Printf("S3 clients, such as aws, rclone and restic, see the same objects. For aws:\n\n"+
			"  export AWS_ENDPOINT_URL=%s AWS_REGION=%s AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s\n  aws s3 ls s3://docs\n\n",
			p.S3.Endpoint, s3.DefaultRegion, p.S3.AccessKey, p.S3.SecretKey)
	}
	if p.Console != "" {
		a.Screen.Printf("%s\n", describeLink(p.ConsoleLink))
	}
	a.Screen.Printf("^C stops the cluster; `ashlar dev` with the same folder starts it again.\n")
	return nil
}

// DemoCommand shows the main use of Ashlar.
func DemoCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "demo [DIR]",
		Short: "Copy a folder into a temporary cluster and back, and compare",
		Long: "demo starts a store as `ashlar server` does, with 3 temporary folders as its disks. It copies DIR\n" +
			"(default: this folder) into it twice, copies it back, and compares every file. Then it removes the store.",
		Example: "  ashlar demo\n  ashlar demo \"$(go env GOROOT)/src\"",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := filepath.Abs(append(args, ".")[0])
			if err != nil {
				return err
			}
			// Check the folder now, so that the user does not wait for a cluster to start only to get this error.
			if info, err := os.Stat(from); err != nil {
				return err
			} else if !info.IsDir() {
				return protocol.Errorf(protocol.InvalidArgument, "%s is not a folder; name a folder for the demo to copy", protocol.Quote(from))
			}
			return tryout.Demo(cmd.Context(), a, from)
		},
	}
}
